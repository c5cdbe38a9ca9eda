"""The fields of HTTPRoutes and GRPCRoutes that the operator reads."""

from typing import Any

import msgspec

from hotupgrade_operator.objects.kube.json_patch import Metadata
from hotupgrade_operator.objects.kube.resource import Resource

GROUP, VERSION = "gateway.networking.k8s.io", "v1"
ROUTES = {kind: Resource(GROUP, VERSION, f"{kind.lower()}s") for kind in ("HTTPRoute", "GRPCRoute")}
DEFAULT_WEIGHT = 1  # of a backend without a weight


class BackendRef(msgspec.Struct, frozen=True):
    name: str = ""
    group: str = ""
    kind: str = "Service"
    namespace: str = ""  # empty: the route's namespace
    port: int | None = None
    weight: int | None = None

    @property
    def effective_weight(self) -> int:
        return DEFAULT_WEIGHT if self.weight is None else self.weight


class Rule(msgspec.Struct, frozen=True, rename="camel"):
    """`matches` is not decoded. It only tells rules without a name apart."""

    name: str = ""
    matches: Any = None
    backend_refs: tuple[BackendRef, ...] = ()


class RouteSpec(msgspec.Struct, frozen=True):
    rules: tuple[Rule, ...] = ()


class Condition(msgspec.Struct, frozen=True, rename="camel"):
    type: str = ""
    status: str = ""
    reason: str = ""
    message: str = ""
    observed_generation: int = 0


class Parent(msgspec.Struct, frozen=True):
    conditions: tuple[Condition, ...] = ()


class RouteStatus(msgspec.Struct, frozen=True):
    parents: tuple[Parent, ...] = ()


class HttpRoute(msgspec.Struct, frozen=True):
    """An HTTPRoute, or a GRPCRoute, which has the same fields."""

    metadata: Metadata = Metadata()
    spec: RouteSpec = RouteSpec()
    status: RouteStatus = RouteStatus()
    kind: str = "HTTPRoute"

    @property
    def is_observed(self) -> bool:
        """Returns whether the controllers of all its gateways have seen the current generation."""
        return all(
            condition.observed_generation >= self.metadata.generation
            for parent in self.status.parents
            for condition in parent.conditions
            if condition.type == "Accepted"
        )


class OriginalWeights(msgspec.Struct, frozen=True, rename="camel"):
    """`weights` has the stable and the canary weight by the rule's key; None if it was not set."""

    stable_service: str
    canary_service: str
    weights: dict[str, tuple[int | None, int | None]]
