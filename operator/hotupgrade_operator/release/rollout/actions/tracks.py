"""Decides what the current step asks of a route, and the label hotupgrade.io/revision of each pod.
That label says which track a pod belongs to. No track with weight may lack pods.

A pod leaves the stable track before its new process gets traffic, and returns after that has none.
Otherwise the new version would get the pod's share of the stable track, beside its own weight.
"""

from hotupgrade_api.pod_state import PodState
from hotupgrade_api.stop_first import Permit
from hotupgrade_operator.release.delivery.data import named_version
from hotupgrade_operator.release.delivery.hot.stop_first import stop_together
from hotupgrade_operator.release.delivery.replace.rolling_in_steps import unproven_pods
from hotupgrade_operator.release.model.actions import (
    Action,
    PublishRevision,
    SetPermit,
    SetWeight,
    StartUpgrade,
)
from hotupgrade_operator.release.model.features import (
    CANARY,
    STABLE,
    UNBOUND,
    DesiredTraffic,
    Route,
)
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.revisions import Target, stable
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import (
    RolloutState,
    RolloutStates,
    has_restart,
    runs_its_image,
)
from hotupgrade_operator.release.rollout.decision import AFTER_REJECTION, Decision, Goal
from hotupgrade_operator.release.rollout.pace import step_share


def desired_traffic(wanted: Wanted, decision: Decision) -> DesiredTraffic | None:
    """Returns what the route should do, or None if it gets back the weights from before the
    upgrade."""
    target, rollout_states, route = decision.target, decision.rollout_states, wanted.seen.route
    if wanted.spec.traffic_routing is None or decision.is_rolling_update:
        return None
    pods, before = (
        step_share.count_upgradable(wanted, rollout_states),
        wanted.memory.stable_revision,
    )
    withdrawn = DesiredTraffic(before, wanted.target.revision, 0, 0, pods, may_increase=False)
    if has_third_revision(wanted, target, rollout_states):
        has_stable_track = route.exists and route.stable == before and pods_of(wanted.seen, before)
        return withdrawn if has_stable_track else None
    if decision.goal in AFTER_REJECTION:
        return (
            None
            if all(pod.revision_label == before for pod in rollout_states.present)
            else withdrawn
        )
    share = step_share.current_share(wanted, target, rollout_states)
    if share.route is None:
        return None
    may_increase, pods = decision.goal is Goal.UPGRADE, share.replicas or pods
    return DesiredTraffic(before, target.revision, share.route, share.pods, pods, may_increase)


def has_third_revision(wanted: Wanted, target: Target, rollout_states: RolloutStates) -> bool:
    """Returns whether pods serve neither the stable nor the new revision, as after an upgrade that
    was replaced by the next. No route selects them, so they are rolled back to the stable revision
    first, unless they may have changed data."""
    if not step_share.changes_routes(wanted.spec) or wanted.delivery.keeps_data:
        return False
    if step_share.current_share(wanted, target, rollout_states).route is None:
        return False
    before, left = (
        stable(wanted.memory),
        rollout_states.at(RolloutState.WAITING, RolloutState.OTHER),
    )
    return any(
        _served_revision(p, before, target) not in (before.revision, target.revision) for p in left
    )


def withhold(
    wanted: Wanted, traffic: DesiredTraffic | None, actions: list[Action]
) -> tuple[list[Action], set[str]]:
    """Leaves out the commands that would send traffic of the stable track to the new version, or
    stop the last pod of that track. Also names the pods that must leave the track first."""
    if traffic is None:
        return actions, set()
    if traffic.weight == 100:
        last = _last_stop(wanted, traffic, actions)
        return [each for each in actions if each is not last], set()
    are_separated, settled = (
        are_tracks_separated(wanted.seen, traffic),
        wanted.seen.route.settled_pods,
    )
    kept, leaving = list[Action](), set[str]()
    for each in actions:
        if isinstance(each, SetWeight | SetPermit) and _sends_traffic_to(each, traffic.canary):
            has_label = each.pod.revision_label == traffic.canary and each.pod.name in settled
            if not (has_label and are_separated):
                leaving.add(each.pod.name)
                continue
        # In mode Signal, the new process serves at once, so the pod's label can change only
        # afterwards.
        starts = isinstance(each, StartUpgrade) and each.target.revision == traffic.canary
        if are_separated or not starts or wanted.spec.handoff.signal is None:
            kept.append(each)
    return kept, leaving


