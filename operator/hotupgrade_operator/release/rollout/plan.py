"""Wanted -> Plan: decides what one reconcile does, and what it remembers before it acts.

A plan depends only on what is observed and on the time. An operator that restarts in the middle of
a plan decides the remaining actions again.
"""

from dataclasses import dataclass, field
from functools import cached_property

from hotupgrade_operator.release.delivery.data.data_versions import DataVersions
from hotupgrade_operator.release.delivery.partial_plan import PartialPlan
from hotupgrade_operator.release.model import features
from hotupgrade_operator.release.model.actions import Action
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.rollout_state import RolloutStates
from hotupgrade_operator.release.pods.stability import is_stable
from hotupgrade_operator.release.rollout.actions import data_annotation
from hotupgrade_operator.release.rollout.actions.action_list import list_actions
from hotupgrade_operator.release.rollout.actions.action_stages import ActionStages, sort_into_stages
from hotupgrade_operator.release.rollout.actions.tracks import desired_traffic
from hotupgrade_operator.release.rollout.decision import (
    AFTER_REJECTION,
    MOVES_PODS,
    Decision,
    Goal,
    decide,
)
from hotupgrade_operator.release.rollout.pace.step_share import canary_weight
from hotupgrade_operator.release.rollout.rejection import is_overdue


@dataclass(frozen=True)
class Plan(Decision):
    """Adds the actions to the decision."""

    memory: Memory  # the stored memory, as the phases have changed it
    stages: ActionStages = field(default_factory=ActionStages)
    proven: Target | None = None  # the target, if it has proven itself and is stable from now on
    overdue: bool = False  # no progress for progressDeadlineSeconds
    traffic: features.DesiredTraffic | None = None  # None: routes get their original weights back
    autoscalers: features.AutoscalerReport = features.NO_AUTOSCALER_REPORT
    network: features.NetworkCondition | None = None  # None: not checked
    route: int | None = None  # the new revision's share of requests; None: no route is changed

    @cached_property
    def actions(self) -> tuple[Action, ...]:
        """All actions, in the order in which they run."""
        return tuple(self.stages)


def make(wanted: Wanted, rollout_states: RolloutStates) -> Plan:
    """Runs the phases after the third. `rollout_states` refer to the wanted revision."""
    # 4. Upgrade, wait or roll back; the current step, and whether a rolling update is needed.
    wanted, decision = decide(wanted, rollout_states)
    # 5. The actions, and what the step asks of the route.
    traffic = desired_traffic(wanted, decision)
    partial_plan = PartialPlan(
        decision.target, decision.rollout_states, list_actions(wanted, decision, traffic)
    )
    # 6. Which version may have touched the data then, and where that must be stored first.
    data, goes_back = DataVersions(wanted), decision.goal is Goal.ROLL_BACK
    if decision.goal not in (Goal.HALT, Goal.KEEP):
        data = data.without_record() if goes_back else data.after(partial_plan)
    wanted, hold_writes = data.wanted, data.hold_records(partial_plan, goes_back=goes_back)
    # 7. Whether the version becomes stable, and what the workload must record about it.
    proven = _proven(wanted, decision)
    annotation_writes = data_annotation.actions(wanted, decision, partial_plan.actions, proven)
    # 8. The order of the actions, and the short-lived pods.
    return Plan(
        **vars(decision),
        memory=wanted.memory,
        stages=sort_into_stages(wanted, (*annotation_writes, *hold_writes, *partial_plan.actions)),
        proven=proven,
        overdue=_is_overdue(wanted, decision),
        traffic=traffic,
        route=canary_weight(wanted.seen),
    )


def _proven(wanted: Wanted, decision: Decision) -> Target | None:
    rollout_states = decision.rollout_states
    if (
        decision.goal in AFTER_REJECTION
        or decision.fallback
        or not is_stable(wanted, rollout_states)
    ):
        return None
    return decision.target


def _is_overdue(wanted: Wanted, decision: Decision) -> bool:
    """The deadline of a rolling update starts when the operator has seen it begin."""
    is_unseen = decision.fallback and decision.fallback.token != wanted.memory.rolled_token
    if decision.goal not in MOVES_PODS or (decision.is_rolling_update and is_unseen):
        return False
    return is_overdue(wanted, decision.rollout_states, rollback=decision.goal is Goal.ROLL_BACK)
