"""Phases 4 and 5 of a plan: decides the goal and its revision, and then the step towards it.

A rejection comes before every other goal, so that no pause and no invalid spec delays a rollback.
"""

from dataclasses import dataclass
from datetime import datetime
from enum import Enum

from hotupgrade_operator.release.delivery.data.data_versions import DataVersions
from hotupgrade_operator.release.delivery.replace import rolling, rolling_in_steps
from hotupgrade_operator.release.delivery.replace.missed_injection import find_replacement
from hotupgrade_operator.release.delivery.replace.rolling import Fallback, Replacement
from hotupgrade_operator.release.model.history import Rejection
from hotupgrade_operator.release.model.metric_results import is_paused
from hotupgrade_operator.release.model.observation import PodHealth
from hotupgrade_operator.release.model.resolution import PullingInNewPod
from hotupgrade_operator.release.model.revisions import REJECTED, Target, entry, stable
from hotupgrade_operator.release.model.wanted import Release, Wanted
from hotupgrade_operator.release.pods.standing import (
    Standings,
    find_rollback_standings,
    find_standings,
)
from hotupgrade_operator.release.rollout.pace import steps
from hotupgrade_operator.release.rollout.rejection import find_rejection


class Goal(Enum):
    """What a reconcile works towards."""

    KEEP = "keep"  # the present spec is not accepted (yet), so every pod keeps its revision
    UPGRADE = "upgrade"  # every pod to the wanted revision
    ROLL_BACK = "roll back"  # every pod to the stable revision: the wanted one was rejected
    WAIT = "wait"  # the upgrade is paused, or the workload's own rollout comes first
    HALT = "halt"  # the rejected revision may have changed data, so no pod goes back


AFTER_REJECTION = (Goal.ROLL_BACK, Goal.HALT)
MOVES_PODS = (Goal.UPGRADE, Goal.ROLL_BACK)


@dataclass(frozen=True)
class Decision:
    goal: Goal
    target: Target
    rejection: Rejection | None = None  # of the wanted revision, new in this plan
    waits_for_rollout: bool = False  # the workload's own rollout comes first
    needs_plain_pods: bool = False  # although the spec is not accepted: they mislead an autoscaler


def decide(wanted: Wanted, standings: Standings, now: datetime) -> Decision:
    """Chooses the goal. `standings` are those on the way to the wanted revision."""
    rejection = None
    waits = _waits_for_rollout(wanted, wanted.target)
    # A pod says nothing about a revision that is stable, or whose upgrade has not begun.
    if wanted.is_under_way and not waits:
        rejection = find_rejection(wanted, standings, now)
    if rejection is not None or wanted.is_rejected:
        target = stable(wanted.memory)
        waits = _waits_for_rollout(wanted, target)
        goal = Goal.HALT if DataVersions(wanted).keeps_failed_version else Goal.ROLL_BACK
        return Decision(goal, target, rejection, waits)
    if not wanted.is_accepted:
        is_misled = bool(wanted.memory.injection.misled)
        return Decision(
            Goal.KEEP, wanted.target, waits_for_rollout=waits, needs_plain_pods=is_misled
        )
    goal = Goal.WAIT if is_paused(wanted) or waits else Goal.UPGRADE
    return Decision(goal, wanted.target, waits_for_rollout=waits)


@dataclass(frozen=True)
class UpgradeState:
    standings: Standings  # of the pods on their way to the decision's target
    fallback: Fallback | None  # the rolling update that some pods need

    @property
    def is_rolling_update(self) -> bool:
        """Returns whether the workload's controller replaces the pods."""
        return self.fallback is not None and self.fallback.state in rolling.BY_CONTROLLER

    @property
    def in_steps(self) -> bool:
        """Returns whether the operator replaces the pods, step by step."""
        return self.fallback is not None and self.fallback.state is Replacement.IN_STEPS


def advance_upgrade(
    wanted: Wanted, decision: Decision, now: datetime
) -> tuple[Wanted, UpgradeState]:
    goal, target = decision.goal, decision.target
    if goal is not Goal.KEEP and not decision.waits_for_rollout:
        wanted = wanted.remembering(steps.begin(wanted, target, now))
    if goal is Goal.HALT:
        fresh = DataVersions(wanted).created_with_version
        return wanted, UpgradeState(find_rollback_standings(wanted, fresh), None)
    back = rolling_in_steps.strays(wanted, target)
    # In a new attempt, pods that failed in the last one can start again.
    if goal is Goal.ROLL_BACK:
        standings = find_rollback_standings(wanted, back)
    else:
        standings = find_standings(wanted, target)
    in_steps = rolling_in_steps.find_fallback(wanted, target, standings)
    state = UpgradeState(standings, in_steps or _fallback(wanted, decision, standings, now))
    if goal is Goal.UPGRADE and not (in_steps and back):
        wanted = steps.advance(wanted, target, standings, now)
    return wanted, state


def _fallback(
    wanted: Wanted, decision: Decision, standings: Standings, now: datetime
) -> Fallback | None:
    if isinstance(wanted.resolution, PullingInNewPod) or decision.needs_plain_pods:
        return find_replacement(wanted, now)
    goal, rollback = decision.goal, decision.goal is Goal.ROLL_BACK
    is_release = rollback or wanted.target.revision != wanted.memory.stable_revision
    if is_release or _must_replace_all(wanted, goal) or rolling.is_unfinished(wanted):
        return rolling.find_fallback(wanted, decision.target, standings, rollback, now)
    return find_replacement(wanted, now) if goal is Goal.UPGRADE else None


def _must_replace_all(wanted: Wanted, goal: Goal) -> bool:
    """One pod that cannot get the stable revision may be a reason to replace all. A held rollout
    would never end without it. If its first image is gone, no such pod could restart."""
    hold_waits = goal is Goal.UPGRADE and wanted.release.holds_rollout
    return hold_waits or any(rolling.lacks_former_image(wanted, pod) for pod in wanted.pods)


def _waits_for_rollout(wanted: Wanted, target: Target) -> bool:
    """An upgrade that has begun goes on: the rollout may wait for what it fixes."""
    comes_first = wanted.rolls_out_image or wanted.awaits_edit or _rolls_out_fix(wanted, target)
    is_new = wanted.memory.update_revision != target.revision
    return comes_first and is_new and not _rollout_needs_version(wanted)


def _rollout_needs_version(wanted: Wanted) -> bool:
    """A rollout waits for a pod that is down, and only a later version may open that pod's data."""
    memory = wanted.memory
    down = (pod for pod in wanted.pods if pod.health in (PodHealth.IN_GAP, PodHealth.CRASHING))
    return wanted.release is Release.NAMED and any(memory.touched.includes(p.name) for p in down)


def _rolls_out_fix(wanted: Wanted, target: Target) -> bool:
    """An edit of the template may be what a rolled back version lacked, so it would fail again in
    an old pod. The rollout may itself wait for the version: after a halt, or if the stable one
    crashes with the edit."""
    memory = wanted.memory
    known, workload = entry(memory, target.revision), wanted.seen.workload
    has_failed = known is not None and known.result == REJECTED and not memory.touched.revision
    crashes = any(pod.health is PodHealth.CRASHING for pod in wanted.pods)
    is_stuck = bool(workload.unrollable) or crashes or any(p.is_outgoing for p in wanted.pods)
    return has_failed and not wanted.follows_workload and workload.rolling and not is_stuck
