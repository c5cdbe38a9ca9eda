"""An autoscaler on CPU sets the pace of a release."""

from collections import Counter
from dataclasses import replace

import pytest
from msgspec.structs import replace as changed

from hotupgrade_api.handoff import Handoff, Overlap
from hotupgrade_api.launcher_status import ProcessGeneration, ProcessState
from hotupgrade_api.strategy import EarlyStart, Strategy
from hotupgrade_operator.objects.workload_reader import read_spec
from hotupgrade_operator.release.model.actions import Promote, RollBack, StartUpgrade
from hotupgrade_operator.release.model.features import METRICS_WINDOW_SECONDS, OverlapReading
from tests.worlds.twin_world import twin_world
from tests.worlds.world import GOOD, NOW, world

EARLY = Strategy(early_start=EarlyStart())


def autoscaled(pods_per_start, surge=1, strategy=EARLY, **more):
    w = world(GOOD, strategy=strategy, **more)
    workload = read_spec({"strategy": {"rollingUpdate": {"maxSurge": surge}}})
    w.seen = replace(w.seen, workload=workload, overlap_reading=OverlapReading("", pods_per_start))
    return w


def start_process(w, pod):
    process = ProcessGeneration(number=2, state=ProcessState.SERVING, started_at=w.now.timestamp())
    w.change(pod, launcher=changed(w.find(pod.name).launcher, generations=[process]))


def starts_by_window(w, seconds=120):
    """Every start takes one second."""
    found = Counter()
    for _ in range(seconds):
        for action in w.reconcile().actions:
            if isinstance(action, StartUpgrade):
                start_process(w, action.pod)
                found[(w.now - NOW).total_seconds() // METRICS_WINDOW_SECONDS] += 1
        w.wait(1)
    return [*found.values()]


@pytest.mark.parametrize(
    ("pods_per_start", "surge", "starts"),
    [(0, 1, [4]), (0.25, 1, [4]), (0.3, 1, [3, 1]), (0.9, "50%", [2, 2]), (7, 1, [1, 1, 1, 1])],
)
def test_starts_of_one_window_amount_to_max_surge_but_one_always_goes(
    pods_per_start, surge, starts
):
    w = autoscaled(pods_per_start, surge)
    assert starts_by_window(w) == starts
    w.settle()
    assert (w.rolls, w.condition("Ready")) == ([], ("True", "Upgraded"))


def test_pace_holds_with_any_overlap_and_the_status_names_it():
    w = autoscaled(7, surge=0, handoff=Handoff(overlap=Overlap.ALLOW))
    assert starts_by_window(w, 20) == [1, 1]
    assert "autoscaler" in w.message("Ready")


def test_old_processes_stay_and_a_rollback_does_not_wait():
    w = autoscaled(7)
    starts_by_window(w, 35)
    w.request("abort/1")
    assert not any(pod.progress.retired for pod in w.seen.pods if pod.progress)
    assert sum(isinstance(each, RollBack) for each in w.reconcile().actions) == 3


def test_apps_leave_their_twins_at_the_same_pace():
    w, most = twin_world(strategy=EARLY), 0
    w.seen = replace(w.seen, overlap_reading=OverlapReading("", 7))
    w.set_image("app:2")
    for _ in range(90):
        actions = w.reconcile().actions
        most = max(most, sum(isinstance(each, Promote | StartUpgrade) for each in actions))
        w.run_pods()
        w.wait(1)
    assert (most, w.releases, w.rolls) == (1, [True], [])
