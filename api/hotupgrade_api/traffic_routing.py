"""spec.trafficRouting of the HotUpgrade: a route whose weights are changed, step by step."""

import msgspec

from hotupgrade_api.scalars import Name, NonEmpty
from hotupgrade_api.wire import Wire


class VirtualServiceRef(Wire, frozen=True, kw_only=True):
    name: Name
    """In the HotUpgrade's namespace."""
    routes: list[NonEmpty] = []
    """Names of HTTP routes. Default: the only HTTP route."""


class DestinationRuleRef(Wire, frozen=True, kw_only=True):
    name: Name
    """A DestinationRule for the same host. Both subsets of the route must select the workload's
    pods, and no others. The operator adds missing ones that are named stable or canary."""


class Istio(Wire, frozen=True, kw_only=True):
    virtual_service: VirtualServiceRef
    """The VirtualService whose weights are changed."""
    destination_rule: DestinationRuleRef
    """The DestinationRule with the subsets that the weights refer to."""


class HttpRouteRef(Wire, frozen=True, kw_only=True):
    name: Name
    """In the HotUpgrade's namespace."""
    rules: list[NonEmpty] = []
    """Names of rules. Default: every rule that has both Services as backends."""


class GatewayAPI(Wire, frozen=True, kw_only=True):
    """Two Services that only the route uses. They select the workload's pods and have the label
    hotupgrade.io/name. During an upgrade the operator narrows their selectors."""

    http_route: HttpRouteRef | None = None
    """The HTTPRoute whose weights are changed."""
    grpc_route: HttpRouteRef | None = None
    """A GRPCRoute in its place."""
    stable_service: Name
    """The Service for pods with the stable revision."""
    canary_service: Name
    """The Service for pods with the new revision."""

    @property
    def kind(self) -> str:
        return "GRPCRoute" if self.grpc_route else "HTTPRoute"

    @property
    def route(self) -> HttpRouteRef:
        """The CRD requires one of the two."""
        return self.grpc_route or self.http_route or HttpRouteRef(name="")


class TrafficRouting(Wire, frozen=True, kw_only=True):
    """Exactly one of its fields is set."""

    istio: Istio | None = None
    """A VirtualService."""
    gateway_api: GatewayAPI | None = msgspec.field(default=None, name="gatewayAPI")
    """A route of the Gateway API."""
