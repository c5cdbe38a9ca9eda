"""Finds the kinds of network and authorization policy that a cluster's add-ons serve.

No list of them is complete, so a kind counts if its name says that it is one.
"""

import re
from dataclasses import dataclass

import msgspec

from hotupgrade_operator.objects.kube.resource import ObjectName, Resource

# These match PLURAL.GROUP.
_POLICY = re.compile(
    r"(network|security|securitygroup|access|authorization|egressgateway|redirect)policies\."
    r"|policies\.security\.|(authentications\.security|trafficpermissions|intentions)\."
    r"|^servers\.policy\.|groups\.crd\.antrea\.io$"  # the policies of Linkerd and Antrea name these
)
# Staged policies are not enforced, those of gateways name routes, and NetworkPolicy has a reader.
_HARMLESS = re.compile(r"^staged|\.gateway\.|^networkpolicies\.networking\.k8s\.io$")


@dataclass(frozen=True)
class PolicyKind:
    resource: Resource
    is_namespaced: bool


class _Served(msgspec.Struct, frozen=True):
    resource: str
    scope: str = ""
    verbs: tuple[str, ...] | None = None


class _Version(msgspec.Struct, frozen=True):
    version: str
    resources: tuple[_Served, ...] = ()


class _Group(ObjectName, frozen=True):
    versions: tuple[_Version, ...] = ()  # the preferred one is first


class Discovery(msgspec.Struct, frozen=True):
    """An APIGroupDiscoveryList (KEP-3352)."""

    items: tuple[_Group, ...] = ()

    def policy_kinds(self) -> dict[str, PolicyKind]:
        """The keys are PLURAL.GROUP."""
        found = {
            name: PolicyKind(
                Resource(group.metadata.name, version.version, each.resource),
                each.scope == "Namespaced",
            )
            for group in self.items
            for version in reversed(group.versions)
            for each in version.resources
            if _POLICY.search(name := f"{each.resource}.{group.metadata.name}")
            and "list" in (each.verbs or ())
            and not _HARMLESS.search(name)
        }
        # Calico's own API server shows what its CRDs store, and needs rights for each tier.
        shown = {name.replace(".crd.", ".") for name in found if ".crd.projectcalico." in name}
        return {name: kind for name, kind in found.items() if name not in shown}
