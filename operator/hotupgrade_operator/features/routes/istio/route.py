"""A VirtualService and the DestinationRule of its subsets as an ObservedRoute, with its patches.

Server-side apply treats the list of routes as one field: forcing it would remove the routes of
other owners. So each patch changes only weights, and tests first that the object and the list item
are the observed ones.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

from hotupgrade_api.resource import LABEL_REVISION
from hotupgrade_operator.features.routes import original_weights
from hotupgrade_operator.features.routes.istio.types import (
    DESTINATION_RULES,
    VIRTUAL_SERVICES,
    DestinationRule,
    OriginalWeights,
    Subset,
    VirtualService,
)
from hotupgrade_operator.features.routes.observed_route import RouteMismatch, listed, not_found
from hotupgrade_operator.objects.kube.json_patch import Operation, Patch, same
from hotupgrade_operator.release.model.features import CANARY, STABLE

LABEL_KEY = LABEL_REVISION.replace("/", "~1")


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
        yield from original_weights.set_weight(item, weight, track.weight)


@dataclass(frozen=True)
class IstioRoute:
    """`rule` is None if it does not exist. `routes` names the HTTP routes to use, and may be empty
    if the VirtualService has only one."""

    service: VirtualService
    rule: DestinationRule | None
    rule_name: str
    hot_upgrade: str
    routes: tuple[str, ...] = ()
    settled_weights: bool = True
    settled_binding: bool = True

    @property
    def problem(self) -> str:
        if self.rule is None:
            return not_found(f"DestinationRule {self.rule_name}")
        try:
            return conflict(self.service, self._splits(), self.hot_upgrade)
        except RouteMismatch as error:
            return str(error)

    @property
    def canary_weights(self) -> tuple[int, ...]:
        return () if self.problem else tuple(split.canary_percent for split in self._splits())

    def is_shifted_for(self, hot_upgrade: str) -> bool:
        return hot_upgrade in original_weights.read(self.service.metadata, OriginalWeights)

    def revision_of(self, track: str) -> str:
        return revision_of(self.rule, track) if self.rule else ""

    def shift(self, weight: int, hot_upgrade: str) -> list[Patch]:
        found = self._splits()
        patch = shift(self.service, found, weight, hot_upgrade, self.rule_name)
        return [patch] if patch else []

    def bind(self, revisions: Mapping[str, str]) -> list[Patch]:
        patch = bind(self.rule, revisions) if self.rule else None
        return [patch] if patch else []

    def unbind(self, tracks: Sequence[str]) -> list[Patch]:
        patch = unbind(self.rule, tracks) if self.rule else None
        return [patch] if patch else []

    def restore(self, hot_upgrade: str) -> list[Patch]:
        patch = restore(self.service, hot_upgrade)
        return [patch] if patch else []

    def _splits(self) -> tuple[RouteSplit, ...]:
        """Raises RouteMismatch."""
        return splits(self.service, self.routes)


def revision_of(rule: DestinationRule, subset: str) -> str:
    """Returns the revision that a subset is bound to, or "" if it is unbound or missing."""
    found = next((s for s in rule.spec.subsets or () if s.name == subset), None)
    return (found.labels or {}).get(LABEL_REVISION, "") if found else ""


def bind(rule: DestinationRule, revisions: Mapping[str, str]) -> Patch | None:
    """Binds subsets to revisions, and creates missing ones. Returns None if nothing changes."""
    operations = [
        operation
        for name, revision in revisions.items()
        if revision_of(rule, name) != revision
        for operation in _bind(rule, name, revision)
    ]
    if not operations:
        return None
    if rule.spec.subsets is None:
        operations.insert(0, {"op": "add", "path": "/spec/subsets", "value": []})
    what = ", ".join(f"subset {name} selects revision {r}" for name, r in revisions.items())
    return Patch(DESTINATION_RULES, rule.metadata.name, (same(rule.metadata), *operations), what)


def unbind(rule: DestinationRule, subsets: Sequence[str]) -> Patch | None:
    """Lets the subsets select pods of every revision. It keeps subsets that the operator created,
    because a route may name them. Returns None if nothing changes."""
    operations = [
        operation
        for index, subset in enumerate(rule.spec.subsets or ())
        if subset.name in subsets and LABEL_REVISION in (subset.labels or {})
        for operation in (
            _same_subset(index, subset),
            {"op": "remove", "path": f"/spec/subsets/{index}/labels/{LABEL_KEY}"},
        )
    ]
    if not operations:
        return None
    what = f"subsets {', '.join(subsets)} select pods of every revision"
    return Patch(DESTINATION_RULES, rule.metadata.name, (same(rule.metadata), *operations), what)


def _bind(rule: DestinationRule, name: str, revision: str) -> Iterator[Operation]:
    labels = {LABEL_REVISION: revision}
    for index, subset in enumerate(rule.spec.subsets or ()):
        if subset.name != name:
            continue
        yield _same_subset(index, subset)
        path = f"/spec/subsets/{index}/labels"
        if subset.labels is None:
            yield {"op": "add", "path": path, "value": labels}
        else:
            yield {"op": "add", "path": f"{path}/{LABEL_KEY}", "value": revision}
        return
    yield {"op": "add", "path": "/spec/subsets/-", "value": {"name": name, "labels": labels}}


def _same_subset(index: int, subset: Subset) -> Operation:
    return {"op": "test", "path": f"/spec/subsets/{index}/name", "value": subset.name}
