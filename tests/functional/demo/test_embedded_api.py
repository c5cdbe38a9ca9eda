"""The API server of the demo does what the real one does."""

import asyncio
import json
from typing import Any

import aiohttp
import pytest
from aiohttp import web
from aiohttp.typedefs import Handler

from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.kinds import kind_of
from hotupgrade_demo.object_store import merge
from tests.functional.launcher_process import free_port
from tests.functional.operator.operator_parts import until

KNOWN = "x-kubernetes-group-version-kind"
OBJECT = {"metadata": {"name": "web"}, "spec": {"paused": False}}


async def test_each_edit_of_the_spec_and_nothing_else_is_a_generation() -> None:
    server, port = ApiServer(), free_port()
    await server.start("127.0.0.1", port)
    url = f"http://127.0.0.1:{port}/apis/hotupgrade.io/v1alpha1/namespaces/default/hotupgrades"
    try:
        async with aiohttp.ClientSession() as session:

            async def patch(path: str, body: dict[str, Any]) -> int:
                async with session.patch(f"{url}/{path}", json=body) as answer:
                    return int((await answer.json())["metadata"]["generation"])

            async with session.post(url, json=OBJECT) as made:
                assert (await made.json())["metadata"]["generation"] == 1
            assert await patch("web", {"spec": {"paused": True}}) == 2
            assert await patch("web", {"spec": {"paused": False}}) == 3
            assert await patch("web", {"spec": {"paused": False}}) == 3
            assert await patch("web/status", {"status": {"phase": "Stable"}}) == 3
            assert await patch("web", {"metadata": {"annotations": {"a": "b"}}}) == 3
    finally:
        await server.stop()


async def test_kubectl_finds_what_it_asks_before_it_applies_or_explains() -> None:
    server, port = ApiServer(), free_port()
    await server.start("127.0.0.1", port)
    try:
        async with aiohttp.ClientSession(f"http://127.0.0.1:{port}") as session:
            async with session.get("/openapi/v3") as answer:
                paths = (await answer.json())["paths"]
            found: dict[str, Any] = {}
            for path in paths.values():
                async with session.get(path["serverRelativeURL"]) as answer:
                    found |= (await answer.json())["components"]["schemas"]
        assert "Pod" in {known["kind"] for s in found.values() for known in s[KNOWN]}
        assert found["v1alpha1.HotUpgrade"]["properties"]["spec"]["required"] == ["workloadRef"]
    finally:
        await server.stop()


async def test_a_watch_by_label_tells_that_an_object_lost_it() -> None:
    server, port = ApiServer(), free_port()
    await server.start("127.0.0.1", port)
    path = "/apis/apps/v1/namespaces/default/deployments"
    body = {"metadata": {"name": "web", "labels": {"held": "web"}}, "spec": {}}
    try:
        await server.put(kind_of("deployments"), "default", body)
        async with aiohttp.ClientSession(f"http://127.0.0.1:{port}") as session:
            async with session.get(path, params={"watch": "1", "labelSelector": "held"}) as watch:
                lines = aiter(watch.content)
                assert json.loads(await anext(lines))["type"] == "ADDED"
                free = {"metadata": {"labels": {"held": None}}}
                async with session.patch(f"{path}/web", json=free) as answer:
                    assert answer.status == 200
                assert json.loads(await anext(lines))["type"] == "DELETED"
    finally:
        await server.stop()


@pytest.mark.parametrize(
    "start",
    ["GET /api/v1/pods?watch=1 HTTP/1.1", "POST /api/v1/pods HTTP/1.1\r\nContent-Length: 9"],
)
async def test_client_that_ends_during_its_request_is_not_logged(
    start: str, caplog: pytest.LogCaptureFixture
) -> None:
    handled = asyncio.Event()

    @web.middleware
    async def after_the_end(request: web.Request, handler: Handler) -> web.StreamResponse:
        client.close()
        await until(lambda: request.transport is None)
        try:
            return await handler(request)
        finally:
            handled.set()

    server, port = ApiServer(after_the_end), free_port()
    await server.start("127.0.0.1", port)
    try:
        _, client = await asyncio.open_connection("127.0.0.1", port)
        client.write(f"{start}\r\nHost: api\r\n\r\n".encode())
        await asyncio.wait_for(handled.wait(), 60)
    finally:
        await server.stop()
    assert not caplog.records


def test_a_strategic_merge_patch_keeps_the_other_containers() -> None:
    before = {"containers": [{"name": "proxy"}, {"name": "web", "image": "web:1", "args": ["a"]}]}
    order = [{"name": "proxy"}, {"name": "web"}]
    patch = {
        "$setElementOrder/containers": order,
        "containers": [{"name": "web", "image": "web:2"}],
    }
    after = {"containers": [{"name": "proxy"}, {"name": "web", "image": "web:2", "args": ["a"]}]}
    assert merge(before, patch, by_name=True) == after
