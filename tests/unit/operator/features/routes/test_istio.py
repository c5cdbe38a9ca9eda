"""The patches of VirtualServices and DestinationRules."""

import copy
import json
from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.spec import WorkloadRef
from hotupgrade_api.traffic_routing import TrafficRouting
from hotupgrade_operator.features.routes.destinations import Service
from hotupgrade_operator.features.routes.istio.subsets import Host, SelectedPod, of_other_workloads
from hotupgrade_operator.features.routes.istio.types import VirtualService
from hotupgrade_operator.features.routes.original_weights import ANNOTATION
from tests.worlds.mesh_world import ROUTING, MeshWorld, mesh_world, rule_object, service_object
from tests.worlds.routed_world import Object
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
        (["other"], "must have two subsets of one host"),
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


WEB = {"app": "web"}
SERVICE = msgspec.convert(
    {"metadata": {"name": "web"}, "spec": {"selector": WEB, "ports": [{"port": 80}]}}, Service
)
HOST = Host("shop", {**WEB, "version": "v1"}, SERVICE)


def with_versions(v2: Object = WEB, host: Host = HOST) -> MeshWorld:
    """Has the subsets of Istio's own guides."""
    service, rule = service_object(90, 10, ("v1", "v2")), rule_object(v1={**WEB}, v2={**v2})
    return mesh_world(20, 80, service=service, rule=rule, subsets=("v1", "v2"), host=host)


def pod_of(replica_set: str, policy: str = "Always", **labels: str) -> SelectedPod:
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": replica_set, "controller": True}
    labels = {**WEB, "pod-template-hash": "1", **labels}
    metadata = {"name": f"{replica_set}-a", "labels": labels, "ownerReferences": [owner]}
    return msgspec.convert({"metadata": metadata, "spec": {"restartPolicy": policy}}, SelectedPod)


def test_subsets_of_any_name_are_used_and_restored() -> None:
    mesh = with_versions()
    before = copy.deepcopy((mesh.service["spec"], mesh.rule["spec"]))
    mesh.until(lambda: mesh.weights() == [20, 80])  # the canary stays the one with more weight
    assert mesh.revision("canary") == mesh.world.seen.status.update_revision
    mesh.until(mesh.is_restored)
    assert (mesh.service["spec"], mesh.rule["spec"]) == before
    assert mesh.world.revisions() == {mesh.world.seen.status.stable_revision} != {"image"}


def test_subsets_are_restored_without_the_spec() -> None:
    mesh = with_versions()
    mesh.until(lambda: mesh.weights() == [80, 20])
    mesh.world.apply(spec(None))
    mesh.until(mesh.is_restored)
    assert mesh.weights() == [90, 10]


@pytest.mark.parametrize(
    ("subsets", "weights", "stable"),
    [
        (("blue", "green"), (0, 100), "green"),
        (("blue", "green"), (50, 50), "blue"),
        (("canary", "main"), (100, 0), "main"),
        (("next", "stable"), (100, 0), "stable"),
    ],
)
def test_name_or_weight_tells_the_stable_subset(
    subsets: tuple[str, str], weights: tuple[int, int], stable: str
) -> None:
    rule = rule_object(**{name: {} for name in subsets})
    mesh = mesh_world(10, service=service_object(*weights, subsets), rule=rule)
    (patch,) = mesh.routed().shift(0, "web")
    (record,) = (each["value"] for each in patch.operations if each["path"].endswith("traffic"))
    assert json.loads(record)["web"]["subsets"][0] == stable


def refusal(mesh: MeshWorld) -> str:
    """Also checks that nothing has changed."""
    before = copy.deepcopy((mesh.service, mesh.rule))
    for _ in range(5):
        mesh.reconcile()
    assert mesh.world.condition("Ready") == ("False", "RouteNotFound")
    assert (mesh.service, mesh.rule, mesh.world.revisions()) == (*before, {"image"})
    return next(c.message for c in mesh.world.seen.status.conditions if c.type == "Ready")


