"""kopf with the operator's session: no answer of the API server ends it, or hides a change.

The session relies on behaviour that kopf does not promise. The real kopf runs here, so an update
that changes one of these fails a test:

| kopf                                                    | test                              |
|---------------------------------------------------------|-----------------------------------|
| reads lists by `json()`, watches by `iter_chunked()`    | spec_that_cannot_be_read          |
| takes the kinds from the discovery, once                | crd_that_is_made_later            |
| repeats the discovery after ClientConnectionError       | discovery_is_repeated             |
| lists again after ClientPayloadError                    | crd_that_is_made_later            |
| lists again after an ERROR event with the code 410      | kopf_goes_on                      |
| does not check the status that the session has replaced | kopf_goes_on                      |
| sends `limit` and `continue`                            | pages_get_smaller                 |
| watches on from a BOOKMARK, and calls no handler for it | watch_continues_from_a_bookmark   |
| frees an object's memory at DELETED                     | workload_that_is_no_longer_named  |
"""

import asyncio
import gc
import json
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

import kopf
import msgspec
import pytest
from aiohttp import web
from aiohttp.typedefs import Handler

from hotupgrade_api.resource import LABEL_HELD
from hotupgrade_api.spec import WorkloadRef
from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.clients.api import call
from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.clients.api.list_watch import FIRST_PAUSE_SECONDS
from hotupgrade_operator.objects.kube.resource import HOT_UPGRADES, workloads
from tests.functional.operator.kopf_parts import Queue, watched_by_kopf
from tests.functional.operator.operator_parts import Trouble, embedded_api, until
from tests.functional.operator.operator_process import Operator, operator

KIND = kind_of("hotupgrades")
REF = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
LEVELS = 5_000  # an API server takes 10,000
LARGE = 900_000  # bytes, of the 1.5 MiB that etcd takes


@asynccontextmanager
async def watched(
    trouble: Trouble | None = None,
) -> AsyncIterator[tuple[ApiServer, Queue]]:
    async with embedded_api(trouble) as (server, api):
        await server.put(KIND, "default", {"metadata": {"name": "before"}})
        async with watched_by_kopf(api) as found:
            absent = trouble is not None and bool(trouble.absent)
            await until(lambda: bool(found.queue.added) or absent)
            yield server, found.queue


async def test_wakes_for_each_that_is_there_or_made() -> None:
    async with watched() as (server, woken):
        assert woken.names == ["before"]
        await server.put(KIND, "default", {"metadata": {"name": "since"}})
        await until(lambda: woken.names == ["before", "since"])


async def test_crd_that_is_made_later_is_found() -> None:
    trouble = Trouble(absent={"hotupgrades"})
    async with watched(trouble) as (_, woken):
        await until(lambda: trouble.asked["hotupgrades"] > 0)
        assert woken.names == []
        trouble.absent.clear()
        await until(lambda: woken.names == ["before"])


class Disconnecting(Trouble):
    """Closes the connection of the first requests for the discovery."""

    left = 4

    async def __call__(self, request, handler):
        if request.path == "/apis" and self.left:
            self.left -= 1
            request.transport.abort()
        return await super().__call__(request, handler)


async def test_discovery_is_repeated_until_the_server_responds():
    trouble = Disconnecting()
    async with watched(trouble) as (_, woken):
        assert (trouble.left, woken.names) == (0, ["before"])


class Bookmarking(Trouble):
    """Answers watches of one kind with a BOOKMARK, from the time when `version` is set."""

    def __init__(self, resource):
        super().__init__()
        self.path, self.version, self.since = resource.path(), "", []

    async def __call__(self, request, handler):
        if "watch" not in request.query or request.path != self.path:
            return await super().__call__(request, handler)
        self.since.append(request.query["resourceVersion"])
        await until(lambda: bool(self.version))
        event = {"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": self.version}}}
        return web.Response(text=json.dumps(event) + "\n")


async def test_watch_continues_from_a_bookmark():
    trouble = Bookmarking(HOT_UPGRADES)
    trouble.version = "4711"
    async with watched(trouble) as (_, woken):
        await until(lambda: "4711" in trouble.since)
        assert (woken.names, trouble.asked["hotupgrades"]) == (["before"], 1)


