"""Makes the core's plan, and adds the measurements of the analysis and the patches of routes.

The reconciler then lets NetworkPolicies and autoscalers change the plan, in this order.
"""

from dataclasses import dataclass

from hotupgrade_operator.features.analysis import request_plan
from hotupgrade_operator.features.analysis.measurements import record
from hotupgrade_operator.features.analysis.metric_status import Measurement
from hotupgrade_operator.features.analysis.verdict import WatchView
from hotupgrade_operator.features.autoscalers.holding import NO_AUTOSCALERS, AutoscalerView
from hotupgrade_operator.features.routes.observed_route import NO_TRAFFIC, TrafficView
from hotupgrade_operator.features.routes.weights import with_route_patches
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.rollout_state import find_rollout_states
from hotupgrade_operator.release.rollout import plan, requests
from hotupgrade_operator.release.rollout.catch_up import update_memory


@dataclass(frozen=True)
class Views:
    """What the features have observed for themselves. The core does not see it."""

    routes: TrafficView = NO_TRAFFIC
    autoscalers: AutoscalerView = NO_AUTOSCALERS
    measurements: tuple[Measurement, ...] = ()  # since the last observation
    errors: WatchView | None = None  # None: no watcher runs, so no release waits for one


NO_VIEWS = Views()


def make_plan(wanted: Wanted, views: Views = NO_VIEWS) -> plan.Plan:
    lacks_verdict = request_plan.last_upgrade_may_fail(wanted, views.errors)
    wanted = requests.handle(update_memory(wanted, lacks_verdict=lacks_verdict))
    rollout_states = find_rollout_states(wanted, wanted.target)
    wanted = wanted.using_memory(record(wanted, rollout_states, views.measurements, wanted.now))
    wanted = request_plan.record(wanted, rollout_states, views.errors)
    return with_route_patches(wanted, views.routes, plan.make(wanted, rollout_states))