def test_subset_without_the_workloads_pods_is_refused_with_its_correction() -> None:
    assert (
        "subset 'v2' of DestinationRule web selects version=v2, and the workload's pods have "
        "version=v1: must select the workload's pods; in spec.subsets, write "
        '{"name": "v2", "labels": {"app": "web"}}'
    ) in refusal(with_versions({"version": "v2"}))


def test_subset_with_pods_of_another_workload_is_refused_with_its_correction() -> None:
    mesh = with_versions(host=replace(HOST, others=(pod_of("next-1", version="v2"),)))
    message = refusal(mesh)
    assert "subset 'v1' of DestinationRule web selects the pod next-1-a of another" in message
    assert '{"name": "v1", "labels": {"app": "web", "version": "v1"}}' in message
    mesh.rule = rule_object(v1={"version": "v1"}, v2={"version": "v1"})
    assert mesh.routed().problem == ""


def test_own_pods_and_those_of_a_job_are_no_other_workload() -> None:
    pods = [pod_of("web-1"), pod_of("migrate-1", "Never"), pod_of("next-1")]
    ref = WorkloadRef(api_version="apps/v1", kind="Deployment", name="web")
    assert of_other_workloads(pods, ref) == (pods[2],)


def test_missing_subset_of_another_name_is_refused() -> None:
    mesh = with_versions()
    mesh.rule = rule_object(v1=WEB)
    assert "cannot find subset 'v2' of DestinationRule web" in refusal(mesh)


@pytest.mark.parametrize(
    ("change", "of_rule", "words"),
    [
        ({"host": "web.shop.svc.cluster.local", "port": {"number": 80}}, "web", ""),
        ({}, "*.shop.svc.cluster.local", ""),
        ({"host": "web.example.com"}, "web.example.com", ""),
        ({}, "cart", "DestinationRule web has the host 'cart': must be 'web'"),
        ({"host": "web.other.svc"}, "web.other.svc", "must be a Service of the workload's pods"),
        ({"port": {"number": 8080}}, "web", "names port 8080 of Service web: must be 80"),
    ],
)
def test_host_must_lead_to_the_pods(change: Object, of_rule: str, words: str) -> None:
    mesh = with_versions()
    mesh.rule["spec"]["host"] = of_rule
    for each in mesh.service["spec"]["http"][1]["route"]:
        each["destination"] |= change
    assert words in refusal(mesh) if words else mesh.routed().problem == ""


def test_service_of_the_host_must_exist_and_select_the_pods() -> None:
    assert "cannot find Service web" in refusal(with_versions(host=replace(HOST, service=None)))
    elsewhere = with_versions(host=replace(HOST, pods={"app": "cart"}))
    assert "selects app=web, and the workload's pods have app=cart" in refusal(elsewhere)


def test_subsets_of_two_hosts_are_refused() -> None:
    mesh = with_versions()
    mesh.service["spec"]["http"][1]["route"][1]["destination"]["host"] = "cart"
    assert "has the hosts 'web' and 'cart': must have two subsets of one host" in refusal(mesh)


def test_subset_that_another_route_needs_is_not_made_the_canary() -> None:
    mesh, beta = with_versions(), [{"destination": {"host": "web.shop.svc", "subset": "v2"}}]
    other = {"metadata": {"name": "beta"}, "spec": {"tcp": [{"route": beta}]}}
    route = replace(mesh.routed(), others=(msgspec.convert(other, VirtualService),))
    assert "another route of VirtualService beta also sends requests to" in route.problem
    mesh.service["spec"]["http"][0]["route"] = beta
    assert "route 'other' of VirtualService web also sends requests to subset 'v2'" in refusal(mesh)


def test_canary_that_loses_its_pods_in_an_upgrade_loses_its_weight_until_it_is_mended() -> None:
    mesh = with_versions()
    mesh.until(lambda: mesh.weights() == [80, 20])
    labels = mesh.rule["spec"]["subsets"][1]["labels"]
    labels["version"] = "v2"
    for _ in range(10):
        mesh.reconcile()
        assert mesh.weights() == [100, 0]
    assert mesh.world.condition("Ready") == ("False", "RouteNotFound")
    del labels["version"]
    mesh.until(mesh.is_restored)
    assert mesh.world.condition("Ready")[0] == "True"
