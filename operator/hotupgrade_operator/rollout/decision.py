"""Phase 4 of a plan: the goal, and the revision that the pods go to."""

from dataclasses import dataclass
from datetime import datetime
from enum import Enum

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.analysis import metric_status
from hotupgrade_operator.model.revisions import Target, stable
from hotupgrade_operator.model.standing import Standings
from hotupgrade_operator.model.wanted import Wanted
from hotupgrade_operator.rollout import analysis_step
from hotupgrade_operator.rollout.rejection import Rejection, find_rejection


class Goal(Enum):
    """What a reconcile works towards."""

    REFUSE = "refuse"  # the spec is refused: every pod keeps its revision
    UPGRADE = "upgrade"  # every pod to the wanted revision
    ROLL_BACK = "roll back"  # every pod to the stable revision: the desired one was rejected
    WAIT = "wait"  # the upgrade is paused, or a rollout of another image comes first


@dataclass(frozen=True)
class Decision:
    goal: Goal
    target: Target
    rejection: Rejection | None = None  # of the wanted revision, new in this plan
    waits_for_rollout: bool = False  # a rollout of another image comes first


def decide(
    wanted: Wanted,
    status: HotUpgradeStatus,
    standings: Standings,
    now: datetime,
) -> Decision:
    """standings: of the pods on their way to the wanted revision."""
    rejection = None
    waits = _waits_for_rollout(wanted, status, wanted.target)
    # A pod says nothing about a revision that is stable, or whose upgrade has not begun.
    if wanted.is_under_way(status) and not waits:
        rejection = find_rejection(wanted, status, standings, now)
    if rejection is not None or wanted.is_rejected(status):
        target = stable(status)
        waits = _waits_for_rollout(wanted, status, target)
        return Decision(Goal.ROLL_BACK, target, rejection, waits)
    if wanted.refusal is not None:
        return Decision(Goal.REFUSE, wanted.target, waits_for_rollout=waits)
    analysis = analysis_step.result(status, wanted)
    paused = wanted.spec.paused or status.paused or analysis.phase in metric_status.PAUSING
    goal = Goal.WAIT if paused or waits else Goal.UPGRADE
    return Decision(goal, wanted.target, waits_for_rollout=waits)


def _waits_for_rollout(wanted: Wanted, status: HotUpgradeStatus, target: Target) -> bool:
    """An upgrade that has begun goes on: the rollout may wait for what it fixes."""
    return wanted.rolls_out_image and status.update_revision != target.revision
