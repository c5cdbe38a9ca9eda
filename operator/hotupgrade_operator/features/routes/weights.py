"""Decides the next change of each route, so that no track with weight is without pods.

The label hotupgrade.io/revision of a pod says which track it belongs to. Weight moves to a track
only when the proxies had time to learn the track's pods and its binding. The stable track always
has pods, because other traffic may use it too: before its last pod leaves, it is unbound, and
selects pods of every revision.

A route whose annotation has original weights, but whose upgrade is over, is restored.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from hotupgrade_api.traffic_routing import TrafficRouting
from hotupgrade_operator.features.routes.observed_route import (
    CANARY,
    STABLE,
    ObservedRoute,
    not_found,
)
from hotupgrade_operator.objects.kube.json_patch import Patch
from hotupgrade_operator.release.model.observation import Observation, PodObservation

UNBOUND = ""  # the revision of a track that selects pods of every revision


@dataclass(frozen=True)
class DesiredTraffic:
    """What the current step asks for."""

    stable: str  # revision
    canary: str  # revision
    weight: int  # of the canary, in percent
    canary_pods: int  # how many pods the canary needs for this weight
    pods: int  # of the workload
    may_increase: bool = True  # false while paused and during a rollback


def problem(seen: Observation) -> str:
    """Why the weights of spec.trafficRouting cannot be changed; empty if they can."""
    routing = seen.spec.traffic_routing
    if routing is None:
        return ""
    if seen.traffic.problem:
        return seen.traffic.problem
    if seen.traffic.named is None:
        return not_found(_route_name(routing))
    return seen.traffic.named.problem


def canary_weight(seen: Observation) -> int | None:
    """The canary's current weight; None while the operator does not control the route."""
    named = seen.traffic.named
    if named is None or not named.is_shifted_for(seen.name):
        return None
    return max(named.canary_weights, default=None)


def has_weight(seen: Observation, weight: int | None) -> bool:
    """Whether every split has this weight, and the proxies know it. True for None. The canary has
    all weight if no pod of the stable revision is left, as after scaling down."""
    if weight is None:
        return True
    named = seen.traffic.named
    if named is None or not named.canary_weights or not named.is_shifted_for(seen.name):
        return False
    canary = named.revision_of(CANARY)
    alone = not any(p.ready and not p.is_ending and p.revision_label != canary for p in seen.pods)
    wanted = 100 if alone else weight
    return named.settled_weights and all(current == wanted for current in named.canary_weights)


def patches(seen: Observation, desired: DesiredTraffic | None) -> list[Patch]:
    """desired: None if no upgrade is under way."""
    found: list[Patch] = []
    for route in seen.traffic.routes:
        if desired is not None and route is seen.traffic.named:
            found += _shift(seen, route, desired)
        else:
            found += _restore(seen, route)
    return found


def has_stable_track(seen: Observation, revision: str) -> bool:
    """Whether the stable track is bound to the revision, and has pods."""
    named = seen.traffic.named
    is_bound = named is not None and named.revision_of(STABLE) == revision
    return is_bound and bool(_pods_of(seen, revision))


def may_be_bound(seen: Observation) -> bool:
    """Whether a proxy may take the stable track to select only one revision."""
    named = seen.traffic.named
    if named is None or not named.is_shifted_for(seen.name):
        return False
    return named.revision_of(STABLE) != UNBOUND or not named.settled_binding


def are_apart(seen: Observation, desired: DesiredTraffic) -> bool:
    """Whether the proxies know that the stable track selects only its revision. Without a ready
    pod of that revision, there is nothing to wait for: the new one may be the cure."""
    named = seen.traffic.named
    if named is None or not _pods_of(seen, desired.stable):
        return True
    return named.revision_of(STABLE) == desired.stable and named.settled_binding


def has_left_stable_track(seen: Observation, desired: DesiredTraffic, pod: PodObservation) -> bool:
    has_label = pod.revision_label == desired.canary and pod.name in seen.traffic.settled_pods
    return has_label and are_apart(seen, desired)