def publish_revisions(
    wanted: Wanted, rollout_states: RolloutStates, traffic: DesiredTraffic | None, leaving: set[str]
) -> list[PublishRevision]:
    """Labels and annotates each pod with what it runs. `leaving` is the result of `withhold`."""
    labels = _labels(wanted, traffic, leaving)
    keep = _last_of_their_track(wanted.seen, traffic, labels)
    actions = []
    for pod in rollout_states.present:
        agent = pod.agent
        if agent is None or not pod.responds or pod.name in keep:
            continue
        # With its permit to stop, a pod has got the next image.
        last = agent.revision if agent.revision and not pod.is_down else agent.committed_revision
        image = None if pod.is_stopping_first else wanted.image_to_publish(pod, last)
        has = (pod.revision_label, pod.version_annotation)
        named = named_version.version_to_publish(wanted, pod, last)
        if (image, named) != (None, None) or (labels[pod.name], agent.version) != has:
            actions.append(PublishRevision(pod, labels[pod.name], agent.version, image, named))
    return actions


def are_tracks_separated(seen: Observation, traffic: DesiredTraffic) -> bool:
    """Returns whether the proxies know that the stable track selects only its revision. Without a
    ready pod of that revision, there is nothing to wait for: the new one may be the fix."""
    if not (seen.route.exists and pods_of(seen, traffic.stable)):
        return True
    return seen.route.stable == traffic.stable and seen.route.settled_binding


def pods_of(seen: Observation, revision: str) -> list[PodObservation]:
    """Returns the pods of the track with this revision."""
    return [
        p for p in seen.pods if p.revision_label == revision and p.ready and not p.is_shutting_down
    ]


def _labels(wanted: Wanted, traffic: DesiredTraffic | None, leaving: set[str]) -> dict[str, str]:
    """Returns the label that each pod with an agent is to have, by the pod's name."""
    pods = [pod for pod in wanted.pods if pod.agent]
    if wanted.spec.traffic_routing is None:
        return {pod.name: pod.revision for pod in pods}
    before, unproven = stable(wanted.memory), unproven_pods(wanted)
    found = {
        pod.name: unproven.get(pod.name) or _served_revision(pod, wanted.target, before)
        for pod in pods
    }
    if traffic is None:
        return found
    canary = traffic.canary
    begun = (pod for pod in pods if pod.revision_label == canary and pod.upgrade_to(canary))
    left = {pod.name for pod in begun if pod.state is PodState.HOLDING or pod.is_stopping_first}
    return found | dict.fromkeys(leaving | left, canary)


def _last_of_their_track(
    seen: Observation, traffic: DesiredTraffic | None, labels: dict[str, str]
) -> set[str]:
    """Names the pods whose label must not change yet: a track that has weight, or gets it, would
    be without pods."""
    route, weights, kept = seen.route, seen.route.canary_weights, set[str]()
    if not weights:
        return kept
    bindings = {(STABLE, route.stable), (CANARY, route.canary)}
    if traffic is not None:
        weights = (*weights, traffic.weight)
        bindings.add((STABLE, traffic.stable))
    is_used = {STABLE: min(weights) < 100 or _may_be_bound(route), CANARY: max(weights) > 0}
    for track, revision in bindings:
        members = pods_of(seen, revision) if revision else []
        all_leave = members and all(labels.get(pod.name, revision) != revision for pod in members)
        if all_leave and (is_used[track] or not route.settled_weights):
            kept.add(members[0].name)
    return kept


def _last_stop(wanted: Wanted, traffic: DesiredTraffic, actions: list[Action]) -> SetPermit | None:
    route, before = wanted.seen.route, stable(wanted.memory)
    if stop_together(wanted) or not (route.is_controlled and _may_be_bound(route)):
        return None
    serving = (p for p in wanted.pods if p.serves and (p.awaits_permit or not p.is_stopping_first))
    left = {pod.name for pod in serving if _served_revision(pod, before) == traffic.stable}
    permits = (each for each in actions if isinstance(each, SetPermit) and each.pod.name in left)
    stops = [each for each in permits if _sends_traffic_to(each, traffic.canary)]
    return stops[0] if 0 < len(stops) == len(left) else None


def _may_be_bound(route: Route) -> bool:
    """Returns whether a proxy may still believe that the stable track selects only one revision."""
    return route.stable != UNBOUND or not route.settled_binding


def _served_revision(pod: AssessedPod, *targets: Target) -> str:
    """A pod that was created with a followed image has the same version as those that got it hot,
    and a track selects only one revision."""
    for each in targets:
        if each.image and runs_its_image(pod, each.image) and has_restart(pod, each.revision):
            return each.revision
    return pod.revision


def _sends_traffic_to(action: SetWeight | SetPermit, revision: str) -> bool:
    """Returns whether this command lets traffic reach the revision. A pod in its gap never waits
    for a route."""
    pod = action.pod
    if action.revision != revision:
        return False
    if isinstance(action, SetWeight):
        return pod.stop is None and pod.weight == 0 < action.weight
    waits = pod.stop is not None and pod.stop.permit is Permit.STAGE and not pod.is_down
    return waits and action.permit is not Permit.STAGE
