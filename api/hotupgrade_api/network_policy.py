"""spec.networkPolicy of the HotUpgrade: NetworkPolicies that would block an upgrade."""

from enum import StrEnum
from typing import Annotated, Literal

import msgspec

from hotupgrade_api.scalars import Port
from hotupgrade_api.wire import Wire


class NetworkPolicyMode(StrEnum):
    VERIFY = "Verify"
    MANAGE = "Manage"
    IGNORE = "Ignore"


class EgressPort(Wire, frozen=True, kw_only=True):
    port: Port
    protocol: Literal["TCP", "UDP"] = "TCP"


class EgressRule(Wire, frozen=True, kw_only=True):
    """A source of artifacts: a CIDR, or pods by their labels and the labels of their namespaces.

    podLabels alone selects pods of this namespace, namespaceLabels alone all pods of the selected
    namespaces.
    """

    cidr: Annotated[str, msgspec.Meta(max_length=64)] = ""
    """Addresses, such as 10.0.0.0/8."""
    namespace_labels: dict[str, str] = {}
    """Labels of the pods' namespaces."""
    pod_labels: dict[str, str] = {}
    """Labels of the pods."""
    ports: Annotated[list[EgressPort], msgspec.Meta(min_length=1, max_length=16)]
    """The ports that are opened."""


class NetworkPolicy(Wire, frozen=True, kw_only=True):
    mode: NetworkPolicyMode = NetworkPolicyMode.VERIFY
    """Verify: reports before an upgrade which connections are blocked, and by which policy. Manage:
    also creates the policies that are needed; egress is open only while pods fetch. Ignore:
    neither."""
    egress: Annotated[list[EgressRule], msgspec.Meta(max_length=16)] = []
    """Further places that artifacts come from. DNS is always included, and so is the artifact's
    host if it is a Service or an IP address. Open while pods fetch."""
