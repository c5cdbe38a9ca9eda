"""Decides how many pods may start a process now, if an autoscaler reads their CPU time.

A release may make the autoscaler add pods for some minutes. The starts in one window of its metrics
are therefore limited, so that it adds no more pods than the workload's maxSurge; one start is
always allowed. Unlike the limit in surge.py, this limit does not wait for an old process to exit.
It never delays a rollback.
"""

import math

from hotupgrade_api.pod_state import PodState
from hotupgrade_operator.release.model.actions import Action, Enlarge, Promote, StartUpgrade
from hotupgrade_operator.release.model.features import METRICS_WINDOW_SECONDS
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted

# In these states, the pod's next process has not finished its start.
BEFORE_START = (PodState.FETCHING, PodState.STAGED, PodState.STARTING, PodState.PROBING)
# The same for an app that leaves its twin, and starts once more in its own container.
BEFORE_RETURN = (PodState.COMMITTING, PodState.RETURNING)


def max_starts_per_window(wanted: Wanted) -> int | None:
    """Returns how many starts a window may have, or None if that limits nothing."""
    pods = wanted.seen.overlap_reading.pods_per_start
    if not (pods and wanted.delivery.may_overlap) or wanted.memory.going_back:
        return None
    limit = max(1, math.floor(wanted.delivery.rules.surge / pods))
    return limit if limit < len(wanted.pods) else None


def pace_starts(wanted: Wanted, commands: list[Action]) -> list[Action]:
    """Leaves out the commands whose start must wait. Images are still pulled and copied."""
    if not commands or (limit := max_starts_per_window(wanted)) is None:
        return commands
    counted = {pod.name for pod in wanted.live_pods if _is_in_window(wanted, pod)}
    kept = list[Action]()
    for each in commands:
        if not (name := _starts_in(each)):
            kept.append(each)
        elif len(counted) < limit:
            kept.append(each)
            counted.add(name)
    return kept


def _starts_in(command: Action) -> str:
    """Returns the name of the pod in which the command leads to a start, or an empty text."""
    match command:
        case StartUpgrade() | Enlarge():
            return command.pod.name
        case Promote(pod=pod) if pod.twin and pod.state is PodState.HOLDING:
            return pod.name
    return ""


def _is_in_window(wanted: Wanted, pod: AssessedPod) -> bool:
    """Returns whether the autoscaler reads a start of the pod's upgrade, or is about to."""
    if not (pod.agent and pod.progress and pod.launcher):
        return False
    if pod.state in BEFORE_START or (pod.twin and pod.state in BEFORE_RETURN):
        return True
    last = max((each.started_at for each in pod.launcher.generations), default=0.0)
    # The agent's status may be old, or its clock ahead.
    now = max(pod.agent.clock, wanted.now.timestamp())
    return pod.progress.started_at <= last and now - last < METRICS_WINDOW_SECONDS
