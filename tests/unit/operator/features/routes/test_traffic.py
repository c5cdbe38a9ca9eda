"""The weights of routes during an upgrade, with both providers."""

from collections.abc import Callable
from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.resource_status import Phase
from hotupgrade_api.revision import revision_of
from hotupgrade_api.strategy import Step, Strategy
from hotupgrade_operator.release.model.features import CANARY, STABLE
from hotupgrade_operator.release.rollout.pace.step_share import route_has_weight
from tests.worlds.gateway_world import gateway_world
from tests.worlds.mesh_world import mesh_world
from tests.worlds.routed_world import RoutedWorld
from tests.worlds.world import BAD, GOOD, pod, spec

pytestmark = pytest.mark.parametrize("make", [mesh_world, gateway_world], ids=["mesh", "gateway"])
Make = Callable[..., RoutedWorld]


def test_each_step_shifts_the_route_and_the_end_restores_it(make: Make) -> None:
    routed = make(10, 50)
    routed.until(lambda: routed.world.seen.status.phase == Phase.UPGRADING)
    routed.until(lambda: routed.world.seen.status.current_step_index == 2)
    routed.until(lambda: routed.weights() == [0, 100])
    routed.until(routed.is_restored)
    assert routed.shares == [0, 10, 25, 50, 100, 0]  # more only as more pods are there
    assert routed.weights() == [100, 0]
    assert routed.world.seen.status.phase == Phase.STABLE
    assert routed.world.revisions() == {revision_of(GOOD)}


def test_weights_wait_until_the_proxies_know_the_pods(make: Make) -> None:
    routed = make(10, settled=False)
    for _ in range(20):
        routed.reconcile()
    assert routed.weights() == [100, 0]
    routed.settled = True
    routed.until(lambda: routed.weights() == [90, 10])


def test_restarted_operator_keeps_the_weights(make: Make) -> None:
    routed = make(50)
    routed.world.seen.spec.strategy.steps.append(Step(set_weight=60))
    routed.until(lambda: routed.weights() == [50, 50])
    routed.settled = False  # as after a restart
    for _ in range(5):
        routed.reconcile()
    assert routed.weights() == [50, 50]


def test_last_stable_pod_keeps_its_label_until_the_stable_track_is_unbound(make: Make) -> None:
    routed = make(50)
    routed.until(lambda: routed.weights() == [0, 100])
    assert {p.revision_label for p in routed.world.seen.pods} == {"image", revision_of(GOOD)}
    routed.until(lambda: routed.revision(STABLE) is None)
    routed.settled = False
    for _ in range(5):
        routed.reconcile()
    assert {p.revision_label for p in routed.world.seen.pods} == {"image", revision_of(GOOD)}
    assert routed.weights() == [0, 100]
    routed.settled = True
    routed.until(lambda: {p.revision_label for p in routed.world.seen.pods} == {revision_of(GOOD)})


def test_step_is_reached_if_scaling_down_left_only_new_pods(make: Make) -> None:
    routed = make(50)
    routed.until(lambda: routed.weights() == [0, 100])
    routed.look()
    seen = routed.world.wanted.seen
    assert not route_has_weight(seen, 50)
    new = tuple(p for p in seen.pods if p.revision_label == revision_of(GOOD))
    assert route_has_weight(replace(seen, pods=new), 50)


@pytest.mark.parametrize("weight", [10, 100])
def test_abort_removes_the_weight_before_the_pods_and_restores_the_route(
    weight: int, make: Make
) -> None:
    routed = make(weight)
    routed.until(lambda: routed.weights() == [100 - weight, weight])
    routed.world.request("abort/1")
    routed.until(lambda: routed.weights() == [100, 0])
    routed.until(routed.is_restored)
    assert routed.world.revisions() == {"image"}


def test_abort_with_only_new_pods_restores_the_route(make: Make) -> None:
    routed = make(100)
    routed.world.seen.spec.strategy.steps.append(Step(set_weight=100))
    routed.until(lambda: {p.revision_label for p in routed.world.seen.pods} == {revision_of(GOOD)})
    routed.world.request("abort/1")
    routed.until(routed.is_restored)
    assert routed.weights() == [100, 0]
    assert routed.world.revisions() == {"image"}


def test_abort_below_100_percent_shifts_the_route_in_the_same_reconcile(make: Make) -> None:
    routed = make(50)
    routed.until(lambda: routed.weights() == [50, 50])
    routed.world.request("abort/1")
    routed.reconcile()
    assert routed.weights() == [100, 0]


def test_abort_with_only_new_pods_shifts_the_route_in_the_same_reconcile(make: Make) -> None:
    routed = make(100)
    routed.world.seen.spec.strategy.steps.append(Step(set_weight=100))
    routed.until(lambda: {p.revision_label for p in routed.world.seen.pods} == {revision_of(GOOD)})
    routed.world.request("abort/1")
    routed.reconcile()
    assert routed.weights() == [100, 0]


def test_canary_without_ready_pods_gets_no_weight(make: Make) -> None:
    routed = make(10)
    routed.until(lambda: routed.weights() == [90, 10])
    canary = next(p for p in routed.world.seen.pods if p.revision_label == revision_of(GOOD))
    routed.world.put(msgspec.structs.replace(canary, ready=False))
    routed.look()
    made = routed.world.reconcile()
    weights = [
        o["value"] for a in routed.world.patched for o in a.operations if "weight" in o["path"]
    ]
    assert weights[-2:] == [100, 0], made.actions


def test_another_revision_during_an_upgrade_starts_at_weight_0(make: Make) -> None:
    routed = make(50)
    routing = routed.world.seen.spec.traffic_routing
    routed.until(lambda: routed.weights() == [50, 50])
    strategy = Strategy(steps=[Step(set_weight=50)])
    other = msgspec.structs.replace(BAD, sha256="4" * 64)
    routed.world.apply(spec(other, strategy=strategy, traffic_routing=routing))
    routed.until(lambda: routed.weights() == [100, 0])
    routed.until(lambda: routed.weights() == [50, 50])
    assert routed.revision(CANARY) == revision_of(other)


def test_new_image_during_an_upgrade_unbinds_the_tracks(make: Make) -> None:
    routed = make(50)
    routed.until(lambda: routed.weights() == [50, 50])
    old = routed.world.seen.pods
    routed.world.seen = replace(routed.world.seen, pods=(*old, pod("new", "app:2")))
    routed.until(routed.is_restored)
    assert routed.weights() == [100, 0]


def test_route_is_not_shifted_with_one_pod(make: Make) -> None:
    routed = make(50, pods=1)
    routed.until(lambda: routed.world.seen.status.phase == Phase.STABLE)
    assert (routed.weights(), routed.has_annotation()) == ([100, 0], False)
    assert routed.world.revisions() == {revision_of(GOOD)}


def test_route_that_the_spec_no_longer_names_is_restored(make: Make) -> None:
    routed = make(50)
    routed.until(lambda: routed.weights() == [50, 50])
    routed.world.apply(spec(None))
    routed.until(routed.is_restored)
    assert routed.weights() == [100, 0]


def test_canary_gets_its_weight_if_all_pods_are_newer_than_a_restart(make: Make) -> None:
    routed = make(10)
    w, canary = routed.world, routed.world.seen.spec
    w.apply(spec(None))
    w.request("restart/1")
    w.settle()
    for each in w.seen.pods:
        w.replace_pod(each)
    w.settle()
    w.apply(canary)
    routed.until(lambda: routed.weights() == [90, 10])
