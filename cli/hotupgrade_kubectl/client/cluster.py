"""Reads HotUpgrades, pods and Events from the API server, and writes what commands change."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Any

import msgspec
from kubernetes.aio import client

from hotupgrade_api.json_input import decode
from hotupgrade_api.request import Request
from hotupgrade_api.resource import ANNOTATION_REQUEST, KIND, LABEL_NAME
from hotupgrade_api.spec import WorkloadRef
from hotupgrade_kubectl.client import api_request
from hotupgrade_kubectl.client.api_request import CannotReach, Forbidden, NotFound, Page, Refused
from hotupgrade_kubectl.objects.agent_metrics import Processes, read
from hotupgrade_kubectl.objects.hot_upgrade import HotUpgrade, StoredHotUpgrade
from hotupgrade_kubectl.objects.pod import Pod
from hotupgrade_kubectl.objects.snapshot import Event, Snapshot
from hotupgrade_kubectl.objects.staleness import CountedWorkload, has_counts
from hotupgrade_operator.for_plugin import objects
from hotupgrade_operator.for_plugin.objects import NodeObject, Resource, Workload, resources

LabelledObject = resources.LabelledObject

REVIEWS = Resource("authorization.k8s.io", "v1", "selfsubjectaccessreviews")
MAX_CONCURRENT = 10
NOT_INSTALLED = "install the chart of hotupgrade first"
MAX_METRICS_BYTES = 1 << 18
# Most polls of `status --wait` get the same answer.
_last_workload = lru_cache(maxsize=1)(objects.read_workload)


class _RawSpec(msgspec.Struct):
    spec: dict[str, Any] = {}


class _Place(msgspec.Struct):
    namespace: str = ""
    labels: dict[str, str] = {}


class _LabelledPod(msgspec.Struct):
    metadata: _Place


class _ReviewStatus(msgspec.Struct):
    allowed: bool = False


class _Review(msgspec.Struct):
    status: _ReviewStatus


@dataclass(frozen=True)
class Cluster:
    """Accesses the objects of one namespace, unless a method says otherwise."""

    api: client.ApiClient
    namespace: str

    async def hot_upgrade(self, name: str) -> HotUpgrade:
        """Raises NotFound and CannotReach, as the other methods do."""
        return (await self._read_hot_upgrade(name, StoredHotUpgrade)).read()

    async def compare_with_workload(self, found: HotUpgrade) -> HotUpgrade:
        """Returns the HotUpgrade, marked as stale if its workload contradicts its status."""
        ref = found.spec.workload_ref
        if not has_counts(ref):
            return found
        what = f"read {ref.kind} {ref.name} in namespace {self.namespace}"
        path = resources.workloads(ref.kind).path(self.namespace, ref.name)
        try:
            workload = await api_request.read(self.api, what, path, CountedWorkload)
        except NotFound:
            return found.compared_with(None)
        return found.compared_with(workload.counts)

    async def counted_workloads(self, kind: str, everywhere: bool) -> list[CountedWorkload]:
        what = f"list {kind}s in {self._where(everywhere)}"
        path = resources.workloads(kind).path("" if everywhere else self.namespace)
        return await self._all(what, path, {}, Page[CountedWorkload])

    async def hot_upgrade_spec(self, name: str) -> dict[str, Any]:
        """Returns the spec as the API server stores it, without defaults."""
        return (await self._read_hot_upgrade(name, _RawSpec)).spec

    async def create_hot_upgrade(self, whole: Mapping[str, Any]) -> None:
        what = f"create a HotUpgrade in namespace {self.namespace}"
        path = resources.HOT_UPGRADES.path(self.namespace)
        try:
            await api_request.create(self.api, what, path, whole)
        except NotFound as error:
            raise NotFound(f"{error}; {NOT_INSTALLED}") from error

    async def patch_hot_upgrade(self, name: str, patch: Mapping[str, Any]) -> None:
        what = f"patch HotUpgrade {name} in namespace {self.namespace}"
        path = resources.HOT_UPGRADES.path(self.namespace, name)
        await api_request.merge(self.api, what, path, patch)

    async def delete_hot_upgrade(self, name: str) -> None:
        what = f"delete HotUpgrade {name} in namespace {self.namespace}"
        await api_request.delete(self.api, what, resources.HOT_UPGRADES.path(self.namespace, name))

    async def hot_upgrades(self, everywhere: bool) -> list[HotUpgrade]:
        what = f"list HotUpgrades in {self._where(everywhere)}"
        path = resources.HOT_UPGRADES.path("" if everywhere else self.namespace)
        try:
            found = await api_request.read(self.api, what, path, Page[StoredHotUpgrade])
        except NotFound as error:
            raise NotFound(f"{error}; {NOT_INSTALLED}") from error
        return [each.read() for each in found.items]

    async def names(self, resource: Resource) -> list[str]:
        what, path = f"list {resource.plural}", resource.path(self.namespace)
        found = await api_request.read(self.api, what, path, Page[objects.ObjectName])
        return sorted(each.metadata.name for each in found.items)

    async def snapshot(self, name: str) -> Snapshot:
        hot_upgrade, pods, events = await asyncio.gather(
            self.hot_upgrade(name), self.pods(name), self.events(name)
        )
        ref = hot_upgrade.spec.workload_ref
        return Snapshot(hot_upgrade, tuple(pod for pod in pods if pod.is_of(ref)), tuple(events))

    async def processes(self, pods: Sequence[Pod]) -> dict[str, Processes]:
        """The metrics of each pod's agent, by pod, through the API server's proxy."""
        limit = asyncio.Semaphore(MAX_CONCURRENT)

        async def one(pod: Pod) -> Processes:
            if not pod.metrics_port:
                return Processes(unknown="no agent")
            try:
                async with limit:
                    what = f"read the metrics of the agent in {pod.name}"
                    target = f"{pod.name}:{pod.metrics_port}"
                    path = resources.PODS.path(self.namespace, target, "proxy", "metrics")
                    raw = await api_request.get(self.api, what, path)
            except (CannotReach, NotFound) as error:
                return Processes(unknown=str(error))
            return read(raw[:MAX_METRICS_BYTES].decode(errors="replace"))

        found = await asyncio.gather(*(one(pod) for pod in pods))
        return {pod.name: each for pod, each in zip(pods, found, strict=True)}

    async def request(self, name: str, request: Request) -> None:
        """Patches one annotation, so the user needs only the permission to patch HotUpgrades."""
        body = {"metadata": {"annotations": {ANNOTATION_REQUEST: str(request)}}}
        await self.patch_hot_upgrade(name, body)

    async def workload(self, ref: WorkloadRef) -> bytes:
        """A workload of apps/v1, as the API server returns it."""
        what = f"read {ref.kind} {ref.name} in namespace {self.namespace}"
        resource = resources.workloads(ref.kind)
        return await api_request.get(self.api, what, resource.path(self.namespace, ref.name))

    async def read_workload(self, ref: WorkloadRef) -> Workload:
        try:
            return _last_workload(await self.workload(ref), ref.kind)
        except msgspec.DecodeError as error:
            raise Refused(f"cannot read {ref.kind} {ref.name}: {error}") from error

    async def with_claims(self, workload: Workload, container: str) -> Workload:
        """Adds the access modes of the workload's PersistentVolumeClaims, if the user may read all
        of them."""
        claims = dict(workload.claims or {})
        for name in workload.writable_claims(container).difference(claims):
            what = f"read PersistentVolumeClaim {name} in namespace {self.namespace}"
            path = resources.CLAIMS.path(self.namespace, name)
            try:
                claim = await api_request.read(self.api, what, path, objects.Claim)
            except NotFound, Refused:
                return workload
            claims[name] = claim.spec.access_modes
        return replace(workload, claims=claims)

    async def patch_template(
        self, ref: WorkloadRef, template: Mapping[str, Any], resource_version: str = ""
    ) -> None:
        """Changes the pod template of a workload of apps/v1. Containers are merged by name. Raises
        Conflict if a resource_version is given, and the workload has another one."""
        what = f"patch {ref.kind} {ref.name} in namespace {self.namespace}"
        path = resources.workloads(ref.kind).path(self.namespace, ref.name)
        guard = {"metadata": {"resourceVersion": resource_version}} if resource_version else {}
        patch = {**guard, "spec": {"template": template}}
        await api_request.merge(self.api, what, path, patch, api_request.STRATEGIC_MERGE)

    async def route_object(self, resource: Resource, name: str) -> bytes:
        """A route, or an object that it refers to, as the API server returns it."""
        what = f"read {resource.plural} {name} in namespace {self.namespace}"
        return await api_request.get(self.api, what, resource.path(self.namespace, name))

    async def list_selected[T](self, resource: Resource, labels: str, kind: type[T]) -> list[T]:
        """Lists the objects that match the label selector `labels`, or all objects if it is
        empty."""
        what = f"list the {resource.plural} in namespace {self.namespace}"
        query = {"labelSelector": labels} if labels else {}
        page = Page[kind]  # type: ignore[valid-type]  # the caller chooses it
        return await self._all(what, resource.path(self.namespace), query, page)

    async def pods(self, name: str) -> list[Pod]:
        """The pods with the HotUpgrade's label."""
        what = f"list the pods in namespace {self.namespace}"
        selector = {"labelSelector": f"{LABEL_NAME}={name}"}
        return await self._all(what, resources.PODS.path(self.namespace), selector, Page[Pod])

    async def labelled_pods(self, everywhere: bool) -> dict[tuple[str, str], list[Pod]]:
        """The pods with the label of any HotUpgrade, by its namespace and name."""
        what = f"list the pods in {self._where(everywhere)}"
        path = resources.PODS.path("" if everywhere else self.namespace)
        found: dict[tuple[str, str], list[Pod]] = {}
        for raw in await self._all(what, path, {"labelSelector": LABEL_NAME}, Page[msgspec.Raw]):
            metadata = decode(raw, _LabelledPod).metadata
            key = metadata.namespace, metadata.labels.get(LABEL_NAME, "")
            found.setdefault(key, []).append(decode(raw, Pod))
        return found

    async def pod_labels(self, name: str) -> dict[str, dict[str, str]]:
        """All labels of the pods with the HotUpgrade's label, by pod."""
        what = f"list the pods in namespace {self.namespace}"
        path, selector = resources.PODS.path(self.namespace), f"{LABEL_NAME}={name}"
        pods = await self._all(what, path, {"labelSelector": selector}, Page[LabelledObject])
        return {pod.metadata.name: pod.metadata.labels for pod in pods}

    async def namespace_labels(self) -> dict[str, str]:
        what = f"read namespace {self.namespace}"
        path = resources.NAMESPACES.path("", self.namespace)
        return (await api_request.read(self.api, what, path, LabelledObject)).metadata.labels

    async def serves(self, resource: Resource) -> bool:
        """Whether the cluster may have the resource's group and version. Any user may ask that."""
        path = resource.path().rpartition("/")[0]
        try:
            await api_request.get(self.api, f"look for {resource.plural}", path)
        except NotFound:
            return False
        except Forbidden:  # a cluster can withhold this right, too
            pass
        return True

    async def objects(self, resource: Resource, everywhere: bool) -> list[dict[str, Any]]:
        """Lists the objects as raw dicts. With `everywhere`, it lists all namespaces."""
        what = f"list {resource.plural} in {self._where(everywhere)}"
        path = resource.path("" if everywhere else self.namespace)
        return await self._all(what, path, {}, Page[dict[str, Any]])

    async def nodes(self) -> list[NodeObject]:
        """Lists the nodes. Returns an empty list if the user may not list them."""
        try:
            return await self._all("list the nodes", objects.NODES.path(""), {}, Page[NodeObject])
        except NotFound, Refused:
            return []

    async def log(self, pod: str, query: Mapping[str, str]) -> bytes:
        what = f"read the log of {pod} in namespace {self.namespace}"
        path = resources.PODS.path(self.namespace, pod, "log")
        return await api_request.get(self.api, what, path, query)

    async def events(self, name: str) -> list[Event]:
        """Lists the Events of a HotUpgrade, the oldest first."""
        what = f"list the events in namespace {self.namespace}"
        selector = f"involvedObject.kind={KIND},involvedObject.name={name}"
        path, query = resources.EVENTS.path(self.namespace), {"fieldSelector": selector}
        events = await api_request.read(self.api, what, path, Page[Event], query)
        return sorted(events.items, key=lambda event: event.last_timestamp or "")

    async def may(self, verb: str, resource: Resource, **target: str) -> bool:
        """Returns whether the user has this permission. `target` may give a name and a subresource.

        https://kubernetes.io/docs/reference/access-authn-authz/authorization/#checking-api-access
        """
        what = f"ask for the right to {verb} {resource.plural}"
        wanted = {"verb": verb, "group": resource.group, "resource": resource.plural}
        review = {
            "apiVersion": f"{REVIEWS.group}/{REVIEWS.version}",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": {**wanted, "namespace": self.namespace, **target}},
        }
        try:
            raw = await api_request.create(self.api, what, REVIEWS.path(), review)
            return decode(raw, _Review).status.allowed
        except Forbidden:  # a cluster can withhold this right, too
            return False
        except msgspec.DecodeError as error:
            raise Refused(f"cannot {what}: cannot read the answer: {error}") from error

    def _where(self, everywhere: bool) -> str:
        return "all namespaces" if everywhere else f"namespace {self.namespace}"

    async def _all[T](
        self, what: str, path: str, selector: Mapping[str, str], kind: type[Page[T]]
    ) -> list[T]:
        pages = api_request.list_pages(self.api, what, path, kind, selector)
        return [item async for page in pages for item in page.items]

    async def _read_hot_upgrade[T](self, name: str, kind: type[T]) -> T:
        what = f"read HotUpgrade {name} in namespace {self.namespace}"
        path = resources.HOT_UPGRADES.path(self.namespace, name)
        return await api_request.read(self.api, what, path, kind)
