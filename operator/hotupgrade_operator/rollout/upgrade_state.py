"""Phase 5 of a plan: begins the upgrade or rollback, or goes on to the next step."""

from dataclasses import dataclass
from datetime import datetime

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.model.standing import Standings
from hotupgrade_operator.model.standings import find_rollback_standings, find_standings
from hotupgrade_operator.model.wanted import Wanted
from hotupgrade_operator.rollout import steps
from hotupgrade_operator.rollout.decision import Decision, Goal
from hotupgrade_operator.ways.rolling import Fallback, find_fallback, lacks_former_image


@dataclass(frozen=True)
class UpgradeState:
    status: HotUpgradeStatus
    standings: Standings  # of the pods on their way to the decision's target
    fallback: Fallback | None  # the rolling update that some pods need

    @property
    def is_rolling_update(self) -> bool:
        return self.fallback is not None and not self.fallback.impossible


def advance_upgrade(
    wanted: Wanted, status: HotUpgradeStatus, decision: Decision, now: datetime
) -> UpgradeState:
    goal, target = decision.goal, decision.target
    rollback = goal is Goal.ROLL_BACK
    if goal is not Goal.REFUSE and not decision.waits_for_rollout:
        status = steps.begin(wanted, status, target, now)
    # In a new attempt, pods that failed in the last one can start again.
    if rollback:
        standings = find_rollback_standings(wanted, status)
    else:
        standings = find_standings(wanted, status, target)
    fallback = None
    # One pod that lacks the stable revision is no reason to replace all others. One whose
    # first image is gone is a reason: no pod with that image could restart.
    cannot_restart = any(lacks_former_image(wanted, pod) for pod in wanted.pods)
    if rollback or cannot_restart or wanted.target.revision != status.stable_revision:
        fallback = find_fallback(wanted, status, target, standings, rollback, now)
    if goal is Goal.UPGRADE:
        status = steps.advance(wanted, status, target, standings, now)
    return UpgradeState(status, standings, fallback)