def pods_that_keep_their_label(
    seen: Observation, desired: DesiredTraffic | None, labels: Mapping[str, str]
) -> frozenset[str]:
    """Names of pods whose revision label must not change yet: a track that has weight, or gets it,
    would be without pods. labels: that the pods are to have, by their names."""
    named = seen.traffic.named
    if named is None or not named.canary_weights:
        return frozenset()
    weights = named.canary_weights
    if desired is not None:
        weights = (*weights, desired.weight)
    highest = {STABLE: 100 - min(weights), CANARY: max(weights)}
    bindings = {(track, named.revision_of(track)) for track in highest}
    if desired is not None:
        bindings.add((STABLE, desired.stable))
    kept = set()
    leaving = {
        p.name for p in seen.pods if labels.get(p.name, p.revision_label) != p.revision_label
    }
    for track, revision in bindings:
        members = _pods_of(seen, revision) if revision else []
        bound = track == STABLE and (named.revision_of(STABLE) or not named.settled_binding)
        used = highest[track] > 0 or not named.settled_weights or bound
        if used and members and all(pod.name in leaving for pod in members):
            kept.add(members[0].name)
    return frozenset(kept)


def _route_name(routing: TrafficRouting) -> str:
    if routing.istio is not None:
        return f"VirtualService {routing.istio.virtual_service.name}"
    return f"{gateway.kind} {gateway.route.name}" if (gateway := routing.gateway_api) else "a route"


def _shift(seen: Observation, route: ObservedRoute, desired: DesiredTraffic) -> list[Patch]:
    if not route.canary_weights:
        return []
    controlled = route.is_shifted_for(seen.name)
    if not controlled and not (_pods_of(seen, desired.stable) and desired.may_increase):
        return []  # the upgrade has not begun, or the route is restored already
    weight = _weight(seen, route, desired) if controlled else 0
    found = route.shift(weight, seen.name)
    if controlled and weight == min(route.canary_weights) == 100:
        found += route.unbind([STABLE])
    settled = route.settled_weights and bool(_settled_pods_of(seen, desired.stable))
    # Tracks are bound while the stable one has all weight. During a rollback an unbound stable
    # track stays unbound.
    may_bind = desired.may_increase or route.revision_of(STABLE) != UNBOUND
    if controlled and max(route.canary_weights) == 0 and settled and may_bind:
        found += route.bind({STABLE: desired.stable, CANARY: desired.canary})
    return found


def _weight(seen: Observation, route: ObservedRoute, desired: DesiredTraffic) -> int:
    """The canary's weight now. It stays 0 until both tracks are bound."""
    current, bound_to = max(route.canary_weights), route.revision_of(STABLE)
    rolling_back = not desired.may_increase and desired.weight == 0
    if rolling_back and bound_to == UNBOUND and route.settled_binding:
        return 0  # the stable track selects every pod, so it has pods already
    if _is_bound(route, desired, current):
        weight = _next_weight(seen, desired, current)
        return weight if route.settled_binding else min(weight, current)
    if bound_to != UNBOUND and not _pods_of(seen, desired.stable):
        return current  # the desired stable revision changed, and only the canary has pods
    return 0


def _is_bound(route: ObservedRoute, desired: DesiredTraffic, current: int) -> bool:
    """At a canary weight of 100 the stable track is unbound, also when a rollback starts there."""
    stable = [desired.stable, UNBOUND] if current == 100 else [desired.stable]
    return route.revision_of(STABLE) in stable and route.revision_of(CANARY) == desired.canary


def _next_weight(seen: Observation, desired: DesiredTraffic, current: int) -> int:
    """The next weight on the way to the desired one, by the pods that each track has."""
    stable, canary = _pods_of(seen, desired.stable), _pods_of(seen, desired.canary)
    if not canary:
        return 0 if stable else current
    if not stable:
        return 100
    # A pod that stops first has the label before its gap.
    ready = sum(not pod.is_stopping_first for pod in _settled_pods_of(seen, desired.canary))
    # The last stable pod keeps its label until the stable track has no weight.
    needed = min(desired.canary_pods, desired.pods - 1)
    weight = desired.weight
    if weight > current and ready < max(1, needed):
        share = 100 * ready // desired.pods
        weight = max(current, min(weight, share))
    if weight > current and not desired.may_increase:
        return current
    if weight < current == 100 and not _settled_pods_of(seen, desired.stable):
        return current
    return weight


def _restore(seen: Observation, route: ObservedRoute) -> list[Patch]:
    """Unbinds the tracks first: the original weights may go to a track whose revision has no pods
    now."""
    if not route.is_shifted_for(seen.name):
        return []
    if unbind := route.unbind([STABLE, CANARY]):
        return unbind
    return route.restore(seen.name) if route.settled_binding else []


def _pods_of(seen: Observation, revision: str) -> Sequence[PodObservation]:
    return [
        pod
        for pod in seen.pods
        if pod.ready and not pod.is_ending and pod.revision_label == revision
    ]


def _settled_pods_of(seen: Observation, revision: str) -> Sequence[PodObservation]:
    return [pod for pod in _pods_of(seen, revision) if pod.name in seen.traffic.settled_pods]
