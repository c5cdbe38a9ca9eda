"""The operator's routes against an API server."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest
from kubernetes.aio import client

from hotupgrade_api.traffic_routing import GatewayAPI, HttpRouteRef, TrafficRouting
from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.features.routes.controller import RouteController
from hotupgrade_operator.features.routes.observed_route import TrafficView
from hotupgrade_operator.features.routes.original_weights import ANNOTATION
from hotupgrade_operator.objects.workload_reader import read_spec
from hotupgrade_operator.release.model.features import CANARY, STABLE
from hotupgrade_operator.release.model.observation import Observation
from tests.functional.operator.features.route_server import RouteServer
from tests.functional.operator.kopf_parts import Queue, watched_by_kopf
from tests.functional.operator.operator_parts import settings, until
from tests.worlds import gateway_world, mesh_world
from tests.worlds.routed_world import Object
from tests.worlds.world import GOOD, pod, spec, world

POD = pod("web-0")
GATEWAY = {
    "ISTIO": "true",
    "GATEWAY_API": "true",
    "GATEWAY_PROPAGATION_SECONDS": "2",
    "ISTIO_PROPAGATION_SECONDS": "2",
}


def slices(uid: str) -> Object:
    return {"endpoints": [{"conditions": {"ready": True}, "targetRef": {"uid": uid}}]}


def gateway_objects() -> dict[str, dict[str, Object]]:
    return {
        "httproutes": {"web": gateway_world.route_object()},
        "services": gateway_world.service_objects(),
        "endpointslices": {name: slices(POD.uid) for name in gateway_world.TRACKS.values()},
    }


def seen() -> Observation:
    asked = spec(GOOD, traffic_routing=gateway_world.ROUTING)
    return replace(world(GOOD).seen, spec=asked, pods=(POD,))


@asynccontextmanager
async def served(
    objects: dict[str, dict[str, Object]], **values: str
) -> AsyncIterator[tuple[RouteServer, RouteController]]:
    server = RouteServer(objects)
    await server.start()
    try:
        async with client.ApiClient(client.Configuration(host=server.url)) as api:
            yield server, RouteController(api, settings(**(values or GATEWAY)))
    finally:
        await server.stop()


@asynccontextmanager
async def watched(server: RouteServer, routes: RouteController) -> AsyncIterator[Queue]:
    for of_kind in server.objects.values():
        for name, each in of_kind.items():
            each.get("metadata", {}).setdefault("uid", f"{name}-{id(each)}")
    async with client.ApiClient(client.Configuration(host=server.url)) as api:
        async with watched_by_kopf(api, {"routes": routes}, **GATEWAY) as found:
            yield found.queue


async def until_settled(routes: RouteController, observed: Observation) -> TrafficView:
    async with asyncio.timeout(30):
        while True:
            found = await routes.observe(observed)
            named = found.named
            if named and named.settled_binding and found.settled_pods:
                return found
            await asyncio.sleep(0.1)


async def test_route_is_found_with_its_services_and_settles() -> None:
    async with served(gateway_objects()) as (_, routes):
        first = await routes.observe(seen())
        assert first.named is not None
        assert (first.named.problem, first.named.canary_weights) == ("", (0,))
        assert (first.named.settled_binding, first.settled_pods) == (False, frozenset())
        found = await until_settled(routes, seen())
        assert found.named is not None
        assert found.named.settled_weights


@pytest.mark.parametrize("routing", [gateway_world.ROUTING, mesh_world.ROUTING])
async def test_weights_are_not_settled_when_a_route_is_first_seen(routing: TrafficRouting) -> None:
    objects = gateway_objects()
    objects["virtualservices"] = {"web": mesh_world.service_object()}
    objects["destinationrules"] = {"web": mesh_world.rule_object(stable={}, canary={})}
    async with served(objects) as (_, routes):
        observed = replace(seen(), spec=spec(GOOD, traffic_routing=routing))
        named = (await routes.observe(observed)).named
    assert named is not None
    assert (named.problem, named.settled_weights) == ("", False)


async def test_host_of_a_virtual_service_is_read_with_the_pods_of_other_workloads() -> None:
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "next", "controller": True}
    other = {"name": "next-0", "labels": {"app": "web"}, "ownerReferences": [owner]}
    objects: dict[str, dict[str, Object]] = {
        "virtualservices": {"web": mesh_world.service_object(90, 10, ("v1", "v2"))},
        "destinationrules": {"web": mesh_world.rule_object(v1={}, v2={})},
        "services": {"web": {"metadata": {"name": "web"}, "spec": {"selector": {"app": "web"}}}},
        "pods": {"next-0": {"metadata": other}},
    }
    workload = read_spec({"template": {"metadata": {"labels": {"app": "web"}}}})
    asked = spec(GOOD, traffic_routing=mesh_world.ROUTING)
    async with served(objects, ISTIO="true") as (_, routes):

        async def problem() -> str:
            named = (await routes.observe(replace(seen(), spec=asked, workload=workload))).named
            assert named is not None
            return named.problem

        assert "selects the pod next-0 of another workload" in await problem()
        other["labels"] = {"app": "next"}
        assert await problem() == ""
        objects["services"].clear()
        assert "cannot find Service web" in await problem()


async def test_unresolved_reference_counts_only_while_both_services_have_pods() -> None:
    objects = gateway_objects()
    condition = {"type": "ResolvedRefs", "status": "False", "reason": "EndpointsNotFound"}
    objects["httproutes"]["web"]["status"] = {"parents": [{"conditions": [condition]}]}
    async with served(objects) as (_, routes):
        named = (await until_settled(routes, seen())).named
        assert named is not None
        assert "ResolvedRefs False" in named.problem
        await routes.apply("default", *named.bind({CANARY: "without-pods"}))
        named = (await routes.observe(seen())).named
        assert named is not None
        assert named.problem == ""


async def test_wait_for_the_proxies_begins_when_the_controller_has_seen_the_route() -> None:
    objects = gateway_objects()
    route, accepted = objects["httproutes"]["web"], {"type": "Accepted", "observedGeneration": 1}
    route["metadata"]["generation"] = 2
    route["status"] = {"parents": [{"conditions": [accepted]}]}
    async with served(objects) as (_, routes):
        await until_settled(routes, seen())
        accepted["observedGeneration"] = 2
        named = (await routes.observe(seen())).named
    assert named is not None
    assert not named.settled_weights


async def test_binding_is_not_settled_while_endpoints_are_outdated() -> None:
    objects = gateway_objects()
    async with served(objects) as (_, routes):
        await until_settled(routes, seen())
        objects["endpointslices"]["web-canary"] = slices("another")
        found = await routes.observe(seen())
        assert found.named is not None
        assert not found.named.settled_binding


async def test_weights_and_selectors_are_patched_and_restored_after_deletion() -> None:
    async with served(gateway_objects()) as (server, routes):
        named = (await routes.observe(seen())).named
        assert named is not None
        for patch in (*named.shift(10, "web"), *named.bind({STABLE: "a", CANARY: "b"})):
            await routes.apply("default", patch)
        route = server.objects["httproutes"]["web"]
        assert ANNOTATION in route["metadata"]["annotations"]
        assert await routes.must_restore("default", "web")
        assert not await routes.restore("default", "web")
        async with asyncio.timeout(30):
            while not await routes.restore("default", "web"):  # noqa: ASYNC110  (it waits by the clock)
                await asyncio.sleep(0.1)
        assert not await routes.must_restore("default", "web")
        assert route["spec"] == gateway_world.route_object()["spec"]
        specs = {name: value["spec"] for name, value in server.objects["services"].items()}
        assert specs == {n: v["spec"] for n, v in gateway_world.service_objects().items()}
        assert server.patched[-1] == "web"  # the selectors first


async def test_hot_upgrade_without_routes_lists_them_only_once() -> None:
    async with served(gateway_objects()) as (server, routes):
        without = replace(seen(), spec=spec(GOOD))
        assert (await routes.observe(without)).routes == ()
        lists = server.listed
        await routes.observe(without)
        assert server.listed == lists
        named = (await routes.observe(seen())).named
        assert named is not None
        (patch,) = named.shift(10, "web")
        await routes.apply("default", patch)
        assert len((await routes.observe(without)).routes) == 1
        nobody = replace(without, name="nobody")
        assert (await routes.observe(nobody)).routes == ()
        record = server.objects["httproutes"]["web"]["metadata"]["annotations"]
        record[ANNOTATION] = record[ANNOTATION].replace('"web"', '"nobody"')
        async with watched(server, routes) as woken:
            await until(lambda: woken.names == ["nobody"])
        assert len((await routes.observe(nobody)).routes) == 1


async def test_patch_of_a_changed_object_is_refused() -> None:
    async with served(gateway_objects()) as (server, routes):
        named = (await routes.observe(seen())).named
        assert named is not None
        (patch,) = named.shift(10, "web")
        server.objects["httproutes"]["web"]["metadata"]["resourceVersion"] = "7"
        with pytest.raises(ApiError) as caught:
            await routes.apply("default", patch)
        assert caught.value.status == 422


@pytest.mark.parametrize(
    ("objects", "values", "words"),
    [
        (gateway_objects(), {"ISTIO": "true"}, "gatewayAPI.enabled: true in the chart's values"),
        ({}, GATEWAY, "cannot read HTTPRoutes: 404"),
    ],
)
async def test_unreadable_routes_are_reported(
    objects: dict[str, dict[str, Object]], values: dict[str, str], words: str
) -> None:
    async with served(objects, **values) as (_, routes):
        assert words in (await routes.observe(seen())).problem
        without = replace(seen(), spec=spec(GOOD))
        assert (await routes.observe(without)).problem == ""


async def test_changed_route_wakes_the_hot_upgrades_in_its_annotation() -> None:
    objects = gateway_objects()
    service = mesh_world.service_object()
    service["metadata"]["namespace"] = "mesh"
    service["metadata"]["annotations"] = {
        ANNOTATION: '{"gone": {"destinationRule": "web", "weights": {}}}'
    }
    async with served({**objects, "virtualservices": {"web": service}}) as (server, routes):
        async with watched(server, routes) as woken:
            await until(lambda: woken.namespaces == {"default", "mesh"})
    assert woken.added == [("mesh", "gone")]


async def test_watch_continues_after_an_invalid_response() -> None:
    async with served(gateway_objects()) as (server, routes):
        server.garbled = True
        async with watched(server, routes) as woken:
            await until(lambda: woken.namespaces == {"default"})


async def test_grpc_route_is_shifted_and_restored_beside_an_http_route_of_its_name() -> None:
    objects = gateway_objects()
    grpc = {**gateway_world.route_object(), "kind": "GRPCRoute"}
    objects["grpcroutes"] = {"web": grpc}
    named = GatewayAPI(
        grpc_route=HttpRouteRef(name="web"),
        stable_service="web-stable",
        canary_service="web-canary",
    )
    asked = replace(seen(), spec=spec(GOOD, traffic_routing=TrafficRouting(gateway_api=named)))
    async with served(objects) as (_, routes):
        (route,) = (await routes.observe(asked)).routes
        for patch in route.shift(10, "web"):
            await routes.apply("default", patch)
        assert [each["weight"] for each in grpc["spec"]["rules"][1]["backendRefs"]] == [90, 10]
        assert objects["httproutes"]["web"] == gateway_world.route_object()
        assert await routes.must_restore("default", "web")
