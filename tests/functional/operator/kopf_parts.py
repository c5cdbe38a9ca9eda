"""kopf with the operator's handlers, in the test's event loop: no Lease, and no reconciles."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any, Self

import kopf
from kubernetes.aio import client

from hotupgrade_operator import handlers  # noqa: F401  (registers the handlers)
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.features.autoscalers.client import Autoscalers
from hotupgrade_operator.objects.kube.resource import ObjectKey
from hotupgrade_operator.replica.kopf_session import KopfSession
from tests.functional.operator.operator_parts import settings


@dataclass
class Queue:
    """Notes what would be reconciled."""

    added: list[ObjectKey] = field(default_factory=list)
    namespaces: set[str] = field(default_factory=set)

    @property
    def names(self) -> list[str]:
        return [name for _, name in self.added]

    def add(self, namespace: str, name: str) -> None:
        self.added.append((namespace, name))

    add_soon = add

    def add_namespace(self, namespace: str) -> None:
        self.namespaces.add(namespace)


class Watched:
    """In the place of Replica and Leader."""

    def __init__(self, api: client.ApiClient, parts: dict[str, Any], **values: str) -> None:
        self.settings = settings(**values)
        self.session = KopfSession(api)
        self.cluster = Cluster(
            api,
            self.session.watching,
            follows_images=self.settings.follow_images,
        )
        self.autoscalers = Autoscalers(api, enabled=self.settings.autoscaling)
        self.queue = Queue()
        vars(self).update(parts)

    async def lead(self) -> Self:
        return self

    async def stop(self) -> None:
        """Nothing runs."""


@asynccontextmanager
async def watched_by_kopf(
    api: client.ApiClient, parts: dict[str, Any] | None = None, **values: str
) -> AsyncIterator[Watched]:
    """parts: further ones of a Leader. values: of the settings. Fails if kopf has ended."""
    found, chosen = Watched(api, parts or {}, **values), kopf.OperatorSettings()
    chosen.process.ultimate_exiting_timeout = None
    more: dict[str, Any] = {"identity": "test", "memo": kopf.Memo(replica=found)}
    tasks = await kopf.spawn_tasks(settings=chosen, clusterwide=True, **more)
    try:
        yield found
        assert not [task for task in tasks if task.done()]
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
