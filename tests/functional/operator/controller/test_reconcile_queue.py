"""How many reconciles are under way at a time, and how often one is tried again that fails."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime

from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.clients.agents.answer import TokenReviews
from hotupgrade_operator.clients.agents.client import Agents
from hotupgrade_operator.clients.certs.rotation import CertificateRotation
from hotupgrade_operator.clients.certs.store import CertificateStore
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.controller.act.executor import Executor
from hotupgrade_operator.controller.idle import CONFIRM_SECONDS, IDLE_RECONCILES, POLL_SECONDS
from hotupgrade_operator.controller.observe.observer import Observer
from hotupgrade_operator.controller.queue import (
    MAX_CONCURRENT,
    MAX_CONCURRENT_IN_NAMESPACE,
    ReconcileQueue,
)
from hotupgrade_operator.controller.reconciler import Reconciler
from hotupgrade_operator.controller.short_lived_pods import ShortLivedPods
from tests.functional.operator.operator_parts import (
    Trouble,
    embedded_api,
    new_features,
    new_reporter,
    settings,
    until,
)

REF = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
FIRST_READS = 2  # of the workload: by the reconcile that writes the status, and for its dry run


@asynccontextmanager
async def started(trouble: Trouble) -> AsyncIterator[tuple[ReconcileQueue, ApiServer]]:
    chosen = settings()
    async with embedded_api(trouble) as (server, api):
        cluster, pods = Cluster(api), PodCache(api)
        rotation = CertificateRotation(CertificateStore(api), chosen, lambda: datetime.now(UTC))
        await rotation.refresh()
        agents = Agents(TokenReviews(api))
        features = new_features(api, agents, pods)
        observer = Observer(cluster, agents, pods, rotation, features)
        short_lived = ShortLivedPods(cluster, pods, chosen)
        executor = Executor(cluster, agents, pods, rotation, features, short_lived)
        reporter = new_reporter(api)
        reconciler = Reconciler(cluster, reporter, observer, executor, features)
        queue = ReconcileQueue(reconciler, pods)
        watch = asyncio.create_task(pods.run())
        try:
            yield queue, server
        finally:
            watch.cancel()
            await asyncio.gather(watch, return_exceptions=True)
            await queue.stop()
            await features.queries.close()
            await reporter.close()
            agents.close()


async def put(server: ApiServer, name: str, namespace: str = "default") -> None:
    body = {"metadata": {"name": name}, "spec": {"workloadRef": REF}}
    await server.put(kind_of("hotupgrades"), namespace, body)


async def test_reconciles_wait_for_each_other_before_they_begin() -> None:
    trouble = Trouble(silent={"deployments"})
    async with started(trouble) as (queue, server):
        for number in range(2 * MAX_CONCURRENT):
            await put(server, "web", f"shop-{number}")
            queue.add(f"shop-{number}", "web")
        await until(lambda: trouble.asked["deployments"] == MAX_CONCURRENT)
        assert trouble.asked["hotupgrades"] == MAX_CONCURRENT


async def test_namespace_whose_reconciles_are_slow_holds_up_no_other() -> None:
    trouble = Trouble(silent={"deployments"})
    async with started(trouble) as (queue, server):
        for number in range(2 * MAX_CONCURRENT):
            await put(server, f"web-{number}")
            queue.add("default", f"web-{number}")
        await until(lambda: trouble.asked["deployments"] == MAX_CONCURRENT_IN_NAMESPACE)
        trouble.silent.clear()
        await put(server, "web", "shop")
        queue.add("shop", "web")
        await until(lambda: "status" in (server.get("hotupgrades", "shop", "web") or {}))
        assert trouble.asked["deployments"] == MAX_CONCURRENT_IN_NAMESPACE + 1


async def test_reconcile_that_was_refused_waits_as_long_as_it_is_told_whoever_wakes_it() -> None:
    trouble = Trouble(throttled={"hotupgrades": 60})
    async with started(trouble) as (queue, server):
        await put(server, "web")
        queue.add("default", "web")
        await until(lambda: trouble.asked["hotupgrades"] == 1)
        for number in range(20):
            queue.add("default", "web")
            queue.add("default", f"other-{number}")
        await until(lambda: trouble.asked["hotupgrades"] >= 21)
        assert trouble.asked["hotupgrades"] == 21


async def put_deployment(server: ApiServer, replicas: int) -> None:
    template = {"spec": {"containers": [{"name": "web", "image": "web:1", "command": ["web"]}]}}
    deployment = {"metadata": {"name": "web"}, "spec": {"replicas": replicas, "template": template}}
    await server.put(kind_of("deployments"), "default", deployment)


async def test_hot_upgrade_whose_label_no_pod_has_waits_for_a_watch() -> None:
    trouble = Trouble()
    async with started(trouble) as (queue, server):
        await put_deployment(server, replicas=1)
        await put(server, "web")
        queue.add("default", "web")
        await until(lambda: trouble.asked["deployments"] == FIRST_READS + 1)
        await asyncio.sleep(POLL_SECONDS / 2)
        assert trouble.asked["deployments"] == FIRST_READS + 1


async def test_hot_upgrade_at_rest_asks_the_api_server_nothing_until_it_is_woken() -> None:
    trouble = Trouble()
    async with started(trouble) as (queue, server):
        await put_deployment(server, replicas=0)
        await put(server, "web")
        queue.add("default", "web")
        await until(lambda: trouble.asked["deployments"] == FIRST_READS + IDLE_RECONCILES)
        await asyncio.sleep(POLL_SECONDS + CONFIRM_SECONDS)
        assert trouble.asked["deployments"] == FIRST_READS + IDLE_RECONCILES
        queue.add("default", "web")
        await until(lambda: trouble.asked["deployments"] > FIRST_READS + IDLE_RECONCILES)


async def test_only_a_failed_upgrade_ends_the_rest_after_a_reconcile() -> None:
    reconciled: list[str] = []

    class Recorder:
        async def reconcile(self, namespace: str, name: str, *, changed: bool) -> float:
            reconciled.append(name)
            return 3600.0

    async with embedded_api(Trouble()) as (_, api):
        pods = PodCache(api)
        pods.synced.set()
        queue = ReconcileQueue(Recorder(), pods, rest_after=lambda _: 3600.0)
        for name in ("changed", "failed"):
            queue.add("default", name)
        await until(lambda: len(reconciled) == 2)
        queue.add("default", "changed")
        queue.add_urgent("default", "failed")
        await until(lambda: len(reconciled) > 2)
        await queue.stop()
    assert reconciled == ["changed", "failed", "failed"]
