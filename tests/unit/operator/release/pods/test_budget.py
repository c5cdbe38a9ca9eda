"""Stops, steps, repairs and deletions agree on which pods are available."""

import pytest
from msgspec.structs import replace

from hotupgrade_api.handoff import Handoff
from hotupgrade_api.strategy import Pause, Step, Strategy
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.model.observation import PodHealth
from hotupgrade_operator.release.model.wanted import AssessedPod
from hotupgrade_operator.release.pods.budget import Budget
from tests.worlds.followed_image import FOLLOWS
from tests.worlds.stopping_world import CLAIMS, stopping

HAS_PROCESS = (
    PodHealth.UNRESPONSIVE,
    PodHealth.WITHDRAWING,
    PodHealth.WARMING_UP,
    PodHealth.AVAILABLE,
)


def pods(*healths):
    return [
        AssessedPod(f"web-{n}", f"uid-{n}", ready=health in HAS_PROCESS, health=health)
        for n, health in enumerate(healths)
    ]


@pytest.mark.parametrize("health", PodHealth)
def test_only_an_available_peer_leaves_room(health):
    first, _ = both = pods(PodHealth.AVAILABLE, health)
    assert Budget.of(both, 2, 1).allows(first) is (health is PodHealth.AVAILABLE)


@pytest.mark.parametrize(("unavailable", "taken"), [(1, 1), (2, 2), (3, 3)])
def test_unready_pod_needs_no_room_and_each_available_one_takes_a_place(unavailable, taken):
    every = pods(PodHealth.UNREADY, *[PodHealth.AVAILABLE] * 3)
    assert Budget.of(every, 4, unavailable).take(every) == tuple(every[:taken])


def test_ready_pod_that_is_not_available_goes_only_if_enough_others_are():
    every = pods(PodHealth.WARMING_UP, PodHealth.WARMING_UP, PodHealth.AVAILABLE)
    assert Budget.of(every, 3, 1).take(every) == ()
    assert Budget.of(every, 3, 2).take(every) == tuple(every[:2])


def new_pods(w):
    return [pod for pod in w.seen.pods if pod.first_image == "app:2"]


def after_first_pod_of_a_step():
    """The image must roll, and its step wants two pods."""
    strategy = Strategy(steps=[Step(set_pods=2), Step(pause=Pause())])
    w = stopping(FOLLOWS, 3, top=CLAIMS, handoff=Handoff(), strategy=strategy)
    w.differences = {"app:1": "/usr/lib/libssl.so.3 differs"}
    w.settle()
    w.set_image("app:2")
    for _ in range(20):
        if not new_pods(w):
            w.run_pods()
            w.reconcile()
    assert len(new_pods(w)) == 1, w.message("Ready")
    return w, new_pods(w)[0]


def test_step_waits_for_a_successor_that_is_ready_and_silent():
    w, new = after_first_pod_of_a_step()
    w.put(replace(new, agent=None, agent_error="no answer"))
    for _ in range(5):
        w.reconcile()
    assert len(new_pods(w)) == 1
    w.put(new)
    w.settle()
    assert len(new_pods(w)) == 2


def test_step_waits_until_a_load_balancer_has_taken_a_peer_back():
    w, _ = after_first_pod_of_a_step()
    w.put(replace(w.find("web-0"), has_outdated_gate=True, ready_since=format_time(w.now)))
    for _ in range(5):
        w.reconcile()
    assert len(new_pods(w)) == 1
    w.wait(61)
    w.reconcile()
    assert len(new_pods(w)) == 2
