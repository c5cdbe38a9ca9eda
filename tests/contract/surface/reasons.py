"""Words that a status and Events contain: phases, condition types, reasons and preflight checks."""

from collections.abc import Iterator

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.resource_status import Phase
from hotupgrade_operator.release.model.condition import ConditionType, PreflightCheck, Reason
from hotupgrade_operator.release.model.delivery import FallbackReason
from hotupgrade_operator.release.pods.rollout_state import RolloutState
from hotupgrade_operator.release.status.events import EventReason
from hotupgrade_operator.release.status.pod_reports import PROBLEMS


def lines() -> Iterator[str]:
    yield from (f"phase {phase.value}" for phase in Phase)
    yield from (f"condition type {kind.value}" for kind in ConditionType)
    yield from (f"reason {reason}" for reason in reasons())
    yield from (f"event {reason.value}" for reason in EventReason)
    yield from (f"preflight check {check.value}" for check in PreflightCheck)
    yield from (f"metric hotupgrade_pods with standing {where.value}" for where in RolloutState)


def reasons() -> set[str]:
    """Of conditions and of failed pods."""
    return {reason.value for reason in (*Reason, *FailureReason, *FallbackReason, *PROBLEMS)}
