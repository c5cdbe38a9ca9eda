"""Our own watch of pods: it wakes the HotUpgrades that are concerned, and only for what matters."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import msgspec
import pytest
from aiohttp import web
from aiohttp.typedefs import Handler
from kubernetes.aio import client

from hotupgrade_api.spec import WorkloadRef
from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.clients.api.list_watch import (
    FIRST_PAUSE_SECONDS,
    MAX_PAUSE_SECONDS,
    next_pause,
)
from hotupgrade_operator.clients.api.object_client import ObjectClient, ObjectList
from hotupgrade_operator.clients.api.watch import Event, WatchExpired, WatchTimeout, events
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.objects.kube import resource
from tests.functional.network.raw_server import answer, serving
from tests.functional.operator.operator_parts import Trouble, embedded_api, until

PODS = kind_of("pods")


def pod(name: str, owner: str = "web", **status: Any) -> dict[str, Any]:
    labels = {"hotupgrade.io/name": owner} if owner else {}
    return {"metadata": {"name": name, "labels": labels}, "status": status}


@asynccontextmanager
async def watched() -> AsyncIterator[tuple[ApiServer, PodCache, list[tuple[str, str]]]]:
    woken: list[tuple[str, str]] = []
    async with embedded_api() as (server, api):
        await server.put(PODS, "default", pod("before"))
        await server.put(PODS, "default", pod("stranger", owner=""))
        pods = PodCache(api)
        pods.subscribe(lambda namespace, name: woken.append((namespace, name)))
        task = asyncio.create_task(pods.run())
        await until(pods.synced.is_set)
        try:
            yield server, pods, woken
        finally:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)


def names(pods: PodCache, owner: str = "web") -> list[str]:
    return [found.metadata.name for found in pods.pods_of("default", owner)]


async def test_knows_the_labelled_pods_from_before_and_since() -> None:
    async with watched() as (server, pods, _):
        assert names(pods) == ["before"]
        await server.put(PODS, "default", pod("since"))
        await until(lambda: names(pods) == ["before", "since"])


async def test_wakes_for_what_matters_only() -> None:
    async with watched() as (server, pods, woken):
        woken.clear()
        await server.put(PODS, "default", pod("before", hostIP="10.0.0.1"))
        await server.put(PODS, "default", pod("before", podIP="10.0.0.2"))
        await until(lambda: pods.pods_of("default", "web")[0].status.pod_ip == "10.0.0.2")
        assert woken == [("default", "web")]


async def test_wakes_for_a_revision_label_unless_the_operator_is_writing_it() -> None:
    async def label(revision: str) -> None:
        made = pod("before")
        made["metadata"]["labels"]["hotupgrade.io/revision"] = revision
        await server.put(PODS, "default", made)
        await until(lambda: pods.pods_of("default", "web")[0].revision == revision)

    async with watched() as (server, pods, woken):
        woken.clear()
        uid = pods.pods_of("default", "web")[0].metadata.uid
        with pods.publishing(uid, "r2", ""):
            await label("r2")
            assert woken == []
            await label("other")
            assert len(woken) == 1
        await label("r2")
        assert len(woken) == 2
        with pods.publishing(uid, "r3", ""):
            pods.report_label(uid)
            await label("r3")
            assert len(woken) == 3


async def test_pod_that_changes_hands_wakes_both() -> None:
    async with watched() as (server, pods, woken):
        woken.clear()
        await server.put(PODS, "default", pod("before", owner="other"))
        await until(lambda: names(pods, "other") == ["before"])
        assert names(pods) == []
        assert sorted(woken) == [("default", "other"), ("default", "web")]


async def test_pod_that_ends_or_comes_later_is_checked_again() -> None:
    ref = WorkloadRef(api_version="apps/v1", kind="Deployment", name="web")
    async with watched() as (server, pods, _):

        def of_workload() -> list[str]:
            return [each.metadata.name for each in pods.pods_of_workload("default", "web", ref, ())]

        assert of_workload() == ["before"]
        await server.put(PODS, "default", pod("before", phase="Succeeded"))
        await until(lambda: pods.pods_of("default", "web")[0].status.phase == "Succeeded")
        assert of_workload() == []
        await server.put(PODS, "default", pod("later"))
        await server.put(PODS, "default", pod("later-failed", phase="Failed"))
        await until(lambda: len(names(pods)) == 3)
        assert of_workload() == ["later"]


async def test_answer_to_a_write_is_not_undone_by_an_older_event() -> None:
    async with watched() as (_, pods, _woken):
        (known,) = pods.pods_of("default", "web")
        newer = msgspec.structs.replace(
            known,
            metadata=msgspec.structs.replace(known.metadata, resource_version="1000", uid="u"),
        )
        same = msgspec.structs.replace(
            known, metadata=msgspec.structs.replace(known.metadata, uid="u")
        )
        pods.update(newer)
        pods.update(same)
        assert pods.pods_of("default", "web") == [newer]


async def test_watch_of_a_connection_that_fell_silent_ends() -> None:
    async with embedded_api() as (server, api):
        await server.put(PODS, "default", pod("before"))
        listed = ObjectList(ObjectClient(api, resource.PODS))
        found = []
        with pytest.raises(WatchTimeout):
            async for event in events(listed, "", idle_seconds=1):
                found.append(event.type)
        assert found == ["ADDED"]


async def test_event_of_the_largest_object_is_read() -> None:
    """Each of its characters takes six bytes in JSON."""
    async with embedded_api() as (server, api):
        large = {"name": "web", "env": [{"name": "TEXT", "value": "\x01" * 1_500_000}]}
        await server.put(PODS, "default", {**pod("large"), "spec": {"containers": [large]}})
        await server.put(PODS, "default", pod("next"))
        found = []
        async for event in events(ObjectList(ObjectClient(api, resource.PODS)), ""):
            found.append(event.type)
            if len(found) == 2:
                break
        assert found == ["ADDED", "ADDED"]


def test_bookmark_has_a_version_and_no_pod() -> None:
    raw = b'{"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "7", "creationTimestamp": null}, "spec": {"containers": null}}}'  # noqa: E501
    assert msgspec.json.decode(raw, type=Event).version == "7"


async def test_pod_that_cannot_be_read_is_left_out_and_the_others_are_known() -> None:
    async with watched() as (server, pods, _):
        odd = {**pod("odd"), "spec": {"containers": [{"name": 1}]}}
        await server.put(PODS, "default", odd)
        await server.put(PODS, "default", pod("since"))
        await until(lambda: names(pods) == ["before", "since"])


class Lost(Trouble):
    """Does not find the pods after the first list."""

    async def __call__(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        if "watch" in request.query:
            self.absent.add("pods")
        return await super().__call__(request, handler)


async def test_pods_are_kept_when_a_proxy_does_not_find_them() -> None:
    """A HotUpgrade without pods would let a held rollout go on."""
    trouble = Lost()
    async with embedded_api(trouble) as (server, api):
        await server.put(PODS, "default", pod("before"))
        pods = PodCache(api)
        task = asyncio.create_task(pods.run())
        await until(lambda: trouble.asked["pods"] >= 3)
        assert names(pods) == ["before"]
        trouble.absent.clear()
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


def test_watch_that_failed_begins_again_after_longer_and_longer_pauses() -> None:
    pause = 0.0
    for _ in range(10):
        pause = next_pause(pause, worked_seconds=1, retry_after_seconds=0)
    assert pause == MAX_PAUSE_SECONDS
    assert next_pause(pause, worked_seconds=60, retry_after_seconds=0) == FIRST_PAUSE_SECONDS
    assert next_pause(0, worked_seconds=0, retry_after_seconds=7) == 7
    assert next_pause(0, worked_seconds=0, retry_after_seconds=3600) == MAX_PAUSE_SECONDS


@pytest.mark.parametrize("code", [410, 429, 500])
async def test_only_an_error_event_with_410_means_that_the_watch_has_expired(code: int) -> None:
    status = {"code": code, "message": "why", "details": {"retryAfterSeconds": 5}}
    body = msgspec.json.encode({"type": "ERROR", "object": status}) + b"\n"
    async with serving(lambda _: answer(body)) as server:
        async with client.ApiClient(client.Configuration(host=server.url)) as api:
            with pytest.raises(ApiError, match="why") as caught:
                await anext(events(ObjectList(ObjectClient(api, resource.PODS)), "1"))
    expired = isinstance(caught.value, WatchExpired)
    assert (expired, caught.value.retry_after_seconds) == ((True, 0) if code == 410 else (False, 5))