def objects_in_kopf(found):
    """kopf copies the operator's memo for each object that it keeps."""
    gc.collect()
    memos = (each for each in gc.get_objects() if type(each) is kopf.Memo)
    return sum(memo.get("replica") is found for memo in memos) - 1


async def put_deployment(server, name, **labels):
    metadata = {"name": name, "labels": labels}
    await server.put(kind_of("deployments"), "default", {"metadata": metadata, "spec": {}})


async def test_kopf_keeps_only_workloads_that_are_named_or_held():
    async with embedded_api() as (server, api):
        for number in range(50):
            await put_deployment(server, f"listed-{number}")
        async with watched_by_kopf(api, FOLLOW_IMAGES="true") as found:
            await until(lambda: found.session.watching(workloads("Deployment")))
            for number in range(50):
                await put_deployment(server, f"watched-{number}")
            await put_deployment(server, "held", **{LABEL_HELD: "deleted"})
            await until(lambda: found.queue.names == ["deleted"])
            assert objects_in_kopf(found) == 1
            await put_deployment(server, "held")
            await until(lambda: found.queue.names == ["deleted", "deleted"])
            assert found.cluster.held_workloads.names_of("default", "deleted") == []
            await until(lambda: objects_in_kopf(found) == 0)


async def test_workload_that_is_no_longer_named_is_freed():
    trouble, key = Bookmarking(workloads("Deployment")), ("default", "web")
    trouble.absent.add("deployments")  # so it is named before the first list
    async with embedded_api(trouble) as (server, api), watched_by_kopf(api) as found:
        await put_deployment(server, "web")
        await found.cluster.workloads.read(key, msgspec.convert(REF, WorkloadRef))
        trouble.absent.clear()
        await until(lambda: found.queue.names == ["web"])
        assert objects_in_kopf(found) == 1
        found.cluster.workloads.remove_reader(key)
        trouble.version = "4711"
        await until(lambda: objects_in_kopf(found) == 0)
        assert not found.cluster.workloads.named["Deployment"]


