"""A simulated cluster with a VirtualService and a DestinationRule."""

from dataclasses import dataclass, field
from typing import Any

import msgspec

from hotupgrade_api.resource import LABEL_REVISION
from hotupgrade_api.traffic_routing import (
    DestinationRuleRef,
    Istio,
    TrafficRouting,
    VirtualServiceRef,
)
from hotupgrade_operator.features.routes.istio.route import IstioRoute
from hotupgrade_operator.features.routes.istio.subsets import UNKNOWN_HOST, Host
from hotupgrade_operator.features.routes.istio.types import DestinationRule, Tracks, VirtualService
from hotupgrade_operator.features.routes.original_weights import ANNOTATION
from hotupgrade_operator.objects.kube.json_patch import Patch
from hotupgrade_operator.release.model.features import CANARY, STABLE
from tests.worlds.routed_world import Object, RoutedWorld, upgrading

ROUTING = TrafficRouting(
    istio=Istio(
        virtual_service=VirtualServiceRef(name="web", routes=["primary"]),
        destination_rule=DestinationRuleRef(name="web"),
    )
)


def service_object(
    stable: int | None = 100, canary: int | None = 0, subsets: Tracks = (STABLE, CANARY)
) -> Object:
    def destination(subset: str, weight: int | None) -> Object:
        made: Object = {"destination": {"host": "web", "subset": subset}}
        return made if weight is None else {**made, "weight": weight}

    routes = [destination(subsets[0], stable), destination(subsets[1], canary)]
    other = {"name": "other", "route": [{"destination": {"host": "other"}}]}
    return {
        "metadata": {"name": "web", "resourceVersion": "1"},
        "spec": {"http": [other, {"name": "primary", "timeout": "9s", "route": routes}]},
    }


def rule_object(**subsets: Object) -> Object:
    made = [{"name": name, "labels": labels} for name, labels in subsets.items()]
    return {
        "metadata": {"name": "web", "resourceVersion": "1"},
        "spec": {"host": "web", "subsets": made},
    }


@dataclass
class MeshWorld(RoutedWorld):
    service: Object = field(default_factory=service_object)
    rule: Object = field(default_factory=lambda: rule_object(stable={}, canary={}))
    subsets: Tracks = (STABLE, CANARY)
    host: Host = UNKNOWN_HOST

    def routed(self) -> IstioRoute:
        routing = self.world.seen.spec.traffic_routing
        istio = routing.istio if routing else None
        return IstioRoute(
            msgspec.convert(self.service, VirtualService),
            msgspec.convert(self.rule, DestinationRule),
            "web",
            self.world.seen.name,
            tuple(istio.virtual_service.routes) if istio else (),
            self.host,
            settled_weights=self.settled,
            settled_binding=self.settled,
        )

    def has_annotation(self) -> bool:
        return ANNOTATION in self.service["metadata"].get("annotations", {})

    def object_of(self, patch: Patch) -> Object:
        return self.service if patch.resource.plural == "virtualservices" else self.rule

    def weights(self) -> list[int | None]:
        routes = {route["name"]: route for route in self.service["spec"]["http"]}
        return [d.get("weight") for d in routes["primary"]["route"]]

    def revision(self, track: str) -> str | None:
        name = self.subsets[track == CANARY]
        found = [s for s in self.rule["spec"]["subsets"] if s["name"] == name]
        return found[0]["labels"].get(LABEL_REVISION) if found else None


def mesh_world(*weights: int, pods: int = 4, **more: Any) -> MeshWorld:
    return MeshWorld(upgrading(ROUTING, *weights, pods=pods), **more)
