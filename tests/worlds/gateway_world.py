"""A simulated cluster with an HTTPRoute and the two Services of its tracks."""

from dataclasses import dataclass, field, replace
from typing import Any

import msgspec

from hotupgrade_api.resource import LABEL_NAME, LABEL_REVISION
from hotupgrade_api.traffic_routing import GatewayAPI, HttpRouteRef, TrafficRouting
from hotupgrade_operator.features.routes.destinations import Service
from hotupgrade_operator.features.routes.gateway.route import GatewayRoute, TrackServices
from hotupgrade_operator.features.routes.gateway.types import HttpRoute
from hotupgrade_operator.features.routes.original_weights import ANNOTATION
from hotupgrade_operator.objects.kube.json_patch import Patch
from hotupgrade_operator.release.model.features import CANARY, STABLE
from tests.worlds.routed_world import Object, RoutedWorld, upgrading

TRACKS = {STABLE: "web-stable", CANARY: "web-canary"}
ROUTING = TrafficRouting(
    gateway_api=GatewayAPI(
        http_route=HttpRouteRef(name="web"),
        stable_service=TRACKS[STABLE],
        canary_service=TRACKS[CANARY],
    )
)


def backend(name: str, weight: int | None) -> Object:
    """As the API server defaults it, but for the weight."""
    made: Object = {"group": "", "kind": "Service", "name": name, "port": 80}
    return made if weight is None else {**made, "weight": weight}


def rule(stable: int | None = 100, canary: int | None = 0, **more: Any) -> Object:
    """Of the two tracks."""
    backends = [backend("web-stable", stable), backend("web-canary", canary)]
    return {"backendRefs": backends, **more}


def matching(path: str) -> Object:
    return {"matches": [{"path": {"type": "PathPrefix", "value": path}}]}


def route_object(*rules: Object) -> Object:
    other = {"backendRefs": [backend("other", 1)], **matching("/other")}
    metadata = {"name": "web", "namespace": "default", "resourceVersion": "1"}
    return {
        "metadata": metadata,
        "spec": {"rules": [other, *(rules or (rule(timeouts={"request": "9s"}),))]},
    }


def service_objects() -> dict[str, Object]:
    """By name."""
    return {
        name: {
            "metadata": {"name": name, "resourceVersion": "1", "labels": {LABEL_NAME: "web"}},
            "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]},
        }
        for name in TRACKS.values()
    }


def gateway_route(route: Object, services: dict[str, Object], *rules: str) -> GatewayRoute:
    """As the operator observes it."""
    return GatewayRoute(
        msgspec.convert(route, HttpRoute),
        {
            track: msgspec.convert(services[name], Service)
            for track, name in TRACKS.items()
            if name in services
        },
        TrackServices(**TRACKS),
        "web",
        rules=rules,
    )


@dataclass
class GatewayWorld(RoutedWorld):
    """shown: the rule whose weights are looked at."""

    route: Object = field(default_factory=route_object)
    services: dict[str, Object] = field(default_factory=service_objects)
    shown: int = 1

    def routed(self) -> GatewayRoute:
        made = gateway_route(self.route, self.services)
        return replace(made, settled_weights=self.settled, settled_binding=self.settled)

    def has_annotation(self) -> bool:
        return ANNOTATION in self.route["metadata"].get("annotations", {})

    def object_of(self, patch: Patch) -> Object:
        is_service = patch.resource.plural == "services"
        return self.services[patch.name] if is_service else self.route

    def weights(self) -> list[int | None]:
        backends = {b["name"]: b for b in self.route["spec"]["rules"][self.shown]["backendRefs"]}
        return [backends[name].get("weight") for name in TRACKS.values()]

    def revision(self, track: str) -> str | None:
        selector: dict[str, str] = self.services[TRACKS[track]]["spec"]["selector"]
        return selector.get(LABEL_REVISION)


def gateway_world(*weights: int, pods: int = 4, **more: Any) -> GatewayWorld:
    return GatewayWorld(upgrading(ROUTING, *weights, pods=pods), **more)
