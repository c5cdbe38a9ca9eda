"""spec.progressDeadlineSeconds: whether an upgrade makes no progress for too long."""

from datetime import datetime

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.kube.timestamps import seconds_since
from hotupgrade_operator.model.observation import Observation
from hotupgrade_operator.model.standing import Standings
from hotupgrade_operator.rollout.pod_counts import updated
from hotupgrade_operator.rollout.waves import first_wave_left


def is_overdue(
    seen: Observation,
    status: HotUpgradeStatus,
    generation: int,
    standings: Standings,
    now: datetime,
    rollback: bool = False,
) -> bool:
    """generation: of the spec in force. A pause, an analysis, the rollback window and a probation
    take their time, but not during a rollback."""
    # Pods may have moved while no operator ran, and an edit of the spec may be the solution.
    if updated(standings) != status.updated_pods or generation != status.accepted_generation:
        return False
    index, steps = status.current_step_index, seen.spec.strategy.steps
    waits = index < len(steps) and bool(steps[index].pause or steps[index].analysis)
    waits = waits or first_wave_left(seen, status, now) > 0
    waits = waits or any(pod.in_probation for pod, _ in standings)
    if not status.progressed_at or (not rollback and (waits or status.window_started_at)):
        return False
    return (
        seconds_since(status.progressed_at, now)
        > seen.spec.progress_deadline_seconds + seen.min_ready_seconds
    )
