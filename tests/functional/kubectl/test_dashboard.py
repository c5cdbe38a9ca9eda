"""The server of `kubectl hotupgrade dashboard`: who may use it, and what it asks of the cluster."""

import asyncio
import time
from contextlib import asynccontextmanager

import aiohttp
import pytest

from hotupgrade_demo.kinds import kind_of
from tests.functional.kubectl.web_page import Guarded, put_pods, put_state, put_workload, served
from tests.worlds.analysed_upgrade import NEW

LIST, WEB = "/api/hotupgrades", "/api/hotupgrades/shop/web"


@pytest.fixture
def front():
    made = Guarded()
    made.agents.set()
    return made


@asynccontextmanager
async def client(plugin, **options):
    """With the headers that the page sends."""
    async with served(plugin, **options) as address:
        origin, _, token = address.partition("/#token=")
        assert origin.startswith("http://127.0.0.1:")
        headers = {"Authorization": f"Bearer {token}", "Origin": origin}
        async with aiohttp.ClientSession(origin, headers=headers) as session:
            yield session


async def get(session, path, check=lambda _: True):
    """The first answer that passes the check."""
    async with asyncio.timeout(60):
        while not check(view := await (await session.get(path)).json()):  # noqa: ASYNC110
            await asyncio.sleep(0.1)
    return view


def patches(front):
    return [request for request in front.requests if request.method == "PATCH"]


async def test_only_the_page_itself_is_answered(plugin, front):
    await put_state(plugin, "waiting")
    async with client(plugin) as session:
        press = (await get(session, WEB))["buttons"][0]["press"]
        origin = session.headers["Origin"]
        for headers, status in (
            ({"Authorization": ""}, 401),
            ({"Authorization": "Bearer other"}, 401),
            ({"Authorization": "Bearer é"}, 401),
            ({"Origin": "http://example.com"}, 403),
            ({"Origin": "http://127.0.0.1:1"}, 403),
            ({"Origin": "null"}, 403),
            ({"Host": "example.com", "Origin": "http://example.com"}, 403),
            (
                {"Host": "localhost.example.com:80", "Origin": "http://localhost.example.com:80"},
                403,
            ),
        ):
            assert (await session.get(WEB, headers=headers)).status == status, headers
            assert (await session.post(WEB, headers=headers, json=press)).status == status, headers
        del session.headers["Origin"]
        assert (await session.post(WEB, json=press)).status == 403
        assert (await session.get(WEB, headers={"Host": "localhost:8000"})).status == 200
        page = await session.get("/", headers={"Authorization": ""})
        assert (page.status, page.content_type) == (200, "text/html")
        assert page.headers["Content-Security-Policy"].startswith("default-src 'none'; ")
        assert (await session.get("/server.py")).status == 404
        session.headers["Origin"] = origin
        for bad in (b"", b"[]", b'{"verb": "delete", "state": ""}'):
            assert (await session.post(WEB, data=bad)).status == 400
        assert (await session.get(f"{WEB}?page=-1")).status == 400
    assert patches(front) == []


async def test_read_only_is_enforced_by_the_server(plugin, front):
    await put_state(plugin, "waiting")
    async with client(plugin) as session:
        press = (await get(session, WEB))["buttons"][0]["press"]
    async with client(plugin, read_only=True) as session:
        assert (await get(session, WEB))["buttons"] == []
        answer = await session.post(WEB, json=press)
        assert (answer.status, "--read-only" in await answer.text()) == (403, True)
    assert patches(front) == []


async def test_late_click_does_not_promote_another_step(plugin, front):
    await put_state(plugin, "waiting")
    async with client(plugin) as session:
        promote = (await get(session, WEB))["buttons"][0]["press"]
        plugin.status["currentStepIndex"] += 1
        answer = await session.post(WEB, json=promote)
        assert (answer.status, "has changed" in await answer.text()) == (409, True)
    assert patches(front) == []


