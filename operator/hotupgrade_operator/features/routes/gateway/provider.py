"""Finds the HTTPRoutes or GRPCRoutes of a HotUpgrade, with the two Services of each."""

from collections.abc import Iterable

from hotupgrade_api.json_input import decode
from hotupgrade_api.traffic_routing import TrafficRouting
from hotupgrade_operator.clients.api.call import Items, decode_answer
from hotupgrade_operator.features.routes import original_weights
from hotupgrade_operator.features.routes.destinations import Service, pod_labels
from hotupgrade_operator.features.routes.gateway import types
from hotupgrade_operator.features.routes.gateway.route import GatewayRoute, TrackServices
from hotupgrade_operator.features.routes.gateway.services import (
    are_current,
    ready_pods,
    revision_of,
)
from hotupgrade_operator.features.routes.provider import ChangeTimes, FoundRoute, RouteClient
from hotupgrade_operator.objects.kube.resource import PODS, SERVICES
from hotupgrade_operator.release.model.features import CANARY, STABLE
from hotupgrade_operator.release.model.observation import Observation

# How long to wait until every gateway controller has observed a change. The status may still name a
# controller that no longer runs.
OBSERVED_TIMEOUT_SECONDS = 30.0


class GatewayProvider:
    field = "gatewayAPI"

    def __init__(self, client: RouteClient, propagation_seconds: float, kind: str) -> None:
        self._client = client
        self._kind, self.kinds = kind, f"{kind}s"
        self.propagation_seconds = propagation_seconds

    def is_named(self, routing: TrafficRouting | None) -> bool:
        return bool(routing and routing.gateway_api and routing.gateway_api.kind == self._kind)

    async def find(self, seen: Observation, changes: ChangeTimes) -> list[FoundRoute]:
        namespace, routing = seen.namespace, seen.spec.traffic_routing
        gateway = routing.gateway_api if routing and self.is_named(routing) else None
        found = []
        raw = await self._client.list_raw(types.ROUTES[self._kind], namespace)
        for route in (await decode_answer(raw, Items[types.HttpRoute])).items:
            original = original_weights.read(route.metadata, types.OriginalWeights).get(seen.name)
            named = gateway is not None and route.metadata.name == gateway.route.name
            if original is not None:
                tracks = TrackServices(original.stable_service, original.canary_service)
            elif gateway is not None and named:
                tracks = TrackServices(gateway.stable_service, gateway.canary_service)
            else:
                continue
            services = await self._services(namespace, tracks)
            selected = {track: revision_of(service) for track, service in services.items()}
            key = (self._kind, route.metadata.name)
            # The proxies get a change after the controller has seen it.
            unchanged = changes.seconds_unchanged(key, (route.spec, route.is_observed))
            known = route.is_observed or unchanged >= OBSERVED_TIMEOUT_SECONDS
            bound = changes.seconds_unchanged((SERVICES, *key), selected)
            ready = {"", *(pod.revision_label for pod in seen.pods if pod.ready)}
            has_pods = any(pod.ready for pod in seen.pods) and ready.issuperset(selected.values())
            with_pods = changes.seconds_unchanged((PODS, *key), has_pods)
            found_route = GatewayRoute(
                route,
                services,
                tracks,
                hot_upgrade=seen.name,
                pods=pod_labels(seen.workload, (pod.labels for pod in seen.pods)),
                rules=tuple(gateway.route.rules) if gateway and named else (),
                has_pods=has_pods and with_pods >= self.propagation_seconds,
                settled_weights=known and unchanged >= self.propagation_seconds,
                settled_binding=bound >= self.propagation_seconds
                and await self._endpoints_are_current(seen, services.values()),
            )
            found.append(FoundRoute(found_route, named))
        return found

    async def _endpoints_are_current(self, seen: Observation, services: Iterable[Service]) -> bool:
        for service in services:
            raw = await self._client.endpoint_slices(seen.namespace, service.metadata.name)
            if not are_current(ready_pods(raw), seen.pods, revision_of(service)):
                return False
        return True

    async def _services(self, namespace: str, tracks: TrackServices) -> dict[str, Service]:
        """Returns the Services by track, without those that do not exist."""
        found = {}
        for track, name in ((STABLE, tracks.stable), (CANARY, tracks.canary)):
            if raw := await self._client.get_raw(SERVICES, namespace, name):
                found[track] = decode(raw, Service)
        return found
