"""Reads status.upgrades for people. Decisions get what they need of it from model/memory.py."""

from collections.abc import Sequence
from datetime import datetime

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.upgrade_record import Kind, Result, UpgradeRecord


def stable_record(records: Sequence[UpgradeRecord]) -> UpgradeRecord | None:
    """Returns the record of the stable version."""
    return next((each for each in reversed(records) if each.result == Result.STABLE), None)


def open_record(records: Sequence[UpgradeRecord]) -> UpgradeRecord | None:
    """Returns the record of the upgrade that is under way."""
    return records[-1] if records and not records[-1].result else None


def failed_undo(records: Sequence[UpgradeRecord]) -> UpgradeRecord | None:
    """Returns the record of an undo whose version the pods keep failing to start."""
    return records[-1] if records and records[-1].failure else None


def title(record: UpgradeRecord) -> str:
    """Names the version, and the kind of upgrade unless it is an ordinary release."""
    if not record.kind:
        return record.name
    return f"{record.kind} {'to' if record.kind == Kind.UNDO else 'of'} {record.name}"


def record_by_number(status: HotUpgradeStatus, number: int) -> UpgradeRecord | None:
    return next((each for each in status.upgrades if each.number == number), None)


def duration_seconds(record: UpgradeRecord) -> int | None:
    """Returns None while the upgrade is under way, and if its start is not known."""
    try:
        took = datetime.fromisoformat(record.ended_at) - datetime.fromisoformat(record.started_at)
    except ValueError, TypeError:
        return None
    return max(0, int(took.total_seconds()))


def duration_text(record: UpgradeRecord) -> str:
    """Writes the duration as Go does, such as 2m5s. The result is empty if the duration is not
    known."""
    if (seconds := duration_seconds(record)) is None:
        return ""
    hours, minutes = seconds // 3600, seconds // 60 % 60
    return f"{hours}h" * (hours > 0) + f"{minutes}m" * (seconds >= 60) + f"{seconds % 60}s"


def measured_text(record: UpgradeRecord) -> str:
    return ", ".join(f"{each.name}={each.value or '?'} ({each.phase})" for each in record.metrics)


def why_text(record: UpgradeRecord) -> str:
    """The cause comes after the reason, unless that is the reason of a rejection."""
    cause = f"({record.cause})" if record.cause and record.result != Result.REJECTED else ""
    reason = " ".join(filter(None, (record.reason, cause))) if record.reason else record.cause
    return record.failure or ": ".join(filter(None, (reason, record.message)))
