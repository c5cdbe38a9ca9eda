"""The patches of HTTPRoutes and of the Services of their tracks."""

import copy
from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_operator.features.routes.gateway.types import HttpRoute
from hotupgrade_operator.features.routes.original_weights import ANNOTATION
from tests.worlds.gateway_world import (
    backend,
    gateway_route,
    gateway_world,
    matching,
    route_object,
    rule,
    service_objects,
)
from tests.worlds.routed_world import Object, apply


def backends(route: Object, index: int) -> list[tuple[str, int | None]]:
    return [(b["name"], b.get("weight")) for b in route["spec"]["rules"][index]["backendRefs"]]


def test_only_the_annotation_and_weights_of_rules_with_both_tracks_change() -> None:
    gateway = gateway_world(10)
    gateway.until(lambda: gateway.weights() == [90, 10])
    assert gateway.route["spec"] == route_object(rule(90, 10, timeouts={"request": "9s"}))["spec"]
    assert list(gateway.route["metadata"]["annotations"]) == [ANNOTATION]


def test_only_the_revision_in_the_selector_of_a_service_changes() -> None:
    gateway = gateway_world(10)
    gateway.until(lambda: gateway.weights() == [90, 10])
    bound = copy.deepcopy(gateway.services)
    for service in bound.values():
        assert set(service["spec"]["selector"]) == {"app", "hotupgrade.io/revision"}
        del service["spec"]["selector"]["hotupgrade.io/revision"]
        service["metadata"]["resourceVersion"] = "1"
    assert bound == service_objects()
    gateway.until(gateway.is_restored)
    assert {str(s["spec"]["selector"]) for s in gateway.services.values()} == {"{'app': 'web'}"}


@pytest.mark.parametrize("before", [(70, 30), (None, None), (0, 0), (1, 0)])
def test_original_weights_are_restored(before: tuple[int | None, int | None]) -> None:
    gateway = gateway_world(50, route=route_object(rule(*before)))
    gateway.until(lambda: gateway.weights() == [0, 100])
    gateway.until(gateway.is_restored)
    assert gateway.weights() == list(before)


@pytest.mark.parametrize("total", [100, 150, 333, 1000000])
@pytest.mark.parametrize("percent", [0, 1, 33, 50, 99, 100])
def test_other_backends_keep_their_share(total: int, percent: int) -> None:
    mixed = rule(total, 0)
    mixed["backendRefs"].insert(1, backend("elsewhere", 70))
    route = route_object(mixed)
    for patch in gateway_route(route, service_objects()).shift(percent, "web"):
        apply(route, patch)
    (stable, of_stable), elsewhere, (canary, of_canary) = backends(route, 1)
    assert (stable, elsewhere, canary) == ("web-stable", ("elsewhere", 70), "web-canary")
    assert of_stable is not None
    assert of_canary is not None
    assert of_stable + of_canary == total
    assert gateway_route(route, service_objects()).canary_weights == (percent,)
    assert (percent < 100) == (of_stable > 0)
    assert (percent > 0) == (of_canary > 0)


def test_rules_are_restored_although_another_was_inserted_before_them() -> None:
    route = route_object(rule(80, 20, **matching("/a")), rule(60, 40, name="b"))
    services = service_objects()
    for patch in gateway_route(route, services).shift(10, "web"):
        apply(route, patch)
    assert backends(route, 1) == backends(route, 2) == [("web-stable", 90), ("web-canary", 10)]
    others = {"backendRefs": [backend("others", 1)], **matching("/others")}
    route["spec"]["rules"].insert(0, others)
    for patch in gateway_route(route, services).restore("web"):
        apply(route, patch)
    assert route["spec"]["rules"][0] == others
    assert backends(route, 2) == [("web-stable", 80), ("web-canary", 20)]
    assert backends(route, 3) == [("web-stable", 60), ("web-canary", 40)]
    assert ANNOTATION not in route["metadata"]["annotations"]


def test_rule_added_during_an_upgrade_is_shifted_and_restored() -> None:
    route, services = route_object(), service_objects()
    for patch in gateway_route(route, services).shift(10, "web"):
        apply(route, patch)
    route["spec"]["rules"].append(rule(100, 0, name="late"))
    for patch in gateway_route(route, services).shift(10, "web"):
        apply(route, patch)
    assert backends(route, 2) == [("web-stable", 90), ("web-canary", 10)]
    for patch in gateway_route(route, services).restore("web"):
        apply(route, patch)
    assert backends(route, 1) == backends(route, 2) == [("web-stable", 100), ("web-canary", 0)]


def test_only_the_named_rules_are_shifted() -> None:
    route = route_object(rule(name="a"), rule(name="b"))
    for patch in gateway_route(route, service_objects(), "b").shift(10, "web"):
        apply(route, patch)
    assert backends(route, 1) == [("web-stable", 100), ("web-canary", 0)]
    assert backends(route, 2) == [("web-stable", 90), ("web-canary", 10)]


