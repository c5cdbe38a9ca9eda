"""Reads HotUpgrades, pods and Events from the API server, and writes what commands change."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any, Generic, TypeVar

import msgspec
from kubernetes.aio import client

from hotupgrade_api.json_input import decode_shared
from hotupgrade_api.request import Request
from hotupgrade_api.resource import ANNOTATION_REQUEST, KIND, LABEL_NAME, WorkloadRef
from hotupgrade_kubectl.client import api_request
from hotupgrade_kubectl.client.api_request import CannotReach, NotFound, Refused
from hotupgrade_kubectl.objects.agent_metrics import Processes, read
from hotupgrade_kubectl.objects.hot_upgrade import HotUpgrade, StoredHotUpgrade
from hotupgrade_kubectl.objects.pod import Pod
from hotupgrade_kubectl.objects.snapshot import Event, Snapshot
from hotupgrade_operator.for_plugin.objects import (
    CLAIMS,
    EVENTS,
    HOT_UPGRADES,
    NODES,
    PODS,
    Claim,
    NodeObject,
    Resource,
    Workload,
    read_workload,
    workloads,
)

T = TypeVar("T")

PAGE = 500
MOST_AT_ONCE = 10
NOT_INSTALLED = "install the chart of hotupgrade first"
MOST_PAGE_BYTES = 1 << 18
_last_workload = lru_cache(maxsize=1)(read_workload)  # most polls of `status --wait` get the same


class _ListMetadata(msgspec.Struct):
    continue_: str = msgspec.field(default="", name="continue")


class _Page(msgspec.Struct, Generic[T]):
    items: list[T]
    metadata: _ListMetadata = msgspec.field(default_factory=_ListMetadata)


class _Name(msgspec.Struct):
    name: str


class _Named(msgspec.Struct):
    metadata: _Name


class _Written(msgspec.Struct):
    spec: dict[str, Any] = {}


class Cluster:
    """One namespace, unless a method says otherwise."""

    def __init__(self, api: client.ApiClient, namespace: str) -> None:
        self._api = api
        self._namespace = namespace

    @property
    def api(self) -> client.ApiClient:
        return self._api

    @property
    def namespace(self) -> str:
        return self._namespace

    async def hot_upgrade(self, name: str) -> HotUpgrade:
        """Raises NotFound and CannotReach, as the others do."""
        return (await self._read_hot_upgrade(name, StoredHotUpgrade)).read()

    async def hot_upgrade_spec(self, name: str) -> dict[str, Any]:
        """As it is stored."""
        return (await self._read_hot_upgrade(name, _Written)).spec

    async def create_hot_upgrade(self, whole: Mapping[str, Any]) -> None:
        what = f"create a HotUpgrade in namespace {self._namespace}"
        try:
            await api_request.create(self._api, what, HOT_UPGRADES.path(self._namespace), whole)
        except NotFound as error:
            raise NotFound(f"{error}; {NOT_INSTALLED}") from error

    async def patch_hot_upgrade(self, name: str, patch: Mapping[str, Any]) -> None:
        what = f"patch HotUpgrade {name} in namespace {self._namespace}"
        await api_request.merge(self._api, what, HOT_UPGRADES.path(self._namespace, name), patch)

    async def delete_hot_upgrade(self, name: str) -> None:
        what = f"delete HotUpgrade {name} in namespace {self._namespace}"
        await api_request.delete(self._api, what, HOT_UPGRADES.path(self._namespace, name))

    async def hot_upgrades(self, everywhere: bool) -> list[HotUpgrade]:
        what = f"list HotUpgrades in {self._where(everywhere)}"
        path = HOT_UPGRADES.path("" if everywhere else self._namespace)
        try:
            raw = await api_request.get(self._api, what, path)
        except NotFound as error:
            raise NotFound(f"{error}; {NOT_INSTALLED}") from error
        return [each.read() for each in _decoded(what, raw, _Page[StoredHotUpgrade]).items]

    async def names(self, resource: Resource) -> list[str]:
        what = f"list {resource.plural}"
        raw = await api_request.get(self._api, what, resource.path(self._namespace))
        return sorted(each.metadata.name for each in _decoded(what, raw, _Page[_Named]).items)

    async def snapshot(self, name: str) -> Snapshot:
        hot_upgrade, pods, events = await asyncio.gather(
            self.hot_upgrade(name), self.pods(name), self.events(name)
        )
        ref = hot_upgrade.spec.workload_ref
        return Snapshot(hot_upgrade, tuple(pod for pod in pods if pod.is_of(ref)), tuple(events))

    async def processes(self, pods: Sequence[Pod]) -> dict[str, Processes]:
        """The metrics of each pod's agent, by pod, through the API server's proxy."""
        limit = asyncio.Semaphore(MOST_AT_ONCE)

        async def one(pod: Pod) -> Processes:
            if not pod.metrics_port:
                return Processes(unknown="no agent")
            try:
                async with limit:
                    what = f"read the metrics of the agent in {pod.name}"
                    target = f"{pod.name}:{pod.metrics_port}"
                    path = PODS.path(self._namespace, target, "proxy", "metrics")
                    raw = await api_request.get(self._api, what, path)
            except (CannotReach, NotFound) as error:
                return Processes(unknown=str(error))
            return read(raw[:MOST_PAGE_BYTES].decode(errors="replace"))

        found = await asyncio.gather(*(one(pod) for pod in pods))
        return {pod.name: each for pod, each in zip(pods, found, strict=True)}

    async def request(self, name: str, request: Request) -> None:
        """Patches one annotation, so the user needs only the permission to patch HotUpgrades."""
        body = {"metadata": {"annotations": {ANNOTATION_REQUEST: str(request)}}}
        await self.patch_hot_upgrade(name, body)

    async def workload(self, ref: WorkloadRef) -> bytes:
        """A workload of apps/v1, as the API server returns it."""
        what = f"read {ref.kind} {ref.name} in namespace {self._namespace}"
        resource = workloads(ref.kind)
        return await api_request.get(self._api, what, resource.path(self._namespace, ref.name))

    async def read_workload(self, ref: WorkloadRef) -> Workload:
        try:
            return _last_workload(await self.workload(ref), ref.kind)
        except msgspec.DecodeError as error:
            raise Refused(f"cannot read {ref.kind} {ref.name}: {error}") from error

    async def with_claims(self, workload: Workload, container: str) -> Workload:
        """Adds the access modes of its claims, if the user may read all of them."""
        claims = dict(workload.claims or {})
        for name in workload.writable_claims(container).difference(claims):
            what = f"read PersistentVolumeClaim {name} in namespace {self._namespace}"
            try:
                raw = await api_request.get(self._api, what, CLAIMS.path(self._namespace, name))
            except (NotFound, Refused):
                return workload
            claims[name] = _decoded(what, raw, Claim).spec.access_modes
        return replace(workload, claims=claims)

    async def patch_template(self, ref: WorkloadRef, template: Mapping[str, Any]) -> None:
        """Changes the pod template of a workload of apps/v1. Containers are merged by name."""
        what = f"patch {ref.kind} {ref.name} in namespace {self._namespace}"
        path = workloads(ref.kind).path(self._namespace, ref.name)
        await api_request.merge(
            self._api, what, path, {"spec": {"template": template}}, api_request.STRATEGIC_MERGE
        )

    async def route_object(self, resource: Resource, name: str) -> bytes:
        """A route, or an object that it refers to, as the API server returns it."""
        what = f"read {resource.plural} {name} in namespace {self._namespace}"
        return await api_request.get(self._api, what, resource.path(self._namespace, name))

    async def pods(self, name: str) -> list[Pod]:
        """The pods with the HotUpgrade's label."""
        what = f"list the pods in namespace {self._namespace}"
        selector = {"labelSelector": f"{LABEL_NAME}={name}"}
        return await self._pages(what, PODS.path(self._namespace), selector, _Page[Pod])

    async def objects(self, resource: Resource, everywhere: bool) -> list[dict[str, Any]]:
        """As they are stored."""
        what = f"list {resource.plural} in {self._where(everywhere)}"
        path = resource.path("" if everywhere else self._namespace)
        return await self._pages(what, path, {}, _Page[dict[str, Any]])

    async def nodes(self) -> list[NodeObject]:
        """Empty if the user may not list them."""
        try:
            return await self._pages("list the nodes", NODES.path(""), {}, _Page[NodeObject])
        except (NotFound, Refused):
            return []

    async def log(self, pod: str, query: Mapping[str, str]) -> bytes:
        what = f"read the log of {pod} in namespace {self._namespace}"
        return await api_request.get(self._api, what, PODS.path(self._namespace, pod, "log"), query)

    async def events(self, name: str) -> list[Event]:
        """The oldest first."""
        what = f"list the events in namespace {self._namespace}"
        selector = f"involvedObject.kind={KIND},involvedObject.name={name}"
        query = {"fieldSelector": selector}
        raw = await api_request.get(self._api, what, EVENTS.path(self._namespace), query)
        events = _decoded(what, raw, _Page[Event]).items
        return sorted(events, key=lambda event: event.last_timestamp or "")

    def _where(self, everywhere: bool) -> str:
        return "all namespaces" if everywhere else f"namespace {self._namespace}"

    async def _pages(
        self, what: str, path: str, selector: Mapping[str, str], kind: type[_Page[T]]
    ) -> list[T]:
        query = {**selector, "limit": str(PAGE)}
        found: list[T] = []
        while True:
            page = _decoded(what, await api_request.get(self._api, what, path, query), kind)
            found += page.items
            if not page.metadata.continue_:
                return found
            query["continue"] = page.metadata.continue_

    async def _read_hot_upgrade(self, name: str, kind: type[T]) -> T:
        what = f"read HotUpgrade {name} in namespace {self._namespace}"
        raw = await api_request.get(self._api, what, HOT_UPGRADES.path(self._namespace, name))
        return _decoded(what, raw, kind)


def _decoded(what: str, raw: bytes, kind: type[T]) -> T:
    try:
        return decode_shared(raw, kind)
    except msgspec.DecodeError as error:
        raise CannotReach(f"cannot {what}: cannot read the answer: {error}") from error
