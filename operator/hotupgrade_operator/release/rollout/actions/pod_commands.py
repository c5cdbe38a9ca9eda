"""Decides which agents get a command to upgrade, to change a weight, to promote or to roll back.

No more pods get the version than the step allows, so that a bad one reaches few users.
"""

from datetime import datetime
from itertools import takewhile

from hotupgrade_api.pod_state import PodState
from hotupgrade_operator.objects.kube.timestamps import EPOCH
from hotupgrade_operator.release.delivery.checks.table import pod_obstacles
from hotupgrade_operator.release.delivery.hot import stop_first
from hotupgrade_operator.release.model.actions import PodAction, Promote, RollBack, SetWeight
from hotupgrade_operator.release.model.delivery import Cause
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.standing import (
    Standing,
    Standings,
    holds_process,
    stable_target,
)
from hotupgrade_operator.release.rollout.actions.resizes import start_with_room
from hotupgrade_operator.release.rollout.actions.start_upgrade import may_start
from hotupgrade_operator.release.rollout.pace import pod_counts, surge, users, waves
from hotupgrade_operator.release.rollout.pace.step_share import StepShare, current_share, wave_size
from hotupgrade_operator.release.rollout.pace.steps import in_own_window, window_is_over

BUSY = (Standing.RUNNING, Standing.OTHER)
# An obstacle with such a cause may show only after a pod has got the image hot.
FOUND_LATE = (Cause.REQUIRES_RESTART, Cause.NOT_CAPABLE)
# These pods run the revision, or are on their way to it.
STARTED = (Standing.RUNNING, Standing.PROCESS_HELD, Standing.BOOTED, Standing.DONE)


def upgrade(wanted: Wanted, target: Target, standings: Standings, now: datetime) -> list[PodAction]:
    """Upgrades as many pods as the step asks for. maxConcurrent limits how many start at a time, or
    with earlyStart how many flip. Going back has no limit. A pod that must stop before others keeps
    its place until it can start, because they could not go on without it. For the same reason, a
    pod that is down comes first, and may use the place of one that only waits for its permit."""
    share = current_share(wanted, target, standings)
    promotes = window_is_over(wanted, now) or not share.holds_processes
    obstacles = pod_obstacles(wanted, standings)
    pods = pod_counts.counted(standings) - len(obstacles)
    free, reserved = _free_places(wanted, share, standings, pods), 0
    dark = [
        pod for pod, standing in standings if standing is Standing.RUNNING and holds_process(pod)
    ]
    wave = dark if promotes else waves.next_flips(wanted, standings, dark, now)
    if wanted.memory.window_started_at == EPOCH:
        wave = [*wave, *in_own_window(wanted, target)]
    flips = {pod.name for pod in wave}
    may_overlap = wanted.delivery.may_overlap
    proven = users.proven_ports(target, standings) if promotes else ()
    actions: list[PodAction] = []
    unused = sum(pod.awaits_permit and not pod.is_down for pod, _ in standings)
    in_turn = sorted(stop_first.in_order(wanted, standings), key=lambda each: not each[0].is_down)
    for pod, standing in in_turn:
        places = free + unused if pod.is_down else free - (reserved if pod.ready else 0)
        if standing is Standing.PROCESS_HELD or pod.name in flips:
            if promotes:
                actions += _promote(pod, target, wanted.memory, proven)
            else:
                actions += _set_weight(wanted, pod, target, share)
        elif not may_start(wanted, pod, standing, target, now):
            is_late = standing in stop_first.NOT_BEGUN and pod.name not in obstacles
            if is_late and _stop_in_order(wanted):
                reserved += 1
        elif standing is Standing.FAILED:  # a retry, which needs no free place
            if may_overlap or pod.name not in obstacles:
                actions += start_with_room(wanted, pod, target, share.holds_processes)
        elif places > 0 and pod.name not in obstacles:
            free -= 1
            actions += start_with_room(wanted, pod, target, share.holds_processes)
    return actions


