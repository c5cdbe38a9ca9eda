"""Watches the objects that are held for a HotUpgrade: they have the label LABEL_HELD."""

import asyncio
from collections.abc import Mapping

from hotupgrade_api.resource import LABEL_HELD
from hotupgrade_operator.clients.api_error import ApiError
from hotupgrade_operator.clients.object_changes import ObjectChanges
from hotupgrade_operator.clients.object_client import ObjectClient
from hotupgrade_operator.clients.object_list import ObjectList
from hotupgrade_operator.kube.object_key import ObjectKey, Subscriber
from hotupgrade_operator.kube.object_name import LabelledMetadata, ObjectName

ABSENT_SECONDS = 60.0  # many clusters never get the CRD of an optional kind


class HeldObject(ObjectName, frozen=True):
    metadata: LabelledMetadata

    @property
    def hot_upgrade(self) -> ObjectKey:
        return self.metadata.namespace, self.metadata.labels.get(LABEL_HELD, "")


class HeldObjects:
    """clients: by kind. enabled: whether the operator may watch them."""

    def __init__(self, clients: Mapping[str, ObjectClient], *, enabled: bool) -> None:
        self.enabled = enabled
        self._changes = {
            kind: ObjectChanges(
                ObjectList(objects, LABEL_HELD),
                HeldObject,
                f"{kind}s",
                absent_seconds=ABSENT_SECONDS,
            )
            for kind, objects in clients.items()
        }

    def subscribe(self, changed: Subscriber) -> None:
        """Called with the namespace and name of the HotUpgrade of each change."""
        for changes in self._changes.values():
            changes.subscribe(lambda held: changed(*held.hot_upgrade))

    async def run(self) -> None:
        """Until cancelled."""
        if not self.enabled:
            await asyncio.Event().wait()
        async with asyncio.TaskGroup() as group:
            for changes in self._changes.values():
                group.create_task(changes.run())

    async def list_hot_upgrades(self) -> set[ObjectKey]:
        """The HotUpgrades that something is held for. Raises ApiError."""
        for changes in self._changes.values() if self.enabled else ():
            try:
                await changes.list()
            except ApiError as error:
                if not error.not_found:  # else its CRD is not installed
                    raise
        return {each.hot_upgrade for changes in self._changes.values() for each in changes.known()}

    def names_of(self, namespace: str, hot_upgrade: str) -> list[tuple[str, str]]:
        """Kind and name of each that is held for the HotUpgrade."""
        return [
            (kind, each.metadata.name)
            for kind, changes in self._changes.items()
            for each in changes.known()
            if each.hot_upgrade == (namespace, hot_upgrade)
        ]
