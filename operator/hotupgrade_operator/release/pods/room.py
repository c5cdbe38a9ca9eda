"""Decides whether a container has room for a second process, and how much to add if it has not.

A start without enough memory or CPU would harm the process that serves. The launcher shows the new
process the written limits, so that it does not size itself for resources that are removed again
after the upgrade.
"""

import math

from hotupgrade_api.handoff import Handoff, HandoffResources
from hotupgrade_api.launcher_commands import WrittenLimits
from hotupgrade_api.launcher_status import LauncherStatus, ProcessState
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.release.model.observation import PodObservation
from hotupgrade_operator.release.model.wanted import AssessedPod

# A start counts as cheap if it stays below either value: its CPU time, or the time for which it
# would use the whole CPU limit.
CHEAP_CPU_SECONDS = 2.0
CHEAP_SECONDS_AT_LIMIT = 3.0
CANNOT_SHOW_LIMITS = (
    "its launcher cannot show a new process the written limits, because it is that of an earlier "
    "release, or does not trace the app; set spec.handoff.resources to Resize if the app does not "
    "size itself from its limits"
)
RESTARTED_WHILE_ENLARGED = (
    "its container has restarted while it was enlarged, so the app may have sized itself for the "
    "larger limits; it keeps them until the pod is replaced"
)


def may_resize(spec: HotUpgradeSpec) -> bool:
    return spec.resizes_by_default or spec.handoff.resources is HandoffResources.RESIZE


def lacks_memory(pod: AssessedPod, spec: HotUpgradeSpec) -> bool:
    """Returns whether a second process must not start in the pod for lack of memory. With HotOnly,
    a tight limit is not an obstacle, because the release would otherwise never complete."""
    room = pod.headroom
    if room is None or not (room.is_insufficient or (room.is_tight and spec.strategy.may_roll)):
        return False
    return not (spec.handoff.resources is HandoffResources.IGNORE or can_enlarge(pod, spec))


def can_enlarge(pod: AssessedPod, spec: HotUpgradeSpec) -> bool:
    """Returns whether the operator may raise the container's limits, as far as known."""
    return may_resize(spec) and not why_not_enlarged(pod, spec)


def why_not_enlarged(pod: AssessedPod, spec: HotUpgradeSpec) -> str:
    """Says why the container cannot be enlarged. The result is empty if it can be enlarged, or if
    the spec allows no resize."""
    why = pod.not_enlarged_reason
    if pod.twin is not None and (pod.twin.shares_memory or not pod.restarts_in_place):
        why = "it shares the limits of its pod with a twin; raise those"
    elif spec.resizes_by_default and pod.launcher and not pod.launcher.shows_written_limits:
        why = why or CANNOT_SHOW_LIMITS
    return f"the container cannot be enlarged: {why}" if why and may_resize(spec) else ""


def limits_to_add(pod: AssessedPod, spec: HotUpgradeSpec) -> tuple[int, int]:
    """Returns the limits that the container still needs, in bytes and millicores. Each is 0 if the
    present limit is enough. HotOnly needs only the memory, so a lack of CPU must not prevent the
    memory from being added."""
    has, room = pod.enlargement, pod.headroom
    limit = room.needed_limit if room and room.is_tight and not (has and has.limit_bytes) else 0
    is_later = limit and not spec.strategy.may_roll
    return limit, 0 if is_later or (has and has.cpu) else needed_millicores(pod, spec.handoff)


def stays_enlarged(pod: PodObservation, spec: HotUpgradeSpec) -> bool:
    """Returns whether the enlarged limits stay until the pod is replaced. That does not apply with
    HotOnly, which would never replace the pod."""
    return pod.has_restarted_enlarged and spec.strategy.may_roll


def needs_added_memory(pod: PodObservation) -> bool:
    """Returns whether a process has sized itself for the enlarged limit, and would be killed at the
    written one. That process stops with the next release at the latest."""
    return pod.launcher is not None and pod.launcher.needs_enlarged_memory


def written_limits(pod: PodObservation) -> WrittenLimits | None:
    """Returns the limits that the launcher is to show the new process. Returns None if the
    container is not enlarged, or if the launcher cannot show other limits."""
    is_able = pod.launcher is not None and pod.launcher.shows_written_limits
    return pod.enlargement.written if pod.enlargement and is_able else None


def shared_cpus(pod: AssessedPod, handoff: Handoff) -> float:
    """Returns the written CPU limit that both processes share, or 0 if there is none to check."""
    if not (pod.limits.cpus and pod.may_overlap and handoff.checks_overlap):
        return 0.0
    if handoff.resources is HandoffResources.IGNORE:
        return 0.0
    if pod.enlargement and pod.enlargement.cpu:
        return pod.enlargement.written.millicores / 1000
    return pod.limits.cpus if pod.twin is None or pod.restarts_in_place else pod.limits.cpus_of_pod


def start_costs(launcher: LauncherStatus | None) -> list[float | None]:
    """Returns the CPU seconds that each serving process needed to start; None where unknown."""
    processes = launcher.generations if launcher else ()
    return [each.start_cpu_seconds for each in processes if each.state is ProcessState.SERVING]


def cheap_start_seconds(cpus: float) -> float:
    """Returns the CPU time below which a start needs no more than this limit."""
    return max(CHEAP_CPU_SECONDS, CHEAP_SECONDS_AT_LIMIT * cpus)


def needed_millicores(pod: AssessedPod, handoff: Handoff) -> int:
    """Returns the CPU limit that the container needs while a second process starts, or 0 if its
    limit is enough.

    The kernel throttles all processes of a cgroup that has used its quota, whatever their priority,
    so an expensive start would slow down the serving process. The result adds the CPU that a new
    pod would have, or more if the start would still not be cheap.
    """
    cpus, cost = shared_cpus(pod, handoff), _start_cost(pod)
    if not cpus or cost < cheap_start_seconds(cpus):
        return 0
    return math.ceil((cpus + max(cpus, cost / CHEAP_SECONDS_AT_LIMIT)) * 10) * 100


def why_throttled(pod: AssessedPod, spec: HotUpgradeSpec) -> str:
    """Returns why a start would slow down the process that serves."""
    if not needed_millicores(pod, spec.handoff) or can_enlarge(pod, spec):
        return ""
    cpus, cost, why = shared_cpus(pod, spec.handoff), _start_cost(pod), why_not_enlarged(pod, spec)
    return (
        f"the app needed {cost:.1f} s of CPU time to start, so a second process would use up the "
        f"CPU limit of {cpus:g} and slow the one that serves; remove the limit, raise it above "
        f"{cost / CHEAP_SECONDS_AT_LIMIT:.1f}, or set spec.handoff.overlap to Allow"
    ) + (f"; {why}" if why else "")


def _start_cost(pod: AssessedPod) -> float:
    return max(filter(None, start_costs(pod.launcher)), default=0.0)
