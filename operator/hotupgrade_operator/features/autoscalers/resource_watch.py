"""The autoscalers that measure CPU or memory, kept up to date by watches.

kopf's watch has only metadata, by which a new spec looks like the new status that an autoscaler
gets every 15 seconds.
"""

import asyncio
from collections.abc import Callable, Collection
from contextlib import suppress

from kubernetes.aio import client

from hotupgrade_operator.clients.api.list_watch import ListWatch, described
from hotupgrade_operator.clients.api.object_client import ObjectClient, ObjectList
from hotupgrade_operator.features.autoscalers.resource_autoscaler import (
    KINDS,
    ResourceAutoscaler,
    StoredAutoscaler,
)
from hotupgrade_operator.objects.kube.resource import ALL_NAMESPACES, ObjectKey
from hotupgrade_operator.runtime.tasks import run_until_one_ends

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