class Answering(Trouble):
    """Answers the first watch of HotUpgrades so."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__()
        self.answers = [web.Response(status=status, text=text)]

    async def __call__(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        if "watch" in request.query and request.path == HOT_UPGRADES.path() and self.answers:
            return self.answers.pop()
        return await super().__call__(request, handler)


@pytest.mark.parametrize(
    ("status", "text"),
    [
        (200, "<html>\n"),
        (200, '{"type": "ERROR", "object": {"code": 500}}\n'),
        (200, '{"type": "ADDED", "object": {}}\n'),
        *((status, "no") for status in (400, 401, 404, 410, 503)),
    ],
)
async def test_kopf_goes_on_after_an_unexpected_answer(status: int, text: str) -> None:
    trouble = Answering(status, text)
    async with watched(trouble) as (server, woken):
        await until(lambda: not trouble.answers)
        await server.put(KIND, "default", {"metadata": {"name": "since"}})
        await until(lambda: "since" in woken.names)
        assert woken.names == ["before", "since"]  # a new list wakes none that is unchanged


class Paging(Trouble):
    """Lists HotUpgrades one on each page. A page for more is too large, and the first `continue`
    has expired."""

    expired = False

    async def __call__(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        answer = await super().__call__(request, handler)
        if "watch" in request.query or request.path != HOT_UPGRADES.path():
            return answer
        if request.query["limit"] != "1":
            return web.Response(body=bytes(2 * LARGE))
        if "continue" in request.query and not self.expired:
            self.expired = True
            return web.Response(status=410)
        assert isinstance(answer, web.Response)
        page, first = json.loads(answer.text or ""), int(request.query.get("continue", 0))
        page["metadata"]["continue"] = str(first + 1) if page["items"][first + 1 :] else ""
        return web.json_response({**page, "items": [page["items"][first]]})


async def test_pages_get_smaller_and_a_list_that_has_expired_begins_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(call, "MAX_ANSWER_BYTES", LARGE)
    async with embedded_api(Paging()) as (server, api):
        for name in "abc":
            await server.put(KIND, "default", {"metadata": {"name": name}})
        async with watched_by_kopf(api) as found:
            await until(lambda: found.queue.names == ["a", "b", "c"])


async def test_what_other_operators_with_kopf_have_written_is_left_alone() -> None:
    metadata = {
        "name": "since",
        "finalizers": ["kopf.zalando.org/KopfFinalizerMarker"],
        "annotations": {"kopf.zalando.org/last-handled-configuration": "no JSON"},
    }
    async with watched() as (server, woken):
        await server.put(KIND, "default", {"metadata": metadata})
        await until(lambda: "since" in woken.names)
        assert server.writes["hotupgrades"] == 2


async def test_hot_upgrade_has_ended_only_if_its_watch_says_so_too() -> None:
    """One 404 may come from a proxy, and the pods of a deleted HotUpgrade are rolled back."""
    trouble = Trouble()
    async with embedded_api(trouble) as (server, api), watched_by_kopf(api) as parts:
        await server.put(KIND, "default", {"metadata": {"name": "web"}})
        found = parts.cluster.hot_upgrades
        await until(lambda: bool(parts.queue.added))
        trouble.absent.add("hotupgrades")
        with pytest.raises(ApiError, match="its watch has not reported its end"):
            await found.read(("default", "web"))
        trouble.absent.clear()
        assert await found.read(("default", "web"))
        await server.delete(KIND, "default", "web")
        async with asyncio.timeout(30):
            while True:
                with suppress(ApiError):  # the watch may be behind
                    if await found.read(("default", "web")) is None:
                        break
                await asyncio.sleep(0.02)


class Ending(Trouble):
    """Ends each watch at once, as a server does that shuts down."""

    async def __call__(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        if "watch" in request.query and request.path == HOT_UPGRADES.path():
            self.asked["watch"] += 1
            return web.Response()
        return await super().__call__(request, handler)


async def test_watches_that_end_at_once_are_not_begun_again_without_a_pause() -> None:
    trouble = Ending()
    async with watched(trouble):
        await until(lambda: trouble.asked["watch"] > 1)
        before = trouble.asked["watch"]
        await asyncio.sleep(2 * FIRST_PAUSE_SECONDS)
        assert trouble.asked["watch"] <= before + 3


@pytest.fixture
def deep_json() -> Iterator[None]:
    """For the embedded API server, which is in this process."""
    before = sys.getrecursionlimit()
    sys.setrecursionlimit(10 * LEVELS)
    yield
    sys.setrecursionlimit(before)


def refusal(found: Operator, name: str) -> str:
    """What the status says; empty where there is none yet."""
    made = found.server.get("hotupgrades", "default", name) or {}
    conditions = made.get("status", {}).get("conditions", [])
    return next((c["message"] for c in conditions if c["type"] == "Ready"), "")


@pytest.mark.usefixtures("deep_json")
async def test_spec_that_cannot_be_read_is_refused_and_the_others_go_on(tmp_path: Path) -> None:
    deep: Any = "UP"
    for _ in range(LEVELS):
        deep = [deep]
    health = {"httpGet": {"port": 80}, "expect": {"json": {"status": deep}}}
    async with operator(tmp_path) as (found, process):
        names = ("listed", "watched")
        for name in names:
            spec = {"workloadRef": REF, "health": health}
            metadata = {"name": name, "managedFields": [{"fieldsV1": deep}]}  # as deep as the spec
            await found.server.put(KIND, "default", {"metadata": metadata, "spec": spec})
            await until(lambda name=name: "spec.health.expect.json" in refusal(found, name))
        spec = {"workloadRef": REF, "container": "x" * LARGE}
        await found.server.put(KIND, "default", {"metadata": {"name": "large"}, "spec": spec})
        await until(lambda: "262144 at most" in refusal(found, "large"))
        await found.server.put(
            KIND, "default", {"metadata": {"name": "good"}, "spec": {"workloadRef": REF}}
        )
        await until(lambda: "cannot find Deployment web" in refusal(found, "good"))
        assert process.returncode is None
