"""Builds JSON patches that shift the weights of a VirtualService between two tracks' subsets.

Server-side apply treats the list of routes as one field: forcing it would remove the routes of
other owners. So each patch changes only weights, and tests first that the object and the list item
are the observed ones.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

from hotupgrade_operator.features.routes import original_weights
from hotupgrade_operator.features.routes.istio.types import (
    VIRTUAL_SERVICES,
    OriginalWeights,
    VirtualService,
)
from hotupgrade_operator.features.routes.observed_route import RouteMismatch, listed
from hotupgrade_operator.features.routes.original_weights import set_weight
from hotupgrade_operator.objects.kube.json_patch import Operation, Patch, same
from hotupgrade_operator.release.model.features import CANARY, STABLE


@dataclass(frozen=True)
class TrackDestination:
    index: int  # in the route's list of destinations
    host: str
    weight: int | None


@dataclass(frozen=True)
class RouteSplit:
    """An HTTP route of a VirtualService that splits traffic between the two tracks."""

    index: int  # in the VirtualService's list of HTTP routes
    name: str
    stable: TrackDestination
    canary: TrackDestination

    @property
    def canary_percent(self) -> int:
        stable, canary = self.stable.weight or 0, self.canary.weight or 0
        return 100 * canary // (stable + canary) if stable + canary else 0


def splits(service: VirtualService, names: Sequence[str]) -> tuple[RouteSplit, ...]:
    """Returns the splits of the named routes, or of the only route if none is named. Raises
    RouteMismatch."""
    routes = service.spec.http
    where = f"VirtualService {service.metadata.name}"
    if not names and len(routes) != 1:
        raise RouteMismatch(
            f"{where} has {len(routes)} HTTP routes ({listed([r.name for r in routes])}): "
            "spec.trafficRouting.istio.virtualService.routes must name those to use"
        )
    known, wanted = {route.name for route in routes}, set(names)
    for name in names:
        if name not in known:
            has = listed([r.name for r in routes])
            raise RouteMismatch(f"cannot find HTTP route {name!r} in {where}; it has {has}")
    chosen = (index for index, route in enumerate(routes) if not names or route.name in wanted)
    return tuple(_split(service, index) for index in chosen)


def _split(service: VirtualService, index: int) -> RouteSplit:
    """Returns the split of the HTTP route with this index. Raises RouteMismatch."""
    route = service.spec.http[index]
    tracks = {
        d.destination.subset: TrackDestination(j, d.destination.host, d.weight)
        for j, d in enumerate(route.route)
    }
    if len(route.route) != 2 or set(tracks) != {STABLE, CANARY}:
        subsets = listed([d.destination.subset for d in route.route])
        raise RouteMismatch(
            f"HTTP route {route.name!r} of VirtualService {service.metadata.name} has the subsets "
            f"{subsets} as destinations: must have {STABLE!r} and {CANARY!r}"
        )
    return RouteSplit(index, route.name, tracks[STABLE], tracks[CANARY])


def conflict(service: VirtualService, found: Sequence[RouteSplit], hot_upgrade: str) -> str:
    """Says which of these routes the upgrade of another HotUpgrade uses, or returns ""."""
    ours = {split.name for split in found}
    for other, original in original_weights.read(service.metadata, OriginalWeights).items():
        if other != hot_upgrade and not ours.isdisjoint(original.weights):
            name = next(split.name for split in found if split.name in original.weights)
            return (
                f"HTTP route {name!r} of VirtualService {service.metadata.name} is used by the "
                f"upgrade of HotUpgrade {other}: must be a route that no other upgrade uses"
            )
    return ""


def shift(
    service: VirtualService, found: Sequence[RouteSplit], weight: int, hot_upgrade: str, rule: str
) -> Patch | None:
    """Gives the canary this weight in percent, and keeps the original weights in the annotation.
    Returns None if nothing changes."""
    originals = original_weights.read(service.metadata, OriginalWeights)
    original = originals.get(hot_upgrade, OriginalWeights(rule, {}))
    # The spec may name another route during the upgrade: its weights are kept from then on.
    new = {
        split.name: (split.stable.weight, split.canary.weight)
        for split in found
        if split.name not in original.weights
    }
    desired = (100 - weight, weight)
    outdated = [s for s in found if (s.stable.weight, s.canary.weight) != desired]
    if not outdated and not new:
        return None
    operations = [same(service.metadata)]
    if new:
        weights = {**original.weights, **new}
        originals[hot_upgrade] = OriginalWeights(original.destination_rule, weights)
        operations += original_weights.write(service.metadata, originals)
    for split in outdated:
        operations += _set_weights(split, *desired)
    what = f"shifts {weight} % to the subset {CANARY}"
    return Patch(VIRTUAL_SERVICES, service.metadata.name, tuple(operations), what)


def restore(service: VirtualService, hot_upgrade: str) -> Patch | None:
    """Restores the weights of the routes that still exist. Returns None if none were saved."""

    def operations(original: OriginalWeights) -> Iterator[Operation]:
        indexes: dict[str, list[int]] = {}
        for index, route in enumerate(service.spec.http):
            indexes.setdefault(route.name, []).append(index)
        indexes[""] = [0] if len(service.spec.http) == 1 else []  # no name means the only route
        for name, (stable, canary) in original.weights.items():
            with suppress(RouteMismatch):  # the route has other destinations now
                for split in [_split(service, index) for index in indexes.get(name, ())]:
                    yield from _set_weights(split, stable, canary)

    return original_weights.restore(
        VIRTUAL_SERVICES, service.metadata, hot_upgrade, OriginalWeights, operations
    )


def _set_weights(split: RouteSplit, stable: int | None, canary: int | None) -> Iterator[Operation]:
    path = f"/spec/http/{split.index}"
    if split.name:
        yield {"op": "test", "path": f"{path}/name", "value": split.name}
    for track, subset, weight in ((split.stable, STABLE, stable), (split.canary, CANARY, canary)):
        item = f"{path}/route/{track.index}"
        yield {"op": "test", "path": f"{item}/destination/host", "value": track.host}
        yield {"op": "test", "path": f"{item}/destination/subset", "value": subset}
        yield from set_weight(item, weight, track.weight)
