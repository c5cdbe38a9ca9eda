"""IO: whether the route that a manifest names could be steered, by the operator's own rules. What
is about to be applied counts for more than what is in the cluster."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TypeVar

import msgspec

from hotupgrade_api.json_input import decode
from hotupgrade_api.resource import HotUpgradeSpec
from hotupgrade_api.resource_status import PreflightFinding, PreflightLevel
from hotupgrade_api.traffic_routing import GatewayAPI, Istio
from hotupgrade_kubectl.client.api_request import CannotReach, NotFound
from hotupgrade_kubectl.client.cluster import Cluster
from hotupgrade_kubectl.lint.document import Document
from hotupgrade_kubectl.lint.index import Index
from hotupgrade_kubectl.lint.template import without_nulls
from hotupgrade_operator.features.routes.gateway import types as gateway_types
from hotupgrade_operator.features.routes.gateway.patches import TrackServices
from hotupgrade_operator.features.routes.gateway.route import GatewayRoute
from hotupgrade_operator.features.routes.gateway.types import HttpRoute, Service
from hotupgrade_operator.features.routes.istio import types as istio_types
from hotupgrade_operator.features.routes.istio.route import IstioRoute
from hotupgrade_operator.features.routes.istio.types import DestinationRule, VirtualService
from hotupgrade_operator.features.routes.observed_route import not_found
from hotupgrade_operator.objects.kube.resource import SERVICES, Resource
from hotupgrade_operator.release.model.condition import PreflightCheck
from hotupgrade_operator.release.model.features import CANARY, STABLE
from hotupgrade_operator.release.status.preflight import route_finding

T = TypeVar("T")


@dataclass(frozen=True)
class Routes:
    """Of one manifest. rest: every object of the files. pods: the labels of the workload's."""

    cluster: Cluster
    hot_upgrade: Document
    rest: Index
    pods: Mapping[str, str] | None

    async def findings(self, spec: HotUpgradeSpec) -> list[PreflightFinding]:
        """Empty if the spec has no route."""
        routing = spec.traffic_routing
        try:
            if routing is not None and routing.istio is not None:
                return [route_finding(await self._istio(routing.istio))]
            if routing is not None and routing.gateway_api is not None:
                return [route_finding(await self._gateway(routing.gateway_api))]
        except CannotReach as error:
            level = PreflightLevel.WARN.value
            return [PreflightFinding(check=PreflightCheck.ROUTES, level=level, message=str(error))]
        return []

    async def _istio(self, named: Istio) -> str:
        """The problem; empty if there is none."""
        name, rule = named.virtual_service.name, named.destination_rule.name
        found = await self._one(istio_types.VIRTUAL_SERVICES, name, VirtualService)
        if found is None:
            return not_found(f"VirtualService {name}")
        of_rule = await self._one(istio_types.DESTINATION_RULES, rule, DestinationRule)
        routes, owner = tuple(named.virtual_service.routes), self.hot_upgrade.name
        return IstioRoute(found, of_rule, rule, owner, routes).problem

    async def _gateway(self, named: GatewayAPI) -> str:
        """The problem; empty if there is none."""
        name, tracks = (
            named.route.name,
            TrackServices(named.stable_service, named.canary_service),
        )
        found = await self._one(gateway_types.ROUTES[named.kind], name, HttpRoute)
        if found is None:
            return not_found(f"{named.kind} {name}")
        services = {}
        for track, of_track in ((STABLE, tracks.stable), (CANARY, tracks.canary)):
            service = await self._one(SERVICES, of_track, Service)
            if service is not None:
                services[track] = service
        rules, owner = tuple(named.route.rules), self.hot_upgrade.name
        return GatewayRoute(found, services, tracks, owner, self.pods, rules).problem

    async def _one(self, resource: Resource, name: str, kind: type[T]) -> T | None:
        """The object from the files, or else from the cluster; None if it exists in neither. Raises
        CannotReach."""
        singular, namespace = resource.plural.removesuffix("s"), self.hot_upgrade.namespace
        if each := self.rest.find(resource.group, singular, namespace, name):
            raw = msgspec.json.encode(without_nulls(each.value))
        else:
            try:
                raw = await self.cluster.route_object(resource, name)
            except NotFound:
                return None
        try:
            return decode(raw, kind)
        except msgspec.DecodeError as error:
            raise CannotReach(f"cannot read {resource.plural} {name}: {error}") from error
