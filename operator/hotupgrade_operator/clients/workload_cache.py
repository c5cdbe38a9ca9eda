"""The workloads that reconciles have read, kept up to date by a watch of each kind."""

import asyncio
from dataclasses import dataclass, field
from functools import partial

from kubernetes.aio import client

from hotupgrade_api.resource import WorkloadRef
from hotupgrade_operator.clients.api_error import api_errors
from hotupgrade_operator.clients.object_changes import ObjectChanges
from hotupgrade_operator.clients.object_client import ObjectClient
from hotupgrade_operator.clients.object_list import ObjectList
from hotupgrade_operator.clients.watched_answers import Answer, WatchedAnswers
from hotupgrade_operator.kube.object_key import ObjectKey, Subscriber
from hotupgrade_operator.kube.object_name import ObjectName
from hotupgrade_operator.kube.resource import workloads
from hotupgrade_operator.kube.rollout_hold import HOLD_FIELDS
from hotupgrade_operator.kube.workload import Workload
from hotupgrade_operator.kube.workload_reader import read_workload


@dataclass(frozen=True)
class _Kind:
    changes: ObjectChanges[ObjectName]
    answers: WatchedAnswers[Workload]
    readers: dict[ObjectKey, set[ObjectKey]] = field(default_factory=dict)  # HotUpgrades


class WorkloadCache:
    """ReplicaSets are not watched, because a cluster has many, and few are upgraded."""

    def __init__(self, api: client.ApiClient) -> None:
        kinds = (*HOLD_FIELDS, "ReplicaSet")
        self._clients = {kind: ObjectClient(api, workloads(kind)) for kind in kinds}
        self._kinds = {kind: self._watched(kind) for kind in HOLD_FIELDS}
        self._subscribers: list[Subscriber] = []

    @property
    def watching(self) -> bool:
        return all(kind.changes.watching for kind in self._kinds.values())

    def subscribe(self, changed: Subscriber) -> None:
        """Called with the namespace and name of a HotUpgrade whose workload has changed."""
        self._subscribers.append(changed)

    async def run(self) -> None:
        """Until cancelled."""
        async with asyncio.TaskGroup() as group:
            for kind in self._kinds.values():
                group.create_task(kind.changes.run())

    async def read(
        self, hot_upgrade: ObjectKey, ref: WorkloadRef, pods: frozenset[str] = frozenset()
    ) -> Workload:
        """pods: see WatchedAnswers. Raises ApiError."""
        namespace = hot_upgrade[0]
        if ref.api_version != "apps/v1":
            # A custom workload: only the label tells which pods are its own.
            why = (
                f"the operator does not know the pod template of a {ref.kind} of {ref.api_version}"
            )
            return Workload(unrollable=why)
        kind = self._kinds.get(ref.kind)
        if kind is None:
            return (await self._request(namespace, ref)).value
        key = (namespace, ref.name)
        kind.readers.setdefault(key, set()).add(hot_upgrade)
        return await kind.answers.get(key, pods, lambda: self._request(namespace, ref))

    def forget(self, namespace: str, ref: WorkloadRef) -> None:
        """Call it after a write."""
        if kind := self._kinds.get(ref.kind):
            kind.answers.forget((namespace, ref.name))

    async def _request(self, namespace: str, ref: WorkloadRef) -> Answer[Workload]:
        objects = self._clients.get(ref.kind)
        raw = await objects.get(namespace, ref.name) if objects else None
        if raw is None:
            return Answer(Workload(found=False), 0)
        with api_errors():
            return Answer(read_workload(raw, ref.kind), len(raw))

    def _watched(self, kind: str) -> _Kind:
        changes = ObjectChanges(ObjectList(self._clients[kind]), ObjectName, f"{kind}s")
        found = _Kind(changes, WatchedAnswers(lambda: changes.watching))
        changes.subscribe(partial(self._changed, found))
        return found

    def _changed(self, kind: _Kind, workload: ObjectName) -> None:
        kind.answers.forget(workload.key)
        for hot_upgrade in kind.readers.pop(workload.key, ()):  # its next reconcile reads it again
            for changed in self._subscribers:
                changed(*hot_upgrade)
