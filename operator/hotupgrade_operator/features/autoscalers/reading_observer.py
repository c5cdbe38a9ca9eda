"""Observes which autoscalers of a workload are misled by the added containers."""

import asyncio
import logging
from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import dataclass

from kubernetes.aio import client

from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.clients.api.list_watch import ListWatch, described
from hotupgrade_operator.clients.api.object_client import ObjectClient, ObjectList
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.features.autoscalers.misreadings import (
    Misreading,
    PodSize,
    misreadings,
    pod_size,
)
from hotupgrade_operator.features.autoscalers.resource_autoscaler import (
    KINDS,
    ResourceAutoscaler,
    StoredAutoscaler,
)
from hotupgrade_operator.objects.kube.resource import ALL_NAMESPACES, Object, ObjectKey
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.runtime.tasks import run_until_one_ends

log = logging.getLogger("hotupgrade.operator")
FIRST_LIST_SECONDS = 3.0  # reconciles wait no longer for it

Changed = Callable[[str], None]  # gets the namespace


class _OfKind:
    """A `Store` for the watches of one kind."""

    def __init__(self, namespaces: Collection[str], changed: Changed) -> None:
        self._changed = changed
        self.unlisted = set(namespaces)
        self.listed = asyncio.Event()
        self.found: dict[str, dict[str, ResourceAutoscaler]] = {}  # by namespace, then by name

    def update(self, item: StoredAutoscaler, /, *, listed: bool = False) -> None:
        self._put(item.key, item.read())

    def delete(self, item: StoredAutoscaler, /) -> None:
        self._put(item.key, None)

    def finish_list(self, found: set[ObjectKey], namespace: str, /) -> None:
        known = {(at, name) for at, each in self.found.items() for name in each}
        for key in known - found:
            if namespace in ("", key[0]):
                self._put(key, None)
        self.unlisted.discard(namespace)
        if not self.unlisted:
            self.listed.set()

    def _put(self, key: ObjectKey, autoscaler: ResourceAutoscaler | None) -> None:
        namespace, name = key
        siblings = self.found.pop(namespace, {})
        before = siblings.pop(name, None)
        if autoscaler is not None:
            siblings[name] = autoscaler
        if siblings:
            self.found[namespace] = siblings
        if before != autoscaler:
            self._changed(namespace)


class ResourceAutoscalers:
    """The autoscalers that measure CPU or memory, kept up to date by watches.

    kopf's watch has only metadata, by which a new spec looks like the new status that an
    autoscaler gets every 15 seconds.
    """

    def __init__(self, api: client.ApiClient, namespaces: Collection[str] = ALL_NAMESPACES) -> None:
        self._api = api
        self._namespaces = namespaces
        self._subscribers: list[Changed] = []
        self._kinds = {kind: _OfKind(namespaces, self._notify) for kind in KINDS}
        self._has_waited = False

    def subscribe(self, changed: Changed) -> None:
        self._subscribers.append(changed)

    async def of_namespace(self, namespace: str) -> list[ResourceAutoscaler]:
        """Makes no request. The first calls wait for the lists, or a new operator would remove its
        predecessor's findings for a moment."""
        if not self._has_waited:
            with suppress(TimeoutError):
                async with asyncio.timeout(FIRST_LIST_SECONDS):
                    for each in self._kinds.values():
                        await each.listed.wait()
            self._has_waited = True
        kinds = self._kinds.values()
        return [found for each in kinds for found in each.found.get(namespace, {}).values()]

    async def run(self) -> None:
        """Watches until it is cancelled."""
        await run_until_one_ends(*(self._watch(k, at) for k in KINDS for at in self._namespaces))

    async def _watch(self, kind: type[StoredAutoscaler], namespace: str) -> None:
        objects = ObjectList(ObjectClient(self._api, kind.resource), "", namespace, whole=True)
        what = described(kind.resource, namespace)
        await ListWatch(objects, kind, what, is_optional=True).run(self._kinds[kind])

    def _notify(self, namespace: str) -> None:
        for changed in self._subscribers:
            changed(namespace)


@dataclass(frozen=True)
class _Measured:
    occasion: tuple[object, ...]
    size: PodSize


class ReadingObserver:
    def __init__(
        self,
        cluster: Cluster,
        pods: PodCache,
        autoscalers: ResourceAutoscalers,
        without_injection: Callable[[Object], Object],
    ) -> None:
        """`without_injection` is the webhook's function, which a feature may not import."""
        self._without_injection = without_injection
        self._cluster = cluster
        self._pods = pods
        self._autoscalers = autoscalers
        self._measured: dict[ObjectKey, _Measured] = {}

    async def observe(self, seen: Observation) -> tuple[Misreading, ...]:
        """Makes no request for a workload without such an autoscaler. Raises no error of the API
        server: an upgrade does not depend on the result."""
        ref, found = seen.spec.workload_ref, await self._autoscalers.of_namespace(seen.namespace)
        is_plain = bool(seen.pods) and not any(pod.injected for pod in seen.pods)
        if is_plain or not any(each.target.is_workload(ref) for each in found):
            self.forget(seen.key)
            return ()
        try:
            await self._measure(seen)
        except ApiError as error:
            log.warning("%s/%s: cannot read the requests of a pod: %s", *seen.key, error)
        measured = self._measured.get(seen.key)  # it stays while the workload has no pods
        return misreadings(found, seen.spec, measured.size) if measured else ()

    def forget(self, key: ObjectKey) -> None:
        self._measured.pop(key, None)

    async def _measure(self, seen: Observation) -> None:
        """The newest pod is like those that an autoscaler adds. Only a pod shows what LimitRanges
        and other webhooks have done."""
        injected = (pod for pod in seen.pods if pod.injected)
        newest = max(injected, key=lambda pod: (pod.created, pod.name), default=None)
        pod = self._pods.find(seen.namespace, newest.name) if newest else None
        if newest is None or pod is None or _is_resized_for_upgrade(newest):
            return
        occasion = (newest.uid, pod.spec.resources, [c.resources for c in pod.spec.containers])
        if (known := self._measured.get(seen.key)) and known.occasion == occasion:
            return
        if whole := await self._cluster.read_whole_pod(pod):
            plain = self._without_injection(whole)["spec"]
            app = newest.record.container or plain["containers"][0]["name"]  # it may be lost
            size = pod_size(plain, whole["spec"], app, has_keeper=newest.record.stop_first)
            self._measured[seen.key] = _Measured(occasion, size)


def _is_resized_for_upgrade(pod: PodObservation) -> bool:
    twin = pod.twin
    return bool(pod.enlargement or (twin and twin.twin.millicores > twin.idle_millicores))
