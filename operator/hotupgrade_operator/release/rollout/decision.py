"""Phase 4 of a plan: decides the goal and its revision, and then the step towards it.

A rejection comes before every other goal, so that no pause and no invalid spec delays a rollback.
"""

from dataclasses import KW_ONLY, dataclass, field, replace
from enum import Enum

from hotupgrade_operator.release.delivery.data.data_versions import DataVersions
from hotupgrade_operator.release.delivery.replace import rolling, rolling_in_steps
from hotupgrade_operator.release.delivery.replace.missed_injection import find_replacement
from hotupgrade_operator.release.delivery.replace.rolling import Fallback, Replacement
from hotupgrade_operator.release.model.metric_results import is_paused
from hotupgrade_operator.release.model.observation import PodHealth
from hotupgrade_operator.release.model.resolution import PullingInNewPod
from hotupgrade_operator.release.model.revisions import REJECTED, Rejection, Target, entry, stable
from hotupgrade_operator.release.model.wanted import Release, Wanted
from hotupgrade_operator.release.pods.health import is_down_with_data
from hotupgrade_operator.release.pods.rollout_state import (
    RolloutStates,
    find_rollback_states,
    find_rollout_states,
)
from hotupgrade_operator.release.rollout.pace import steps
from hotupgrade_operator.release.rollout.rejection import find_rejection


class Goal(Enum):
    """What a reconcile works towards."""

    KEEP = "keep"  # the present spec is not accepted (yet), so every pod keeps its revision
    UPGRADE = "upgrade"  # every pod to the wanted revision
    ROLL_BACK = "roll back"  # every pod to the stable revision: the wanted revision was rejected
    WAIT = "wait"  # the upgrade is paused, or the workload's own rollout comes first
    HALT = "halt"  # the rejected revision may have changed data, so no pod goes back


AFTER_REJECTION = (Goal.ROLL_BACK, Goal.HALT)
MOVES_PODS = (Goal.UPGRADE, Goal.ROLL_BACK)


@dataclass(frozen=True)
class Decision:
    goal: Goal
    target: Target  # the revision that the pods go to
    _: KW_ONLY
    rollout_states: RolloutStates = field(default_factory=RolloutStates)  # on the way to the target
    fallback: Fallback | None = None  # the rolling update that some pods need
    rejection: Rejection | None = None  # of the wanted revision, new in this plan
    waits_for_rollout: bool = False  # the workload's own rollout comes first

    @property
    def replacement(self) -> Replacement | None:
        return self.fallback.state if self.fallback else None

    @property
    def is_rolling_update(self) -> bool:
        """Returns whether the workload's controller replaces the pods."""
        return self.replacement in rolling.BY_CONTROLLER

    @property
    def in_steps(self) -> bool:
        """Returns whether the operator replaces the pods, step by step."""
        return self.replacement is Replacement.IN_STEPS


def decide(wanted: Wanted, rollout_states: RolloutStates) -> tuple[Wanted, Decision]:
    """`rollout_states` refer to the wanted revision."""
    # A pod says nothing about a revision that is stable, or whose upgrade has not begun.
    is_judged = wanted.is_under_way and not _waits_for_rollout(wanted, wanted.target)
    rejection = find_rejection(wanted, rollout_states) if is_judged else None
    target = stable(wanted.memory) if rejection or wanted.is_rejected else wanted.target
    waits = _waits_for_rollout(wanted, target)
    if rejection or wanted.is_rejected:
        goal = Goal.HALT if DataVersions(wanted).keeps_failed_version else Goal.ROLL_BACK
    elif wanted.is_accepted:
        goal = Goal.WAIT if is_paused(wanted) or waits else Goal.UPGRADE
    else:
        goal = Goal.KEEP
    if goal is not Goal.KEEP and not waits:
        wanted = steps.begin(wanted, target)
    return _advance(wanted, Decision(goal, target, rejection=rejection, waits_for_rollout=waits))


def needs_new_pods(wanted: Wanted, goal: Goal) -> bool:
    """Returns whether pods are replaced although the spec is not accepted: none of them can check
    its image, or an autoscaler misreads them."""
    is_misread = goal is Goal.KEEP and bool(wanted.memory.injection.misled)
    return is_misread or isinstance(wanted.resolution, PullingInNewPod)


def _advance(wanted: Wanted, decision: Decision) -> tuple[Wanted, Decision]:
    """Finds the states again: in a new attempt, pods that failed in the last one can start."""
    goal, target = decision.goal, decision.target
    if goal is Goal.HALT:
        fresh = DataVersions(wanted).created_with_version
        return wanted, replace(decision, rollout_states=find_rollback_states(wanted, fresh))
    back = rolling_in_steps.pods_to_roll_back(wanted, target)
    if goal is Goal.ROLL_BACK:
        rollout_states = find_rollback_states(wanted, back)
    else:
        rollout_states = find_rollout_states(wanted, target)
    in_steps = rolling_in_steps.find_fallback(wanted, target, rollout_states)
    fallback = in_steps or _fallback(wanted, goal, target, rollout_states)
    if goal is Goal.UPGRADE and not back:
        wanted = steps.advance(wanted, target, rollout_states)
    return wanted, replace(decision, rollout_states=rollout_states, fallback=fallback)


def _fallback(
    wanted: Wanted, goal: Goal, target: Target, rollout_states: RolloutStates
) -> Fallback | None:
    if needs_new_pods(wanted, goal):
        return find_replacement(wanted)
    rollback = goal is Goal.ROLL_BACK
    is_release = rollback or wanted.target.revision != wanted.memory.stable_revision
    # One pod that cannot get the stable revision may be a reason to replace all. A held rollout
    # would never end without it. If its first image is gone, no such pod could restart.
    hold_waits = goal is Goal.UPGRADE and wanted.release.holds_rollout
    lacks_image = any(rolling.lacks_former_image(wanted, pod) for pod in wanted.pods)
    if is_release or hold_waits or lacks_image or rolling.is_unfinished(wanted):
        return rolling.find_fallback(wanted, target, rollout_states, rollback)
    return find_replacement(wanted) if goal is Goal.UPGRADE else None


def _waits_for_rollout(wanted: Wanted, target: Target) -> bool:
    """Returns whether the workload's own rollout comes first. An upgrade that has begun continues,
    because the rollout may be waiting for the fix that the upgrade delivers."""
    memory = wanted.memory
    if memory.update_revision == target.revision:
        return False
    if wanted.release is Release.NAMED and is_down_with_data(wanted.pods, memory.touched):
        return False
    return wanted.rolls_out_image or wanted.awaits_edit or _rolls_out_fix(wanted, target)


def _rolls_out_fix(wanted: Wanted, target: Target) -> bool:
    """Returns whether the workload rolls out an edit that a rolled-back version may need. That
    version would fail again in an old pod, so its retry waits. The retry does not wait if the
    rollout may itself be waiting for the version: after a halt, or if the stable version crashes
    with the edit."""
    known, workload = entry(wanted.memory, target.revision), wanted.seen.workload
    if not (known and known.result == REJECTED) or wanted.memory.touched.revision:
        return False
    is_stuck = any(pod.health is PodHealth.CRASHING or pod.is_outgoing for pod in wanted.pods)
    return workload.rolling and not (wanted.follows_workload or workload.unrollable or is_stuck)
