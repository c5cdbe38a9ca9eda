"""The HotUpgrades that reconciles have read, kept up to date by a watch."""

from kubernetes.aio import client

from hotupgrade_api.resource import API_VERSION, GROUP, KIND
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.wire import whole
from hotupgrade_operator.clients.api_call import decode_answer
from hotupgrade_operator.clients.api_error import ApiError
from hotupgrade_operator.clients.object_changes import ObjectChanges
from hotupgrade_operator.clients.object_client import ObjectClient
from hotupgrade_operator.clients.object_list import ObjectList
from hotupgrade_operator.clients.watched_answers import Answer, WatchedAnswers
from hotupgrade_operator.kube.hot_upgrade import HotUpgradeObject
from hotupgrade_operator.kube.object_key import ObjectKey, Subscriber
from hotupgrade_operator.kube.object_name import ObjectName
from hotupgrade_operator.kube.resource import HOT_UPGRADES

METADATA_BYTES = 2000  # about as many as most have


class HotUpgradeCache:
    """Unless `run` runs, each read is a request."""

    def __init__(self, api: client.ApiClient) -> None:
        self._objects = ObjectClient(api, HOT_UPGRADES)
        self._changes = ObjectChanges(ObjectList(self._objects), ObjectName, "HotUpgrades")
        self._changes.subscribe(self._changed)
        self._answers = WatchedAnswers[HotUpgradeObject | None](lambda: self._changes.watching)
        self._subscribers: list[tuple[Subscriber, Subscriber]] = []

    @property
    def watching(self) -> bool:
        return self._changes.watching

    def subscribe(self, changed: Subscriber, written: Subscriber | None = None) -> None:
        """Called with the namespace and name of each that is created, changed or deleted. written:
        is called instead if the change is the status that `write_status` has written."""
        self._subscribers.append((changed, written or changed))

    async def run(self) -> None:
        """Until cancelled."""
        await self._changes.run()

    async def list(self) -> list[ObjectKey]:
        """Those of every namespace; none if their CRD is not installed. Raises ApiError."""
        try:
            return await self._changes.list()
        except ApiError as error:
            if error.not_found:
                return []
            raise

    async def read(
        self, key: ObjectKey, pods: frozenset[str] = frozenset()
    ) -> HotUpgradeObject | None:
        """None if it does not exist. pods: see WatchedAnswers. Raises ApiError."""
        found = await self._answers.get(key, pods, lambda: self._request(key))
        if found is None:
            self._answers.forget(key)
            if self._changes.find(key) is not None:  # its pods are cleaned up if it was deleted
                raise ApiError("no HotUpgrade was found, but its watch has not reported its end")
        return found

    async def write_status(self, key: ObjectKey, version: str, status: HotUpgradeStatus) -> None:
        """Replaces the whole status. Raises ApiError: a conflict if the HotUpgrade has another
        version."""
        try:
            written = await self._patch_status(key, version, status)
        except ApiError:
            self._answers.forget(key)  # the watch may be behind
            raise
        reported = self._changes.find(key)
        if reported is None or reported.version <= int(written.metadata.resource_version):
            self._answers.replace(key, _answer(written))

    async def _request(self, key: ObjectKey) -> Answer[HotUpgradeObject | None]:
        raw = await self._objects.get(*key)
        return _answer(await decode_answer(raw, HotUpgradeObject) if raw else None)

    async def _patch_status(
        self, key: ObjectKey, version: str, status: HotUpgradeStatus
    ) -> HotUpgradeObject:
        namespace, name = key
        body = {
            "apiVersion": f"{GROUP}/{API_VERSION}",
            "kind": KIND,
            "metadata": {"name": name, "resourceVersion": version},
            "status": whole(status),
        }
        raw = await self._objects.patch(namespace, name, body, subresource="status")
        return await decode_answer(raw, HotUpgradeObject)

    def _changed(self, item: ObjectName) -> None:
        known, exists = self._answers.find(item.key), self._changes.find(item.key) is not None
        own = known and known.metadata.resource_version == item.metadata.resource_version
        if not (own and exists):  # else it is the answer to our last write
            self._answers.forget(item.key)
        for changed, written in self._subscribers:
            (written if own and exists else changed)(*item.key)


def _answer(item: HotUpgradeObject | None) -> Answer[HotUpgradeObject | None]:
    if item is None:
        return Answer(None, 0)
    return Answer(item, len(bytes(item.spec)) + len(bytes(item.status)) + METADATA_BYTES)
