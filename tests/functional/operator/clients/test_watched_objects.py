"""Reconciles read HotUpgrades and workloads again only after a change."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
from aiohttp import web
from aiohttp.typedefs import Handler

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.spec import WorkloadRef
from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.objects.kube.resource import HOT_UPGRADES, workloads
from tests.functional.operator.kopf_parts import Queue, watched_by_kopf
from tests.functional.operator.operator_parts import Trouble, embedded_api, until

HOT_UPGRADE = ("default", "web")
REF = WorkloadRef(api_version="apps/v1", kind="Deployment", name="web")


async def put(server: ApiServer, plural: str, **spec: Any) -> None:
    await server.put(kind_of(plural), "default", {"metadata": {"name": "web"}, "spec": spec})


@asynccontextmanager
async def watched(trouble: Trouble) -> AsyncIterator[tuple[ApiServer, Cluster, Queue]]:
    """And the HotUpgrades whose reconcile a change causes."""
    kinds = (HOT_UPGRADES, workloads("Deployment"), workloads("StatefulSet"))
    async with embedded_api(trouble) as (server, api):
        await put(server, "hotupgrades", container="web")
        await put(server, "deployments", replicas=1)
        async with watched_by_kopf(api) as found:
            await until(lambda: all(map(found.session.watching, kinds)) and bool(found.queue.added))
            await asyncio.sleep(0.1)  # the handlers run after the lists
            found.queue.added.clear()
            yield server, found.cluster, found.queue


async def test_hot_upgrade_is_read_once_until_it_changes() -> None:
    trouble = Trouble()
    async with watched(trouble) as (server, cluster, woken):
        trouble.asked.clear()
        for _ in range(3):
            assert await cluster.hot_upgrades.read(HOT_UPGRADE)
        assert trouble.asked["hotupgrades"] == 1
        await put(server, "hotupgrades", container="other")
        await until(lambda: bool(woken.added))
        found = await cluster.hot_upgrades.read(HOT_UPGRADE)
        assert found is not None
        assert b"other" in bytes(found.spec)


class Expiring(Trouble):
    """Watches expire without an event, as after an outage of the API server."""

    def __init__(self) -> None:
        super().__init__()
        self.expired = asyncio.Event()

    async def __call__(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        if "watch" in request.query:
            await self.expired.wait()
            return web.Response(status=410)
        return await super().__call__(request, handler)


async def test_hot_upgrade_that_was_deleted_during_an_outage_is_not_kept() -> None:
    trouble = Expiring()
    async with watched(trouble) as (server, cluster, woken):
        assert await cluster.hot_upgrades.read(HOT_UPGRADE)
        await server.delete(kind_of("hotupgrades"), *HOT_UPGRADE)
        trouble.expired.set()
        await until(lambda: bool(woken.added))
        assert await cluster.hot_upgrades.read(HOT_UPGRADE) is None


async def test_workload_that_was_deleted_during_an_outage_is_not_kept():
    """kopf has never got it, because it has not changed since a HotUpgrade named it."""
    trouble = Expiring()
    async with watched(trouble) as (server, cluster, woken):
        assert (await cluster.workloads.read(HOT_UPGRADE, REF)).found
        await server.delete(kind_of("deployments"), *HOT_UPGRADE)
        trouble.expired.set()
        await until(lambda: bool(woken.added))
        assert not (await cluster.workloads.read(HOT_UPGRADE, REF)).found


async def test_hot_upgrade_that_was_made_anew_during_an_outage_still_exists() -> None:
    """The end of the first one is reported after the second one."""
    trouble = Expiring()
    async with watched(trouble) as (server, cluster, woken):
        await server.delete(kind_of("hotupgrades"), *HOT_UPGRADE)
        await put(server, "hotupgrades", container="other")
        trouble.expired.set()
        await until(lambda: woken.names == ["web", "web"])
        trouble.absent.add("hotupgrades")
        with pytest.raises(ApiError, match="its watch has not reported its end"):
            await cluster.hot_upgrades.read(HOT_UPGRADE)


async def test_own_status_needs_no_further_read() -> None:
    trouble = Trouble()
    async with watched(trouble) as (_, cluster, woken):
        found = await cluster.hot_upgrades.read(HOT_UPGRADE)
        assert found is not None
        version = found.metadata.resource_version
        status = HotUpgradeStatus(stable_version="1.0.0")
        await cluster.hot_upgrades.write_status(HOT_UPGRADE, version, status)
        await until(lambda: bool(woken.added))
        trouble.asked.clear()
        found = await cluster.hot_upgrades.read(HOT_UPGRADE)
        assert found is not None
        assert found.read_status() == status
        assert trouble.asked["hotupgrades"] == 0
        with pytest.raises(ApiError) as caught:
            await cluster.hot_upgrades.write_status(HOT_UPGRADE, version, status)
        assert caught.value.conflict
        assert await cluster.hot_upgrades.read(HOT_UPGRADE)
        assert trouble.asked["hotupgrades"] == 2  # the write, and a read: the watch may be behind


class LateAnswers(Trouble):
    """The watch reports a patch before its answer arrives."""

    def __init__(self) -> None:
        super().__init__()
        self.may_answer = asyncio.Event()

    async def __call__(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        answer = await super().__call__(request, handler)
        if request.method == "PATCH":
            await self.may_answer.wait()
        return answer


@pytest.mark.parametrize("edited", [False, True])
async def test_changes_that_are_reported_during_a_write(edited: bool) -> None:
    trouble = LateAnswers()
    async with watched(trouble) as (server, cluster, woken):
        found = await cluster.hot_upgrades.read(HOT_UPGRADE)
        assert found is not None
        version, status = found.metadata.resource_version, HotUpgradeStatus(stable_version="1.0.0")
        write = asyncio.create_task(cluster.hot_upgrades.write_status(HOT_UPGRADE, version, status))
        await until(lambda: len(woken.added) == 1)
        if edited:
            await put(server, "hotupgrades", container="other")
            await until(lambda: len(woken.added) == 2)
        trouble.may_answer.set()
        await write
        trouble.asked.clear()
        found = await cluster.hot_upgrades.read(HOT_UPGRADE)
        assert found is not None
        assert (b"other" in bytes(found.spec)) == edited
        assert trouble.asked["hotupgrades"] == int(edited)


async def test_workload_is_read_once_until_it_changes() -> None:
    trouble = Trouble()
    async with watched(trouble) as (server, cluster, woken):
        trouble.asked.clear()
        for _ in range(3):
            assert (await cluster.workloads.read(HOT_UPGRADE, REF)).replicas == 1
        assert trouble.asked["deployments"] == 1
        await put(server, "deployments", replicas=2)
        await until(lambda: woken.names == ["web"])
        assert (await cluster.workloads.read(HOT_UPGRADE, REF)).replicas == 2


async def test_workload_that_is_created_later_causes_a_reconcile() -> None:
    async with watched(Trouble()) as (server, cluster, woken):
        other = WorkloadRef(api_version="apps/v1", kind="StatefulSet", name="web")
        assert not (await cluster.workloads.read(HOT_UPGRADE, other)).found
        await put(server, "statefulsets", replicas=1)
        await until(lambda: woken.names == ["web"])
        assert (await cluster.workloads.read(HOT_UPGRADE, other)).found
