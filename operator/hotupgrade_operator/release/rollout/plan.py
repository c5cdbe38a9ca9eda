"""Wanted -> Plan: decides what one reconcile does, and what it remembers before it acts.

A plan depends only on what is observed and on the time. An operator that restarts in the middle of
a plan makes the rest of it again.
"""

from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property

from hotupgrade_operator.release.delivery.data.bases import with_proven_base
from hotupgrade_operator.release.delivery.data.data_versions import DataVersions
from hotupgrade_operator.release.delivery.plan_so_far import PlanSoFar
from hotupgrade_operator.release.delivery.replace.rolling import Fallback, Replacement
from hotupgrade_operator.release.model import features
from hotupgrade_operator.release.model.actions import Action
from hotupgrade_operator.release.model.history import Rejection
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.stability import is_stable
from hotupgrade_operator.release.pods.standing import Standing, Standings
from hotupgrade_operator.release.rollout import requests
from hotupgrade_operator.release.rollout.actions import data_annotation
from hotupgrade_operator.release.rollout.actions.action_list import list_actions
from hotupgrade_operator.release.rollout.actions.action_stages import ActionStages, in_stages
from hotupgrade_operator.release.rollout.actions.tracks import desired_traffic
from hotupgrade_operator.release.rollout.catch_up import caught_up
from hotupgrade_operator.release.rollout.decision import (
    AFTER_REJECTION,
    MOVES_PODS,
    Decision,
    Goal,
    UpgradeState,
    advance_upgrade,
    decide,
)
from hotupgrade_operator.release.rollout.pace import route_state
from hotupgrade_operator.release.rollout.rejection import is_overdue


@dataclass(frozen=True)
class Plan:
    goal: Goal
    target: Target  # the revision that the pods go to
    memory: Memory  # the stored one, as the phases changed it
    standings: Standings = field(default_factory=Standings)  # on the way to the target
    stages: ActionStages = field(default_factory=ActionStages)
    proven: Target | None = None  # the target, if it has proven itself and is stable from now on
    rejection: Rejection | None = None  # of the wanted revision, new in this plan
    fallback: Fallback | None = None  # the rolling update that some pods need
    waits_for_rollout: bool = False  # the workload's own rollout comes first
    overdue: bool = False  # no progress for progressDeadlineSeconds
    request: requests.Handled | None = None
    traffic: features.DesiredTraffic | None = None  # None: routes get their original weights back
    autoscalers: features.AutoscalerReport = features.NO_AUTOSCALER_REPORT
    network: features.NetworkCondition | None = None  # None: not checked
    route: int | None = None  # the new revision's share of requests; None: no route is changed

    @cached_property
    def actions(self) -> tuple[Action, ...]:
        """All actions, in the order in which they run."""
        return tuple(self.stages)

    def count(self, *kinds: Standing) -> int:
        return sum(self._standings.count(kind) for kind in kinds)

    @property
    def replacement(self) -> Replacement | None:
        return self.fallback.state if self.fallback else None

    @property
    def present(self) -> int:
        """Returns how many pods neither start nor end."""
        return len(self.standings) - self.count(Standing.ABSENT)

    @cached_property  # the status counts several times
    def _standings(self) -> list[Standing]:
        return [standing for _, standing in self.standings]


def begin(wanted: Wanted, now: datetime) -> tuple[Wanted, requests.Handled]:
    """Runs the first two phases: what the memory has missed, and a request."""
    return requests.handle(caught_up(wanted, now), now)


def make(wanted: Wanted, request: requests.Handled, standings: Standings, now: datetime) -> Plan:
    """Runs the phases after the third. `standings` are those on the way to the wanted revision."""
    # 4. Upgrade, wait or roll back.
    decision = decide(wanted, standings, now)
    # 5. The current step, and whether a rolling update is needed.
    wanted, state = advance_upgrade(wanted, decision, now)
    # 6. The actions, and what the step asks of the route.
    traffic = desired_traffic(wanted, decision, state)
    actions = list_actions(wanted, decision, state, traffic, now)
    # 7. Which version may have touched the data then, and where that must be stored first.
    so_far = PlanSoFar(decision.target, state.standings, actions)
    wanted, so_far = _with_data_versions(wanted, decision.goal, so_far)
    # 8. Whether the version becomes stable, and what the workload must record about it.
    proven = _proven(wanted, decision, state)
    actions = data_annotation.stored_first(wanted, decision.goal, so_far, proven)
    # 9. The order of the actions, and the short-lived pods.
    return Plan(
        goal=decision.goal,
        target=decision.target,
        memory=wanted.memory,
        standings=state.standings,
        stages=in_stages(wanted, actions),
        proven=proven,
        rejection=decision.rejection,
        fallback=state.fallback,
        waits_for_rollout=decision.waits_for_rollout,
        overdue=_is_overdue(wanted, decision, state, now),
        request=request,
        traffic=traffic,
        route=route_state.canary_weight(wanted.seen),
    )


def _with_data_versions(wanted: Wanted, goal: Goal, so_far: PlanSoFar) -> tuple[Wanted, PlanSoFar]:
    data, goes_back = DataVersions(wanted), goal is Goal.ROLL_BACK
    if goal not in (Goal.HALT, Goal.KEEP):
        data = data.without_record() if goes_back else data.after(so_far)
    records = data.hold_records(so_far, goes_back=goes_back)
    return data.wanted, replace(so_far, actions=(*records, *so_far.actions))


def _proven(wanted: Wanted, decision: Decision, state: UpgradeState) -> Target | None:
    if decision.goal in AFTER_REJECTION or state.fallback or not is_stable(wanted, state.standings):
        return None
    # The image may have changed during a fallback. Its older pods are still to be replaced.
    is_rolling = wanted.memory.fallback_revision and wanted.seen.workload.rolling
    if is_rolling and any(where is Standing.SUPERSEDED for _, where in state.standings):
        return None
    return with_proven_base(decision.target, state.standings)


def _is_overdue(wanted: Wanted, decision: Decision, state: UpgradeState, now: datetime) -> bool:
    if decision.goal not in MOVES_PODS:
        return False
    # The deadline of a rolling update starts when the operator has seen it begin.
    fallback = state.fallback
    if state.is_rolling_update and fallback and fallback.token != wanted.memory.rolled_token:
        return False
    return is_overdue(wanted, state.standings, now, decision.goal is Goal.ROLL_BACK)
