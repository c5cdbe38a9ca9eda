"""The fields of VirtualServices and DestinationRules that the operator reads."""

import msgspec

from hotupgrade_operator.objects.kube.json_patch import Metadata
from hotupgrade_operator.objects.kube.resource import Resource
from hotupgrade_operator.release.model.features import CANARY, STABLE

GROUP, VERSION = "networking.istio.io", "v1"
VIRTUAL_SERVICES = Resource(GROUP, VERSION, "virtualservices")
DESTINATION_RULES = Resource(GROUP, VERSION, "destinationrules")


class Port(msgspec.Struct, frozen=True):
    number: int | None = None


class Destination(msgspec.Struct, frozen=True):
    host: str = ""
    subset: str = ""
    port: Port | None = None


class WeightedDestination(msgspec.Struct, frozen=True):
    destination: Destination = Destination()
    weight: int | None = None


class HttpRoute(msgspec.Struct, frozen=True):
    name: str = ""
    route: tuple[WeightedDestination, ...] = ()


class ServiceSpec(msgspec.Struct, frozen=True):
    http: tuple[HttpRoute, ...] = ()
    tcp: tuple[HttpRoute, ...] = ()  # only their destinations are read
    tls: tuple[HttpRoute, ...] = ()


class VirtualService(msgspec.Struct, frozen=True):
    metadata: Metadata = Metadata()
    spec: ServiceSpec = ServiceSpec()


class Subset(msgspec.Struct, frozen=True):
    name: str = ""
    labels: dict[str, str] | None = None


class RuleSpec(msgspec.Struct, frozen=True):
    host: str = ""
    subsets: tuple[Subset, ...] | None = None


class DestinationRule(msgspec.Struct, frozen=True):
    metadata: Metadata = Metadata()
    spec: RuleSpec = RuleSpec()


Tracks = tuple[str, str]  # the names of the stable and the canary subset


class OriginalWeights(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """`weights` has the stable and the canary weight by route name; None if it was not set."""

    destination_rule: str
    weights: dict[str, tuple[int | None, int | None]]
    subsets: Tracks = (STABLE, CANARY)
