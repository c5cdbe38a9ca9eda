"""Decides how many pods may start a second process now, with overlap Auto. Too many at once could
use up the connections of a database.

If the app keeps connections to other services, the workload's maxSurge is the limit. An old process
is then drained at the switch, unless no pod waits for its slot. A draining process takes no slot,
just as a terminating pod takes none. But switches are quick, so only as many processes may drain as
a rolling update would have pods terminating.
"""

import math
from dataclasses import replace

from hotupgrade_api.agent_messages import Progress
from hotupgrade_api.pod_state import PodState
from hotupgrade_operator.release.model.actions import (
    Action,
    Enlarge,
    Promote,
    SetWeight,
    StartUpgrade,
)
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import IN_FLIGHT, RolloutState, RolloutStates
from hotupgrade_operator.release.pods.second_process import keeps_connections
from hotupgrade_operator.release.rollout.pace.step_share import count_switched, weight_of

SLOW_START_MS = 1000
POD_START_SECONDS = 1  # what a new pod needs besides the app's start and its probe
PROBE_SECONDS = 10  # the default of periodSeconds


def limit_surge(
    wanted: Wanted, rollout_states: RolloutStates, commands: list[Action], weight: int = 100
) -> list[Action]:
    """Leaves out the starts that must wait. Their images are still pulled and copied. A step with a
    `weight` below 100 needs two processes in each of its pods."""
    if not (commands and wanted.delivery.may_overlap and wanted.spec.handoff.checks_overlap):
        return commands
    busy = [pod for pod, where in rollout_states if where in IN_FLIGHT]
    starts = [each.pod.name for each in commands if isinstance(each, StartUpgrade | Enlarge)]
    surge = _surge(wanted) if weight == 100 else 0
    slots = _free_slots(wanted, surge, busy) if surge else len(starts)
    if len(starts) > slots:
        draining = (
            replace(c, drains_at_switch=True) if isinstance(c, StartUpgrade) else c
            for c in commands
        )
        commands = [*draining, *_drain_kept_processes(rollout_states, commands)]
    if starts and _is_fit_unproven(rollout_states):
        slots = min(slots, 0 if busy else 1)
    waiting = {*starts[slots:]}
    kept = (
        c for c in commands if not (isinstance(c, StartUpgrade | Enlarge) and c.pod.name in waiting)
    )
    return _limit_twin_returns(surge, busy, [*kept]) if surge else [*kept]


def goes_back_side_by_side(wanted: Wanted, pod: AssessedPod) -> bool:
    """Returns whether the pod rolls back by committing, and then being upgraded to the stable
    version. Its old process has exited, so a plain rollback would make the clients of all pods wait
    for a start, and would open all connections to other services at once."""
    progress = pod.progress
    if not (progress and progress.retired and pod.ready and wanted.spec.handoff.checks_overlap):
        return False
    if pod.twin or pod.has_tight_memory or wanted.delivery.obstacles:
        return False  # an upgrade would start this version once more, or might be impossible
    upgrade = pod.launcher.upgrade if pod.launcher else None
    is_slow = upgrade is not None and upgrade.listen_ms > SLOW_START_MS
    is_healthy = progress.state is not PodState.ROLLING_BACK and not pod.stop
    return is_healthy and (is_slow or keeps_connections(pod.launcher))


def _surge(wanted: Wanted) -> int:
    """Returns how many pods may run two processes, or 0 if there is no limit."""
    has_pool = any(keeps_connections(pod.launcher) for pod in wanted.pods)
    return wanted.delivery.rules.surge if has_pool else 0


def _free_slots(wanted: Wanted, surge: int, busy: list[AssessedPod]) -> int:
    progress = [pod.progress for pod in busy if pod.progress]
    running = sum(
        not _is_old_process_exiting(each) or each.state is PodState.RETURNING for each in progress
    )
    with_pool = [pod.progress for pod in busy if pod.progress and keeps_connections(pod.launcher)]
    draining = sum(_is_old_process_exiting(each) and not each.drained for each in with_pool)
    return max(0, surge - running - max(0, draining - surge * _terminating_waves(wanted, busy)))


def _is_old_process_exiting(progress: Progress) -> bool:
    """An old process that waits for its turn is like one in its preStop sleep."""
    return progress.retired or progress.turn is not None


def _terminating_waves(wanted: Wanted, busy: list[AssessedPod]) -> int:
    """Returns how many waves of a rolling update would terminate at the same time. A rolling update
    continues while its old pods sleep in their preStop hook, by at least one wave for each period
    of the readiness probe."""
    sleep = min((pod.termination.stop_delay(wanted.spec.handoff) for pod in busy), default=0)
    wave = POD_START_SECONDS + (wanted.app.readiness_probe.period_seconds or PROBE_SECONDS)
    return max(1, math.ceil(sleep / wave))


def _drain_kept_processes(rollout_states: RolloutStates, commands: list[Action]) -> list[SetWeight]:
    """Drains the old processes that were kept because no pod waited, as before a later step."""
    commanded = {each.pod.name for each in commands if isinstance(each, SetWeight | Promote)}
    return [
        SetWeight(pod, progress.id, progress.revision, 100, retire=True)
        for pod, rollout_state in rollout_states
        if rollout_state is RolloutState.AWAITING_PROMOTION
        and (progress := pod.progress)
        and weight_of(pod) == 100
        if not (progress.retired or progress.turn or pod.name in commanded)
    ]


def _is_fit_unproven(rollout_states: RolloutStates) -> bool:
    """Returns whether a pod has little room, and none has shown yet that the two processes fit."""
    if count_switched(rollout_states) or any(
        pod.state is PodState.HOLDING for pod in rollout_states.pods
    ):
        return False
    return any(pod.has_tight_memory for pod, _ in rollout_states)


def _limit_twin_returns(
    surge: int, busy: list[AssessedPod], commands: list[Action]
) -> list[Action]:
    """After its promotion, an app starts once more to leave its twin. Pods that still have their
    old process come first."""
    promoted = [each.pod for each in commands if isinstance(each, Promote) and each.pod.twin]
    promoted.sort(key=lambda pod: bool(pod.progress and pod.progress.retired))
    moving = sum(pod.state is not PodState.HOLDING and not pod.in_probation for pod in busy)
    slots = max(0, surge - moving)
    waiting = {pod.name for pod in promoted[slots:]}
    return [
        each for each in commands if not (isinstance(each, Promote) and each.pod.name in waiting)
    ]
