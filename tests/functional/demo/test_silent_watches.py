"""A watch or a long poll gets no more bytes, and no error. Its client notices, and catches up.

The long tests wait for the product's own time limits.
"""

import asyncio
from contextlib import closing

import pytest
from kubernetes.aio import client

from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.kinds import kind_of
from hotupgrade_kubectl.client.api_request import CannotReach, get
from hotupgrade_kubectl.client.mirror import Mirror
from hotupgrade_operator.clients.agents.client import AgentUnreachable
from hotupgrade_operator.clients.api.object_client import ObjectClient, ObjectList
from hotupgrade_operator.clients.api.watch import WatchExpired, events
from hotupgrade_operator.objects.kube.resource import PODS
from tests.functional.demo.lasting_pod import aged, lasting_pod
from tests.functional.launcher_process import free_port
from tests.functional.network.relay import relay_to
from tests.functional.operator.operator_parts import embedded_api, until

WATCHED = {"hotupgrades", "deployments", "statefulsets", "daemonsets", "pods", "secrets"}
PATH = PODS.path("default")


def lose(connections):
    for each in connections:
        each.is_lost = True
    return set(connections)


async def test_watch_that_brings_nothing_at_all_is_followed_by_a_list():
    """A proxy may hold back the body of each watch. The next one would bring nothing either."""
    async with embedded_api() as (_, api):
        with pytest.raises(WatchExpired):
            await anext(events(ObjectList(ObjectClient(api, PODS)), "", idle_seconds=0.1))


@pytest.mark.long
async def test_release_ends_although_all_watches_of_the_operator_are_lost(tmp_path):
    async with (
        lasting_pod(tmp_path, identity := aged()) as cluster,
        relay_to("127.0.0.1", cluster.ports.api) as relay,
    ):

        def kinds():
            return {each.watched.rpartition("/")[2] for each in relay.watches()}

        cluster.reach_api_at(relay.port)
        await cluster.operate()
        await cluster.wait(f"it watches {WATCHED}", lambda: kinds() >= WATCHED)
        before, lost = kinds(), lose(relay.watches())
        await cluster.begin_release("v2")
        await cluster.delete_identity()
        await cluster.until_released("v2")
        await cluster.wait("the Secret is restored", lambda: cluster.identity == identity)
        await cluster.wait("it has closed them", lambda: not lost & relay.connections)
        await cluster.wait("it watches all kinds again", lambda: kinds() == before)
        await cluster.stop_operator()


@pytest.mark.long
async def test_lost_watch_of_an_agent_ends_and_the_next_call_gets_a_new_connection(tmp_path):
    async with (
        lasting_pod(tmp_path, identity := aged()) as cluster,
        relay_to(cluster.pod.address, cluster.pod.agent_port) as relay,
    ):
        agent = (f"127.0.0.1:{relay.port}", cluster.pod.uid)
        with closing(cluster.agents(identity)) as agents:
            status = await agents.status(*agent)
            lose(relay.connections)
            with pytest.raises(AgentUnreachable):
                await agents.watch(*agent, status.sequence, ())
            assert (await agents.status(*agent)).pod_uid == cluster.pod.uid


@pytest.fixture
async def relayed():
    """An API server, a relay, and the plugin's client behind that."""
    server, port = ApiServer(), free_port()
    await server.start("127.0.0.1", port)
    async with (
        relay_to("127.0.0.1", port) as relay,
        client.ApiClient(client.Configuration(host=f"http://127.0.0.1:{relay.port}")) as api,
    ):
        yield server, relay, api
    await server.stop()


@pytest.mark.long
async def test_web_page_catches_up_after_its_watch_was_lost(relayed):
    server, relay, api = relayed
    mirror = Mirror(api, "list pods", PATH, {}, bytes)
    try:
        assert await mirror.items() == []
        await until(relay.watches)
        lose(relay.watches())
        await server.put(kind_of("pods"), "default", {"metadata": {"name": "web"}})
        async with asyncio.timeout(120):
            while not await mirror.items():  # noqa: ASYNC110  (as the page does)
                await asyncio.sleep(0.5)
    finally:
        await mirror.close()


@pytest.mark.long
async def test_poll_of_the_plugin_on_a_lost_connection_ends_and_the_next_one_works(relayed):
    _, relay, api = relayed
    before = await get(api, "list pods", PATH)
    lose(relay.connections)
    with pytest.raises(CannotReach, match="cannot reach the API server"):
        await get(api, "list pods", PATH)
    assert await get(api, "list pods", PATH) == before
