"""spec.progressDeadlineSeconds: whether an upgrade makes no progress for too long."""

from datetime import datetime

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.kube.timestamps import seconds_since
from hotupgrade_operator.model.readiness import none_is_ready
from hotupgrade_operator.model.standing import Standing, Standings
from hotupgrade_operator.model.wanted import Wanted
from hotupgrade_operator.rollout.pod_counts import updated
from hotupgrade_operator.rollout.waves import first_wave_left


def is_overdue(
    wanted: Wanted,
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
    index, steps = status.current_step_index, wanted.spec.strategy.steps
    waits = index < len(steps) and bool(steps[index].pause or steps[index].analysis)
    waits = waits or first_wave_left(wanted, status, now) > 0
    waits = waits or any(pod.in_probation for pod, _ in standings)
    in_window = status.window_started_at and not none_is_ready(standings)
    if not status.progressed_at or (not rollback and (waits or in_window)):
        return False
    # An upgrade with a twin waits for two drains: of the twin's last process, and of the old one.
    moving = (pod for pod, standing in standings if pod.twin and standing is Standing.RUNNING)
    drains = 2 * max((p.termination.added_seconds(wanted.spec.handoff) for p in moving), default=0)
    deadline = (
        wanted.spec.progress_deadline_seconds + wanted.seen.workload.min_ready_seconds + drains
    )
    return seconds_since(status.progressed_at, now) > deadline
