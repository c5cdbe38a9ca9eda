"""Decides how many pods, connections and requests the steps up to the current one give a version,
and counts how many have got it. So the steps and the status agree on each number.

Below 100 %, one pod keeps the stable version, so that a route's stable track is never empty.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from hotupgrade_api.analysis import has_metrics
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.scalars import IntOrPercent
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_api.strategy import Step
from hotupgrade_operator.release.delivery.checks.table import pod_obstacles
from hotupgrade_operator.release.delivery.replace import rolling_in_steps
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import SERVING, RolloutState, RolloutStates

AFTER_SWITCH = (PodState.WATCHING, PodState.COMMITTING, PodState.RETURNING)


@dataclass(frozen=True)
class StepShare:
    pods: int  # how many pods may run the revision
    weight: int = 100  # the new process' share of new connections, in each of these pods
    route: int | None = None  # the new revision's share of requests; None: no route is changed
    replicas: int = 0  # of the workload, if the step replaces pods; 0: they are upgraded hot


def current_share(wanted: Wanted, target: Target, rollout_states: RolloutStates) -> StepShare:
    """Pods that cannot be upgraded hot do not count: a rolling update follows the last step. If
    no pod can, the steps replace them, and a weight inside the pods becomes a share of them."""
    if not is_stepwise(wanted, target, rollout_states):
        return StepShare(count_upgradable(wanted, rollout_states))
    if not rolling_in_steps.applies(wanted, target, rollout_states):
        return _share_of_steps(wanted, count_upgradable(wanted, rollout_states))
    replicas = wanted.delivery.rules.replicas
    share = _share_of_steps(wanted, replicas)
    max_pods = replicas if share.weight == 100 else max(replicas - 1, 0)
    pods = min(_share_of(f"{share.weight}%", share.pods), max_pods)
    return StepShare(pods, route=share.route, replicas=replicas)


def is_stepwise(wanted: Wanted, target: Target, rollout_states: RolloutStates) -> bool:
    """Returns whether each pod keeps both processes until the whole upgrade ends."""
    if wanted.memory.stable_revision == target.revision or wanted.memory.going_back:
        return False
    strategy = wanted.spec.strategy
    is_asked = strategy.steps or strategy.early_start or has_metrics(wanted.spec.analysis)
    # New processes may still await promotion, although the steps have since been removed from the
    # spec.
    return bool(is_asked) or rollout_states.has(RolloutState.AWAITING_PROMOTION)


def changes_routes(spec: HotUpgradeSpec) -> bool:
    """Returns whether setWeight is the weight of a route. Each upgraded pod then serves only the
    new revision."""
    has_weights = any(step.set_weight is not None for step in spec.strategy.steps)
    return has_weights and spec.traffic_routing is not None


def wave_size(spec: HotUpgradeSpec, pods: int) -> int:
    """Applies maxConcurrent to the number of pods that can be upgraded hot."""
    return max(1, _share_of(spec.strategy.max_concurrent, pods))


def count_upgradable(wanted: Wanted, rollout_states: RolloutStates) -> int:
    """Returns how many pods can be upgraded hot, or were."""
    return (
        len(rollout_states)
        - rollout_states.number(RolloutState.ABSENT)
        - len(pod_obstacles(wanted, rollout_states))
    )


def count_switched(rollout_states: RolloutStates) -> int:
    """Counts the pods that serve the revision, are in their own rollback window, or commit."""
    return sum(has_switched(pod, rollout_state) for pod, rollout_state in rollout_states)


def has_switched(pod: AssessedPod, rollout_state: RolloutState) -> bool:
    if rollout_state is not RolloutState.RUNNING:
        return rollout_state in SERVING
    return pod.state in AFTER_SWITCH or (pod.state is PodState.FLIPPING and pod.weight > 0)


def weight_of(pod: AssessedPod) -> int:
    return pod.weight


def lost_in_flight(memory: Memory, rollout_states: RolloutStates) -> list[AssessedPod]:
    """Returns the pods that stopped responding during their upgrade, which may still go on."""
    unresponsive = rollout_states.at(RolloutState.UNREACHABLE)
    return [
        pod for pod in unresponsive if pod.uid in memory.in_flight and not pod.upgrade_has_ended
    ]


def canary_weight(seen: Observation) -> int | None:
    """Returns the canary's weight, or None while the operator does not control the route."""
    return max(seen.route.canary_weights, default=None) if seen.route.is_controlled else None


def route_has_weight(seen: Observation, weight: int | None) -> bool:
    """Returns whether every split has this weight, and the proxies know it. True for None. The
    canary has all weight if no pod of the stable revision is left, as after scaling down."""
    if weight is None:
        return True
    route = seen.route
    only_canary_is_left = all(
        p.revision_label == route.canary for p in seen.pods if p.ready and not p.is_shutting_down
    )
    is_known = route.is_controlled and route.settled_weights
    return is_known and {*route.canary_weights} == {100 if only_canary_is_left else weight}


def _share_of_steps(wanted: Wanted, pods: int) -> StepShare:
    is_routed = changes_routes(wanted.spec)
    if wanted.step is None:
        return StepShare(pods, route=100 if is_routed and pods > 1 else None)
    counts, weights = _values_up_to_step(
        wanted.spec.strategy.steps, wanted.memory.current_step_index
    )
    if is_routed:
        return _routed_share(counts, weights[-1] if weights else 0, pods)
    without_count = pods if weights else 0  # 0: the first step is a pause or an analysis
    allowed = _share_of(counts[-1], pods) if counts else without_count
    return StepShare(allowed, weights[-1] if weights else 100)


def _routed_share(counts: list[IntOrPercent], weight: int, pods: int) -> StepShare:
    """Without setPods, the share of pods follows the share of requests. Below 100 % one pod stays
    with the stable revision, so a single pod is upgraded only at 100 %."""
    if pods <= 1:
        return StepShare(pods if weight == 100 else 0)
    asked = _share_of(counts[-1] if counts else f"{weight}%", pods)
    canary = pods if weight == 100 else min(asked, pods - 1)
    return StepShare(canary, route=weight if canary else 0)


def _values_up_to_step(steps: Sequence[Step], index: int) -> tuple[list[IntOrPercent], list[int]]:
    """Returns the values of setPods and setWeight up to this step. A setWeight right after a
    setPods counts with it: the pods start with that weight."""
    end = index + 1
    if steps[index].set_pods is not None and end < len(steps) and steps[end].set_weight is not None:
        end += 1
    counts = [step.set_pods for step in steps[:end] if step.set_pods is not None]
    weights = [step.set_weight for step in steps[:end] if step.set_weight is not None]
    return counts, weights


def _share_of(value: IntOrPercent, pods: int) -> int:
    """Returns a count, or a percentage of the pods rounded up."""
    if isinstance(value, int):
        return min(value, pods)
    return math.ceil(int(value.rstrip("%")) * pods / 100)