def without_displaced_pods(wanted: Wanted, target: Target, standings: Standings) -> Standings:
    """Leaves out pods whose turn has come, but whose place a later pod took before they were
    created. That pod must not wait for them, because they wait for it."""
    if not _stop_in_order(wanted):
        return standings
    share = current_share(wanted, target, standings)
    if _free_places(wanted, share, standings, pod_counts.upgradable(wanted, standings)) > 0:
        return standings
    first = takewhile(lambda each: each[1] not in BUSY, stop_first.in_order(wanted, standings))
    without_place = {pod.name for pod, standing in first if standing is Standing.WAITING}
    return standings.where(lambda pod: pod.name not in without_place)


def roll_back(wanted: Wanted, standings: Standings, now: datetime) -> list[PodAction]:
    """Rolls all pods back at once; those that stop first then wait for a permit. A blocked pod that
    is not ready goes back hot all the same: it serves nobody, and a StatefulSet would wait for it
    before it replaces others. That does not apply where a second process could damage data."""
    obstacles = pod_obstacles(wanted, standings)
    alone = not wanted.delivery.may_overlap
    if wanted.release.holds_rollout and not alone:  # no rolling update removes the rejected image
        obstacles = {name: o for name, o in obstacles.items() if o.cause not in FOUND_LATE}
    actions: list[PodAction] = []
    for pod, standing in standings:
        target = stable_target(wanted.memory, pod)
        may = may_start(wanted, pod, standing, target, now)
        if standing is Standing.PROCESS_HELD:
            actions += _complete_stable(pod)
        elif may and (pod.name not in obstacles or not (pod.ready or alone)):
            actions += start_with_room(wanted, pod, target, holds_process=False)
    return actions


def stop_other_upgrades(wanted: Wanted, target: Target, standings: Standings) -> list[PodAction]:
    """Rolls back upgrades to another revision. Those to the stable one are completed."""
    message = f"replaced by version {target.version or target.revision}"
    actions: list[PodAction] = []
    for pod, standing in standings:
        progress = pod.progress
        if standing is not Standing.OTHER or progress is None:
            continue
        if progress.state is PodState.RETURNING:
            continue  # its old process has ended
        if progress.revision == stable_target(wanted.memory, pod).revision:
            actions += _complete_stable(pod)
        elif surge.goes_back_side_by_side(wanted, pod):
            actions.append(Promote(pod, progress.id, progress.revision))
        else:
            actions.append(RollBack(pod, progress.id, progress.revision, message))
    return actions


def _complete_stable(pod: AssessedPod) -> list[PodAction]:
    """A revision can become stable while a pod that has begun its upgrade is absent, as during a
    reboot. That pod would hold its new process forever, and get no other version."""
    progress = pod.progress if holds_process(pod) else None
    return [Promote(pod, progress.id, progress.revision)] if progress else []


def _stop_in_order(wanted: Wanted) -> bool:
    return wanted.delivery.rules.is_ordered and not wanted.delivery.may_overlap


def _free_places(wanted: Wanted, share: StepShare, standings: Standings, pods: int) -> int:
    """Returns how many more pods may start now. One that stopped responding during its upgrade
    counts as started: the upgrade may still go on. pods: how many can be upgraded hot."""
    memory = wanted.memory
    at_once = memory.going_back or wanted.spec.strategy.early_start is not None
    most = pods if at_once or stop_first.stop_together(wanted) else wave_size(wanted.spec, pods)
    lost = sum(pod_counts.lost_in_flight(memory, pod, standing) for pod, standing in standings)
    started = sum(standing in STARTED for _, standing in standings) + lost
    busy = sum(standing in BUSY for _, standing in standings) + lost
    return min(most - busy, share.pods - started)


def _promote(
    pod: AssessedPod, target: Target, memory: Memory, proven: tuple[int, ...]
) -> list[PodAction]:
    """A probation may follow a window that ran out, but not one that a person ended."""
    progress = pod.progress
    prove = memory.window_started_at not in ("", EPOCH)
    return [Promote(pod, progress.id, target.revision, prove, proven)] if progress else []


def _set_weight(
    wanted: Wanted, pod: AssessedPod, target: Target, share: StepShare
) -> list[PodAction]:
    """A pod whose old process was drained stays at weight 100."""
    progress = pod.progress
    if progress is None or progress.retired:
        return []
    if not progress.turn and users.must_drain(wanted, pod, share):
        return [SetWeight(pod, progress.id, target.revision, 100, retire=True)]
    if pod_counts.weight_of(pod) != share.weight:
        return [SetWeight(pod, progress.id, target.revision, share.weight)]
    return []
