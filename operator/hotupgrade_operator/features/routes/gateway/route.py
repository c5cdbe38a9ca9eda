"""An HTTPRoute and the two Services of its tracks, as an ObservedRoute."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from hotupgrade_operator.features.routes import original_weights
from hotupgrade_operator.features.routes.gateway import patches as gateway_patches
from hotupgrade_operator.features.routes.gateway import services
from hotupgrade_operator.features.routes.gateway.patches import RuleSplit, TrackServices
from hotupgrade_operator.features.routes.gateway.types import HttpRoute, OriginalWeights, Service
from hotupgrade_operator.features.routes.observed_route import RouteMismatch, not_found
from hotupgrade_operator.objects.kube.json_patch import Patch
from hotupgrade_operator.release.model.features import CANARY, STABLE


@dataclass(frozen=True)
class GatewayRoute:
    """`services` has the existing Services by track. `rules` names the rules to use; if it is
    empty, every rule with both tracks is used. `pods` has the labels of the workload's pods, if
    they are known."""

    route: HttpRoute
    services: Mapping[str, Service]
    tracks: TrackServices
    hot_upgrade: str
    pods: Mapping[str, str] | None = None
    rules: tuple[str, ...] = ()
    settled_weights: bool = True
    settled_binding: bool = True

    @property
    def problem(self) -> str:
        for track, name in ((STABLE, self.tracks.stable), (CANARY, self.tracks.canary)):
            if track not in self.services:
                return not_found(f"Service {name}")
            if why := services.problem(self.services[track], self.hot_upgrade, self.pods):
                return why
        try:
            self._splits()
        except RouteMismatch as error:
            return str(error)
        return ""

    @property
    def canary_weights(self) -> tuple[int, ...]:
        return () if self.problem else tuple(split.canary_percent for split in self._splits())

    def is_shifted_for(self, hot_upgrade: str) -> bool:
        return hot_upgrade in original_weights.read(self.route.metadata, OriginalWeights)

    def revision_of(self, track: str) -> str:
        service = self.services.get(track)
        return services.revision_of(service) if service else ""

    def shift(self, weight: int, hot_upgrade: str) -> list[Patch]:
        splits = self._splits()
        patch = gateway_patches.shift(self.route, splits, weight, hot_upgrade, self.tracks)
        return [patch] if patch else []

    def bind(self, revisions: Mapping[str, str]) -> list[Patch]:
        patches = (services.bind(self.services[t], r) for t, r in revisions.items())
        return [patch for patch in patches if patch]

    def unbind(self, tracks: Sequence[str]) -> list[Patch]:
        found = (self.services[track] for track in tracks if track in self.services)
        return [patch for patch in map(services.unbind, found) if patch]

    def restore(self, hot_upgrade: str) -> list[Patch]:
        patch = gateway_patches.restore(self.route, hot_upgrade)
        return [patch] if patch else []

    def _splits(self) -> tuple[RuleSplit, ...]:
        """Raises RouteMismatch."""
        return gateway_patches.splits(self.route, self.tracks, self.rules)