async def test_user_with_few_rights_gets_what_they_allow(plugin, front):
    await put_state(plugin, "waiting")
    await put_state(plugin, "stable", "api", "bank")
    await put_pods(plugin, range(2))
    front.denied = {"list everywhere", "patch hotupgrades", "get pods/proxy", "list events"}
    front.denied.add("watch pods")
    async with client(plugin) as session:
        listed = await get(session, LIST)
        assert (listed["scope"], len(listed["rows"])) == ("namespace shop", 1)
        view = await get(session, WEB)
        assert (view["buttons"], len(view["pods"]["cards"])) == ([], 2)
        events, agents = (each["detail"] for each in view["notices"] if each["text"] == "Not shown")
        assert ("events is forbidden" in events, "pods/proxy" in agents) == (True, True)
        await put_pods(plugin, range(3))
        await get(session, WEB, lambda view: len(view["pods"]["cards"]) == 3)
    assert front.count("/proxy/metrics") == 0


async def test_success_that_the_workload_contradicts_needs_attention(plugin):
    await put_state(plugin, "stable")
    async with client(plugin) as session:
        assert (await get(session, LIST))["rows"][0]["phase"]["text"] == "Stable"
        await put_workload(plugin, ready=0)
        (row,) = (await get(session, LIST, lambda view: view["rows"][0]["needsAttention"]))["rows"]
        assert (row["phase"]["text"], row["pods"]) == ("Unknown", "0 of 4 pods ready")
        assert "the status may be old" in row["headline"]["detail"]
        assert (await get(session, WEB))["summary"] == row


async def test_namespace_limits_the_page(plugin):
    await put_state(plugin, "stable", "api", "bank")
    async with client(plugin, everywhere=False) as session:
        assert [row["name"] for row in (await get(session, LIST))["rows"]] == ["web"]
        assert (await session.get(f"{LIST}/bank/api")).status == 403


async def test_thousand_pods_and_many_tabs_need_few_requests(plugin, front):
    await put_state(plugin, "waiting")
    await put_pods(plugin, range(1000))
    began = time.monotonic()
    async with client(plugin) as session:
        views = await asyncio.gather(*(get(session, WEB) for _ in range(10)))
        assert {len(view["pods"]["squares"]) for view in views} == {1000}
        await get(session, WEB, lambda v: all(card["processes"] for card in v["pods"]["cards"]))
        asked = {request.path for request in front.requests if "/proxy/" in request.path}
        assert len(asked) == 12
        await put_pods(plugin, range(500), NEW)
        await plugin.server.delete(kind_of("pods"), "shop", "web-999")
        await get(session, WEB, lambda v: [g["count"] for g in v["pods"]["groups"]] == [500, 499])
    lists = [r for r in front.requests if r.path.endswith("/pods") and "watch" not in r.query]
    assert len(lists) == 1
    seconds = time.monotonic() - began  # only an upper bound depends on it
    assert front.count("/selfsubjectaccessreviews") <= 3 * (1 + seconds / 10)
    assert front.count("/proxy/metrics") <= 12 * (2 + seconds / 2)


async def test_silent_agents_do_not_stop_the_page(plugin, front):
    await put_pods(plugin, range(1))
    front.agents.clear()
    async with client(plugin) as session:
        assert (await get(session, WEB))["pods"]["cards"][0]["processes"] == []
        front.agents.set()
        await get(session, WEB, lambda view: len(view["pods"]["cards"][0]["processes"]) == 2)


async def test_list_recovers_from_a_failure(plugin, front):
    front.failures["hotupgrades"] = 503
    async with client(plugin) as session:
        assert "failure 503" in (await get(session, LIST))["message"]
        front.failures.clear()
        await get(session, LIST, lambda view: view.get("rows"))


async def test_port_that_is_taken_is_named(plugin):
    async with served(plugin) as address:
        port = address.split(":")[2].partition("/")[0]
        answer = await plugin.run("dashboard", "--port", port)
    assert answer.code == 1
    assert f"cannot listen on port {port}: " in answer.error
