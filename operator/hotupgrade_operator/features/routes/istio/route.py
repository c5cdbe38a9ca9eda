"""A VirtualService and the DestinationRule of its subsets, as an ObservedRoute."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from hotupgrade_api.resource import LABEL_REVISION
from hotupgrade_operator.features.routes import original_weights
from hotupgrade_operator.features.routes.istio import patches as istio_patches
from hotupgrade_operator.features.routes.istio.patches import RouteSplit
from hotupgrade_operator.features.routes.istio.types import (
    DESTINATION_RULES,
    DestinationRule,
    OriginalWeights,
    Subset,
    VirtualService,
)
from hotupgrade_operator.features.routes.observed_route import RouteMismatch, not_found
from hotupgrade_operator.objects.kube.json_patch import Operation, Patch, same

LABEL_KEY = LABEL_REVISION.replace("/", "~1")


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
            return istio_patches.conflict(self.service, self._splits(), self.hot_upgrade)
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
        splits = self._splits()
        patch = istio_patches.shift(self.service, splits, weight, hot_upgrade, self.rule_name)
        return [patch] if patch else []

    def bind(self, revisions: Mapping[str, str]) -> list[Patch]:
        patch = bind(self.rule, revisions) if self.rule else None
        return [patch] if patch else []

    def unbind(self, tracks: Sequence[str]) -> list[Patch]:
        patch = unbind(self.rule, tracks) if self.rule else None
        return [patch] if patch else []

    def restore(self, hot_upgrade: str) -> list[Patch]:
        patch = istio_patches.restore(self.service, hot_upgrade)
        return [patch] if patch else []

    def _splits(self) -> tuple[RouteSplit, ...]:
        """Raises RouteMismatch."""
        return istio_patches.splits(self.service, self.routes)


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
