"""Decides whether an edit of the spec tries a rejected version again.

Trying a bad version can make requests fail. So a new try needs a `retry`, or an edit of a field
that has a part in the failure. After any other edit, the rejection applies to the new generation of
the spec too.
"""

from collections.abc import Callable

import msgspec
from msgspec.structs import replace

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.artifact import is_whole_image
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.memory import Memory, accepted_spec
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.revisions import last_rejected, wanted_revision
from hotupgrade_operator.release.pods.sources import SOURCE_FAILURES

type Fields = Callable[[HotUpgradeSpec], object]

# These fields only affect what follows a start, so an edit of them cannot fix a failed start.
AFTER_START = (
    "rollbackWindowSeconds",
    "lameDuckSeconds",
    "drainSeconds",
    "reopenSignal",
    "goBack",
    "shortenGap",
    "restartInPlace",
)


def _delivery_fields(spec: HotUpgradeSpec) -> object:
    requires = spec.artifact.requires if spec.artifact else None
    return spec.container, spec.strategy.type, requires, is_whole_image(spec.artifact)


def _source_fields(spec: HotUpgradeSpec) -> object:
    return spec.artifact and replace(spec.artifact, version=""), spec.network_policy


def _start_fields(spec: HotUpgradeSpec) -> object:
    handoff = {k: v for k, v in msgspec.to_builtins(spec.handoff).items() if k not in AFTER_START}
    return spec.command, spec.health, handoff, spec.lacks_overlap


def _analysis_fields(spec: HotUpgradeSpec) -> object:
    return spec.analysis, spec.metrics


def _deadline_fields(spec: HotUpgradeSpec) -> object:
    return spec.progress_deadline_seconds, spec.progress_deadline_abort


PROCESS_FAILURES = (
    FailureReason.START_FAILED,
    FailureReason.PROCESS_EXITED,
    FailureReason.NOT_READY,
    FailureReason.PROBE_FAILED,
    FailureReason.OUT_OF_MEMORY,
)
FIELDS_BY_REASON: dict[str, tuple[Fields, ...]] = {
    **dict.fromkeys((Reason.ABORTED, Reason.UNDONE), ()),
    **dict.fromkeys(SOURCE_FAILURES, (_delivery_fields, _source_fields)),
    **dict.fromkeys(PROCESS_FAILURES, (_delivery_fields, _start_fields)),
    Reason.ANALYSIS_FAILED: (_delivery_fields, _start_fields, _analysis_fields),
    Reason.PROGRESS_DEADLINE_EXCEEDED: (
        _delivery_fields,
        _source_fields,
        _start_fields,
        _deadline_fields,
    ),
}
DEFAULT_FIELDS = (_delivery_fields, _source_fields, _start_fields)


def with_kept_rejection(seen: Observation, spec: HotUpgradeSpec) -> Memory:
    """Returns the memory for the case that `spec` is accepted. An image in `spec` already has its
    digest."""
    memory, known = seen.memory, last_rejected(seen.memory)
    is_edited = memory.rejected_generation == memory.accepted_generation != seen.generation
    if not (known and is_edited) or known.revision != wanted_revision(spec.artifact, memory):
        return memory
    before, parts = accepted_spec(memory), FIELDS_BY_REASON.get(known.reason, DEFAULT_FIELDS)
    if before is None or any(fields(before) != fields(spec) for fields in parts):
        return memory
    return replace(memory, rejected_generation=seen.generation)
