"""Decides when an idle HotUpgrade needs a full reconcile. Between two, only agents are called.

A change of the HotUpgrade, its pods, routes or policies always causes one. What no watch reports is
read again every few minutes.
"""

import asyncio
import random
from dataclasses import dataclass, replace
from datetime import datetime

from hotupgrade_api import clock
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.controller.observe.observer import Observer
from hotupgrade_operator.features.analysis.measurements import due_queries
from hotupgrade_operator.features.autoscalers.holding import with_held_autoscalers
from hotupgrade_operator.features.plan import Views, make_plan
from hotupgrade_operator.objects.kube.resource import ObjectKey
from hotupgrade_operator.release.delivery.replace import wrong_image
from hotupgrade_operator.release.delivery.replace.rolling import Replacement
from hotupgrade_operator.release.model.condition import MISSING_OBJECT_REASONS, ConditionType
from hotupgrade_operator.release.model.features import NetworkCondition
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.resolution import Invalid
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.agent_activity import is_idle
from hotupgrade_operator.release.pods.rollout_state import RolloutState
from hotupgrade_operator.release.rollout.outcome.settle import settle
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.status.describe import describe
from hotupgrade_operator.release.wanted.find import find_wanted

# So many reconciles in a row must find nothing to do, because the watches may lag at the first one.
IDLE_RECONCILES = 2
CONFIRM_SECONDS = 3.0  # until the second one
POLL_SECONDS = 10.0  # between two looks at the agents, if one of them is not idle
FULL_RECONCILE_SECONDS = 300.0
SECONDS_PER_HOT_UPGRADE = 1.0  # the interval grows with the number of idle HotUpgrades
BLOCKED_SECONDS = 60.0  # if somebody has to create or change the workload or a route first


@dataclass(frozen=True)
class _Idle:
    reconciles: int  # in a row that found nothing to do
    seen: Observation
    views: Views
    network: NetworkCondition | None
    agents_are_idle: bool
    until: float  # of the event loop's clock; then a full reconcile is due


class IdleTracker:
    """Keeps its state in memory: a new operator begins with full reconciles."""

    def __init__(self, observer: Observer) -> None:
        self._observer = observer
        self._idle: dict[ObjectKey, _Idle] = {}

    def reset(self, key: ObjectKey) -> None:
        """Makes the next reconcile a full one."""
        self._idle.pop(key, None)

    def record(self, wanted: Wanted, views: Views, plan: Plan) -> None:
        """Call it after a full reconcile that found nothing to do."""
        key, now = wanted.seen.key, asyncio.get_running_loop().time()
        reconciles = self._idle[key].reconciles + 1 if key in self._idle else 1
        seconds = full_reconcile_seconds(wanted, plan, len(self._idle))
        until = now + seconds * random.uniform(0.8, 1.2)  # noqa: S311  (no secret)
        has_open_pods = plan.rollout_states.has(RolloutState.WAITING, RolloutState.FAILED)
        retries = plan.overdue or plan.memory.sources or has_open_pods
        idle = not retries and all(_is_idle(pod) for pod in wanted.pods)
        self._idle[key] = _Idle(reconciles, wanted.seen, views, plan.network, idle, until)

    def next_seconds(self, key: ObjectKey) -> float:
        """Returns the seconds until the next reconcile, if nothing changes."""
        idle = self._idle.get(key)
        if idle is not None and idle.reconciles < IDLE_RECONCILES:
            return CONFIRM_SECONDS
        if idle is None or not idle.agents_are_idle:
            return POLL_SECONDS
        return max(idle.until - asyncio.get_running_loop().time(), CONFIRM_SECONDS)

    async def is_still_idle(self, key: ObjectKey) -> bool:
        """Returns whether a full reconcile can be left out: it is not due, and the agents report
        nothing that needs one."""
        idle = self._idle.get(key)
        if idle is None or idle.reconciles < IDLE_RECONCILES:
            return False
        if asyncio.get_running_loop().time() >= idle.until:
            return False
        observed, now = await self._observer.observe_agents(idle.seen), clock.now()
        wanted = find_wanted(observed, now)
        plan = replace(make_plan(wanted, idle.views), network=idle.network)
        plan = with_held_autoscalers(wanted, idle.views.autoscalers, plan)
        return nothing_to_do(wanted, plan, describe(settle(wanted, plan)), now)


def _is_idle(pod: PodObservation) -> bool:
    return not pod.agent_error and (pod.agent is None or is_idle(pod.agent))


def full_reconcile_seconds(wanted: Wanted, plan: Plan, hot_upgrades: int) -> float:
    """Returns the time between full reconciles, when so many HotUpgrades are idle."""
    invalid = wanted.resolution if isinstance(wanted.resolution, Invalid) else None
    missing = invalid is not None and invalid.reason in MISSING_OBJECT_REASONS
    unrollable = plan.replacement is Replacement.NEEDS_USER  # its rollouts may be paused
    is_waiting = not (wanted.is_accepted and all(pod.runs for pod in wanted.pods))
    if wanted.release.holds_rollout and is_waiting:
        return POLL_SECONDS  # the rollout's hold may end after a while
    if invalid is not None and invalid.unwatched:
        return POLL_SECONDS
    if wrong_image.pods(wanted) and not wrong_image.why_kept(wanted):
        return POLL_SECONDS  # they are replaced after a while
    if missing or unrollable or wanted.seen.budgets:  # no watch reports a budget
        return BLOCKED_SECONDS
    return max(FULL_RECONCILE_SECONDS, hot_upgrades * SECONDS_PER_HOT_UPGRADE)


def nothing_to_do(wanted: Wanted, plan: Plan, status: HotUpgradeStatus, now: datetime) -> bool:
    """`status` is the one that the reconcile would write."""
    no_work = not plan.actions and plan.route is None and not due_queries(wanted, plan, now)
    no_work = no_work and not plan.autoscalers.held  # it is released after a while
    is_reconciling = status.is_true(ConditionType.RECONCILING)
    return no_work and not is_reconciling and status == wanted.seen.status


def waits_for_pods(wanted: Wanted, plan: Plan, status: HotUpgradeStatus) -> bool:
    """Returns whether only a watch can report something new, so that no agent has to be called.
    `status` is the one that the reconcile would write."""
    return (
        not wanted.pods and not plan.actions and plan.route is None and status == wanted.seen.status
    )
