"""The patches of VirtualServices and DestinationRules."""

import copy
from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.traffic_routing import TrafficRouting
from hotupgrade_operator.features.routes.original_weights import ANNOTATION
from tests.worlds.mesh_world import ROUTING, mesh_world, rule_object, service_object
from tests.worlds.world import spec


def test_only_the_annotation_and_weights_of_the_named_route_change() -> None:
    mesh = mesh_world(10)
    mesh.until(lambda: mesh.weights() == [90, 10])
    expected = service_object(90, 10)["spec"]
    assert mesh.service["spec"] == expected
    assert list(mesh.service["metadata"]["annotations"]) == [ANNOTATION]


@pytest.mark.parametrize("before", [(70, 30), (None, None)])
def test_original_weights_are_restored(before: tuple[int | None, int | None]) -> None:
    mesh = mesh_world(50, service=service_object(*before))
    mesh.until(lambda: mesh.weights() == [0, 100])
    mesh.until(mesh.is_restored)
    assert mesh.weights() == list(before)


def test_route_named_during_an_upgrade_is_restored() -> None:
    service = service_object()
    second = {**service["spec"]["http"][1], "name": "second"}
    service["spec"]["http"].append(copy.deepcopy(second))
    mesh = mesh_world(50, service=service)
    mesh.until(lambda: mesh.weights() == [50, 50])
    istio = ROUTING.istio
    assert istio is not None
    both = msgspec.structs.replace(istio.virtual_service, routes=["primary", "second"])
    routing = TrafficRouting(istio=msgspec.structs.replace(istio, virtual_service=both))
    mesh.world.apply(msgspec.structs.replace(mesh.world.seen.spec, traffic_routing=routing))
    mesh.until(lambda: service["spec"]["http"][2]["route"][1]["weight"] == 50)
    mesh.until(mesh.is_restored)
    assert service["spec"]["http"][2] == second


def test_route_in_use_by_another_hot_upgrade_is_refused() -> None:
    first = mesh_world(50)
    first.until(lambda: first.weights() == [50, 50])
    second = mesh_world(10, service=first.service, rule=first.rule)
    second.world.seen = replace(second.world.seen, name="other")
    second.look()
    second.world.reconcile()
    assert second.world.condition("Ready") == ("False", "RouteNotFound")
    assert "HotUpgrade web" in second.world.seen.status.conditions[0].message
    assert first.weights() == [50, 50]
    first.until(first.is_restored)
    second.look()
    second.world.reconcile()
    assert second.world.condition("Ready") == ("False", "Upgrading")


def test_missing_subsets_are_created_and_kept_unbound() -> None:
    mesh = mesh_world(50, rule=rule_object())
    mesh.until(lambda: mesh.weights() == [50, 50])
    mesh.world.apply(spec(None))  # no routing any more, and back
    mesh.until(mesh.is_restored)
    assert [s["name"] for s in mesh.rule["spec"]["subsets"]] == ["stable", "canary"]
    assert mesh.weights() == [100, 0]


@pytest.mark.parametrize(
    ("routes", "words"),
    [
        (
            ["main"],
            "cannot find HTTP route 'main' in VirtualService web; it has 'other', 'primary'",
        ),
        ([], "has 2 HTTP routes ('other', 'primary')"),
        (["other"], "must have 'stable' and 'canary'"),
    ],
)
def test_unusable_route_is_refused_with_the_reason(routes: list[str], words: str) -> None:
    mesh = mesh_world(50)
    istio = ROUTING.istio
    assert istio is not None
    service = msgspec.structs.replace(istio.virtual_service, routes=routes)
    routing = TrafficRouting(istio=msgspec.structs.replace(istio, virtual_service=service))
    wrong = msgspec.structs.replace(mesh.world.seen.spec, traffic_routing=routing)
    mesh.world.apply(wrong)
    mesh.reconcile()
    assert mesh.world.condition("Ready") == ("False", "RouteNotFound")
    ready = next(c for c in mesh.world.seen.status.conditions if c.type == "Ready")
    assert words in ready.message
    assert mesh.world.revisions() == {"image"}
