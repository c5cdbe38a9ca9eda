"""`lint --cluster`: preflight checks of a HotUpgrade by name, or of a manifest before it is
applied. Nothing is written to the cluster."""

from collections.abc import Sequence
from dataclasses import dataclass

import msgspec
from kubernetes.aio import client

from hotupgrade_api.json_input import decode
from hotupgrade_api.resource_status import (
    PreflightFinding,
    PreflightLevel,
)
from hotupgrade_api.spec import HotUpgradeSpec, WrittenSpec
from hotupgrade_kubectl.client.api_request import CannotReach, NotFound
from hotupgrade_kubectl.client.cluster import Cluster
from hotupgrade_kubectl.command_failed import CommandFailed
from hotupgrade_kubectl.lint.document import Document, Index
from hotupgrade_kubectl.lint.pods import workload_of
from hotupgrade_kubectl.objects.hot_upgrade import HotUpgrade
from hotupgrade_kubectl.objects.pod import Pod
from hotupgrade_kubectl.preflight import former_release
from hotupgrade_kubectl.preflight.findings import manifest_findings, spec_findings, why_not_checked
from hotupgrade_operator.for_plugin.manifests import (
    NO_STATUS,
    with_defaults,
)
from hotupgrade_operator.for_plugin.objects import (
    Resource,
    Workload,
    is_custom,
    without_nulls,
)
from hotupgrade_operator.for_plugin.routes import route_findings
from hotupgrade_operator.for_plugin.statuses import Memory, PreflightCheck

STATUS = "Status"  # the name of a check


@dataclass(frozen=True)
class Preflight:
    """name: NAMESPACE/NAME."""

    name: str
    findings: Sequence[PreflightFinding]


async def check_by_name(api: client.ApiClient, namespace: str, name: str) -> Preflight:
    """Raises CommandFailed, also if the operator has not checked the current spec."""
    cluster = Cluster(api, namespace)
    found = await cluster.hot_upgrade(name)
    if why := why_not_checked(found):
        raise CommandFailed(f"cannot check {name}: {why}")
    findings = await _check_applied(cluster, found, await cluster.pods(name))
    return Preflight(f"{namespace}/{name}", findings)


async def check_all(api: client.ApiClient, namespace: str, everywhere: bool) -> list[Preflight]:
    """Leaves out the checks that have passed. Raises CommandFailed."""
    results, cluster = [], Cluster(api, namespace)
    every = await cluster.hot_upgrades(everywhere)
    pods = await cluster.labelled_pods(everywhere)
    for found in every:
        cluster = Cluster(api, found.metadata.namespace)
        findings = await _check_applied(cluster, found, pods.get(found.key, ()))
        left = [each for each in findings if each.level != PreflightLevel.PASSED]
        results.append(Preflight(f"{cluster.namespace}/{found.name}", left))
    return results


async def _check_applied(
    cluster: Cluster, found: HotUpgrade, labelled: Sequence[Pod]
) -> list[PreflightFinding]:
    """Adds what the operator's findings lack. `labelled` are the pods with the HotUpgrade's
    label."""
    findings = spec_findings(found)
    if not (why := why_not_checked(found)):
        findings += found.status.preflight
    elif not findings:
        findings.append(_unchecked(STATUS, why))
    pods = [pod for pod in labelled if pod.is_of(found.spec.workload_ref)]
    if not former_release.applies_to(found, pods):
        return findings
    workload = await _workload_from_cluster(cluster, found.spec)
    workload = await cluster.with_claims(workload, found.spec.container)
    added = former_release.findings(found, workload, pods)
    # Two releases may have other words for the same obstacle in a field.
    reported = {(each.check, each.level, each.field or each.message) for each in findings}
    added = [e for e in added if (e.check, e.level, e.field or e.message) not in reported]
    blocked = {each.check for each in added}
    passed = PreflightLevel.PASSED
    return [*(e for e in findings if not (e.level == passed and e.check in blocked)), *added]


def _unchecked(check: str, why: str) -> PreflightFinding:
    return PreflightFinding(check=check, level=PreflightLevel.WARN.value, message=why)


async def check_manifest(
    api: client.ApiClient, namespace: str, hot_upgrade: Document, index: Index
) -> Preflight | None:
    """Returns None if the spec cannot be decoded, which lint reports. `index` has every object of
    the files."""
    try:
        written = msgspec.convert(hot_upgrade.value.get("spec"), WrittenSpec)
    except msgspec.ValidationError:
        return None
    namespace = hot_upgrade.namespace or namespace
    cluster = Cluster(api, namespace)
    workload = _workload_from_files(hot_upgrade, written, index) or await _workload_from_cluster(
        cluster, written
    )
    workload = await cluster.with_claims(workload, written.container)
    labelled = await cluster.pods(hot_upgrade.name)
    pods = [pod for pod in labelled if pod.is_of(written.workload_ref)]
    try:
        applied = await cluster.hot_upgrade(hot_upgrade.name)
    except NotFound:
        applied = None
    status = applied.status if applied else NO_STATUS
    spec = with_defaults(written, workload, Memory.of(status), whole_images=True)
    findings = manifest_findings(spec, workload, pods, applied)
    if all(finding.check != PreflightCheck.ROUTES for finding in findings):
        objects = _RouteObjects(cluster, index, hot_upgrade.namespace)
        findings += await _check_route(objects, hot_upgrade.name, spec, workload)
    return Preflight(f"{namespace}/{hot_upgrade.name}", findings)


def _workload_from_files(hot_upgrade: Document, spec: WrittenSpec, index: Index) -> Workload | None:
    """The files take precedence over the cluster: they will be applied."""
    ref = spec.workload_ref
    group = ref.api_version.rpartition("/")[0]
    found = index.find(group, ref.kind, hot_upgrade.namespace, ref.name)
    return workload_of(found, spec, index) if found else None


async def _workload_from_cluster(cluster: Cluster, spec: WrittenSpec) -> Workload:
    if is_custom(spec.workload_ref):
        return Workload()  # a custom workload: only its pods are checked
    try:
        return await cluster.read_workload(spec.workload_ref)
    except NotFound:
        return Workload(found=False)


@dataclass(frozen=True)
class _RouteObjects:
    """Takes an object from the files, or else from the cluster. `written_namespace` is that of the
    HotUpgrade's manifest."""

    cluster: Cluster
    files: Index
    written_namespace: str

    @property
    def namespace(self) -> str:
        return self.cluster.namespace

    async def read[T](self, resource: Resource, name: str, kind: type[T]) -> T | None:
        singular = resource.plural.removesuffix("s")
        if each := self.files.find(resource.group, singular, self.written_namespace, name):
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

    async def select[T](self, resource: Resource, labels: str, kind: type[T]) -> Sequence[T]:
        try:
            return await self.cluster.list_selected(resource, labels, kind)
        except NotFound:  # the cluster lacks this kind, and the route is in the files
            return ()


async def _check_route(
    objects: _RouteObjects, name: str, spec: HotUpgradeSpec, workload: Workload
) -> list[PreflightFinding]:
    """Checks by the operator's own rules whether the route's weights could be changed. Returns no
    findings without a route."""
    if spec.traffic_routing is None or not workload.found:
        return []
    try:
        pods = list((await objects.cluster.pod_labels(name)).values())
        return await route_findings(spec, name, workload, pods, objects)
    except CannotReach as error:
        return [_unchecked(PreflightCheck.ROUTES, str(error))]