@pytest.mark.parametrize(
    ("route", "names", "words"),
    [
        (route_object(rule(name="a")), ["b"], "cannot find rule 'b' in HTTPRoute web; it has 'a'"),
        (
            route_object(rule(), {"name": "b", "backendRefs": [backend("web-stable", 1)]}),
            ["b"],
            "rule 'b' of HTTPRoute web has the backends 'web-stable': must have one Service "
            "'web-stable' and one Service 'web-canary'",
        ),
        (
            route_object({"backendRefs": [backend("web-stable", 1)]}),
            [],
            "no rule of HTTPRoute web has both backends: must have one Service 'web-stable'",
        ),
        (
            route_object({"backendRefs": [*rule(9, 1)["backendRefs"], backend("others", 1)]}),
            [],
            "add up to 10: must be 100 or more, with the other weights in proportion",
        ),
        (
            route_object({"backendRefs": [*rule()["backendRefs"], backend("web-canary", 1)]}),
            [],
            "no rule of HTTPRoute web has both backends",
        ),
    ],
)
def test_unusable_route_is_refused_with_the_reason(
    route: Object, names: list[str], words: str
) -> None:
    found = gateway_route(route, service_objects(), *names)
    assert words in found.problem
    assert found.canary_weights == ()


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"spec": {}}, "Service web-canary has no selector: must select the workload's pods"),
        (
            {"metadata": {"name": "web-canary", "labels": {LABEL_NAME: "other"}}},
            "Service web-canary does not have the label hotupgrade.io/name: web",
        ),
    ],
)
def test_unusable_service_is_named(change: Object, words: str) -> None:
    services = service_objects()
    services["web-canary"] = {**services["web-canary"], **change}
    assert words in gateway_route(route_object(), services).problem


def test_service_must_select_the_pods_of_the_workload() -> None:
    found = gateway_route(route_object(), service_objects())
    assert replace(found, pods={"app": "web", "tier": "front"}).problem == ""
    wrong = replace(found, pods={"app": "shop", "tier": "front"})
    assert (
        "Service web-stable selects app=web, and the workload's pods have app=shop:"
        in wrong.problem
    )


def test_backend_must_name_a_port_of_its_service() -> None:
    gateway = gateway_world(50)
    gateway.route["spec"]["rules"][1]["backendRefs"][1]["port"] = 8080
    for _ in range(5):
        gateway.reconcile()
    assert (gateway.weights(), gateway.world.revisions()) == ([100, 0], {"image"})
    words = "rule 1 of HTTPRoute web names port 8080 of Service web-canary: must be 80"
    assert gateway.routed().problem == words


def unresolved(message: str, generation: int = 0) -> Object:
    condition = {"type": "ResolvedRefs", "status": "False", "reason": "BackendNotFound"}
    found = {**condition, "message": message, "observedGeneration": generation}
    return {"parents": [{"conditions": [found]}]}


@pytest.mark.parametrize(
    ("message", "generation", "counts"),
    [
        ("backend(web-canary.default.svc.cluster.local) not found", 2, True),
        ("unsupported protocol", 2, True),
        ("service default/other not found", 2, False),
        ("service default/web-canary not found", 1, False),
    ],
)
def test_unresolved_reference_counts_if_it_is_current_and_may_mean_a_track(
    message: str, generation: int, counts: bool
) -> None:
    route = {**route_object(), "status": unresolved(message, generation)}
    route["metadata"]["generation"] = 2
    found = gateway_route(route, service_objects())
    assert (f"ResolvedRefs False (BackendNotFound: {message})" in found.problem) is counts
    assert replace(found, has_pods=False).problem == ""


def test_canary_that_the_gateway_cannot_use_loses_its_weight() -> None:
    gateway = gateway_world(50)
    gateway.until(lambda: gateway.weights() == [50, 50])
    gateway.route["status"] = unresolved("no TLS policy for default/web-canary")
    for _ in range(10):
        gateway.reconcile()
        assert gateway.weights() == [100, 0]
    del gateway.route["status"]
    gateway.until(gateway.is_restored)


def test_missing_service_is_named() -> None:
    gateway = gateway_world(50)
    del gateway.services["web-canary"]
    gateway.look()
    gateway.world.reconcile()
    assert gateway.world.condition("Ready") == ("False", "RouteNotFound")
    ready = next(c for c in gateway.world.seen.status.conditions if c.type == "Ready")
    assert "cannot find Service web-canary" in ready.message


@pytest.mark.parametrize(
    ("seen", "is_seen"), [([], True), ([3], True), ([2], False), ([3, 2], False)]
)
def test_route_is_observed_once_every_gateway_controller_accepted_its_generation(
    seen: list[int], is_seen: bool
) -> None:
    parents = [
        {"conditions": [{"type": "Accepted", "observedGeneration": generation}]}
        for generation in seen
    ]
    route = {"metadata": {"generation": 3}, "spec": {}, "status": {"parents": parents}}
    assert msgspec.convert(route, HttpRoute).is_observed is is_seen
