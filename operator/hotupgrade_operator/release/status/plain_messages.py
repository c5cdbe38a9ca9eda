"""Makes each message of a status one line of limited length, without secrets of URLs: some quote
agents, servers or specs."""

from collections.abc import Iterable
from typing import TypeVar

from msgspec.structs import replace

from hotupgrade_api import plain_text
from hotupgrade_api.analysis_status import MetricStatus
from hotupgrade_api.resource_status import (
    Condition,
    FailedPod,
    HistoryEntry,
    HotUpgradeStatus,
    PreflightFinding,
)

MAX_CHARACTERS = 4096

T = TypeVar("T", Condition, FailedPod, HistoryEntry, MetricStatus, PreflightFinding)


def plain(text: str) -> str:
    return plain_text.plain(text)[:MAX_CHARACTERS]


def with_plain_messages(status: HotUpgradeStatus) -> HotUpgradeStatus:
    return replace(
        status,
        conditions=_each(status.conditions),
        failed_pods=_each(status.failed_pods),
        history=_each(status.history),
        analysis=_each(status.analysis),
        preflight=_each(status.preflight),
        request_refused=plain(status.request_refused),
    )


def _each(items: Iterable[T]) -> list[T]:
    return [replace(item, message=plain(item.message)) for item in items]
