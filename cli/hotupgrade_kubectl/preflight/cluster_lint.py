"""`lint --cluster`: preflight checks of a HotUpgrade by name, or of a manifest before it is
applied. Nothing is written to the cluster."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TypeVar

import msgspec
from kubernetes.aio import client

from hotupgrade_api.json_input import decode
from hotupgrade_api.resource import HotUpgradeSpec
from hotupgrade_api.resource_status import PreflightFinding, PreflightLevel
from hotupgrade_kubectl.client.api_request import CannotReach, NotFound
from hotupgrade_kubectl.client.cluster import Cluster
from hotupgrade_kubectl.command_failed import CommandFailed
from hotupgrade_kubectl.lint.document import Document, Index
from hotupgrade_kubectl.lint.pods import workload_of
from hotupgrade_kubectl.preflight.findings import not_checked, of_manifest
from hotupgrade_operator.for_plugin.objects import Resource, Workload, without_nulls
from hotupgrade_operator.for_plugin.routes import route_findings
from hotupgrade_operator.for_plugin.statuses import PreflightCheck

T = TypeVar("T")


class NotChecked(CommandFailed):
    """The operator has not run the preflight checks for the current spec."""


@dataclass(frozen=True)
class Preflight:
    """name: NAMESPACE/NAME."""

    name: str
    findings: Sequence[PreflightFinding]


async def by_name(api: client.ApiClient, namespace: str, name: str) -> Preflight:
    """Raises NotChecked, NotFound and CannotReach."""
    found = await Cluster(api, namespace).hot_upgrade(name)
    if why := not_checked(found):
        raise NotChecked(f"cannot check {name}: {why}")
    return Preflight(f"{namespace}/{name}", found.status.preflight)


async def by_manifest(
    api: client.ApiClient, namespace: str, hot_upgrade: Document, rest: Index
) -> Preflight | None:
    """None if its spec cannot be read: lint reports that. rest: every object of the files."""
    try:
        spec = msgspec.convert(hot_upgrade.value.get("spec"), HotUpgradeSpec)
    except msgspec.ValidationError:
        return None
    namespace = hot_upgrade.namespace or namespace
    cluster = Cluster(api, namespace)
    workload = _of_files(hot_upgrade, spec, rest) or await _of_cluster(cluster, spec)
    workload = await cluster.with_claims(workload, spec.container)
    labelled = await cluster.pods(hot_upgrade.name)
    pods = [pod for pod in labelled if pod.is_of(spec.workload_ref)]
    try:
        applied = await cluster.hot_upgrade(hot_upgrade.name)
    except NotFound:
        applied = None
    findings = of_manifest(spec, workload, pods, applied)
    if workload.found and all(finding.check != PreflightCheck.ROUTES for finding in findings):
        labels = workload.spec.template.metadata.labels or None  # empty for a custom workload
        findings += await Routes(cluster, hot_upgrade, rest, labels).findings(spec)
    return Preflight(f"{namespace}/{hot_upgrade.name}", findings)


def _of_files(hot_upgrade: Document, spec: HotUpgradeSpec, rest: Index) -> Workload | None:
    """The files take precedence over the cluster: they will be applied."""
    ref = spec.workload_ref
    group = ref.api_version.rpartition("/")[0]
    found = rest.find(group, ref.kind, hot_upgrade.namespace, ref.name)
    return workload_of(found, spec, rest) if found else None


async def _of_cluster(cluster: Cluster, spec: HotUpgradeSpec) -> Workload:
    if spec.workload_ref.api_version != "apps/v1":
        return Workload()  # a custom workload: only its pods are checked
    try:
        return await cluster.read_workload(spec.workload_ref)
    except NotFound:
        return Workload(found=False)


@dataclass(frozen=True)
class Routes:
    """Whether the route of one manifest could be steered, by the operator's own rules.

    rest: every object of the files. pods: the labels of the workload's.
    """

    cluster: Cluster
    hot_upgrade: Document
    rest: Index
    pods: Mapping[str, str] | None

    async def findings(self, spec: HotUpgradeSpec) -> list[PreflightFinding]:
        """Empty if the spec has no route."""
        if (routing := spec.traffic_routing) is None:
            return []
        try:
            return await route_findings(routing, self.hot_upgrade.name, self.pods, self._one)
        except CannotReach as error:
            level = PreflightLevel.WARN.value
            return [PreflightFinding(check=PreflightCheck.ROUTES, level=level, message=str(error))]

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
