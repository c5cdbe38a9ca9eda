"""Upgrades with an analysis, through the whole plan."""

from dataclasses import replace
from datetime import timedelta

import pytest
from msgspec import structs

from hotupgrade_api.analysis_status import MetricPhase
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource_status import Phase
from hotupgrade_api.strategy import Step
from hotupgrade_operator.features.analysis.evaluation import Outcome
from hotupgrade_operator.release.model.actions import Promote, RollBack
from hotupgrade_operator.release.model.metric_results import PAUSING
from tests.worlds.analysed_upgrade import FOREVER, INTERVAL, MEASURE, NEW, WINDOW, watched


def test_good_measurements_let_the_upgrade_end_after_its_window() -> None:
    w = watched()
    w.run(WINDOW)
    assert w.did(Promote) == 0
    w.run(10)
    assert w.did(Promote) == 4
    assert w.world.seen.status.stable_revision == NEW
    asked = len(w.asked)
    assert asked == WINDOW // INTERVAL
    w.run(3 * INTERVAL)
    assert len(w.asked) == asked


def test_window_lasts_until_every_metric_is_successful() -> None:
    w = watched()
    w.run(INTERVAL + 5)
    assert w.phase() is MetricPhase.RUNNING
    w.world.now += timedelta(seconds=10 * WINDOW)
    w.run(1)
    assert w.did(Promote) == 0
    w.run(2)
    assert w.did(Promote) == 4


def test_queries_name_the_pods_of_the_revision() -> None:
    w = watched(Step(set_pods=2), FOREVER)
    w.run(INTERVAL + 5)
    names = [pod.name for pod in w.world.seen.pods]
    assert [q.query for q in w.asked] == [f'errors{{pod=~"{names[0]}|{names[1]}"}}']


@pytest.mark.parametrize("state", [PodState.FLIPPING, PodState.WATCHING, PodState.COMMITTING])
def test_promoted_pod_is_measured_as_one_with_the_new_version(state):
    w = watched()
    w.run(5)
    first, *others = pods = w.world.seen.pods
    agent = structs.replace(first.agent, progress=structs.replace(first.progress, state=state))
    w.world.seen = replace(w.world.seen, pods=(structs.replace(first, agent=agent), *others))
    w.world.now += timedelta(seconds=INTERVAL)
    (asked,) = w.due(w.world.reconcile())
    assert "|".join(pod.name for pod in pods) in asked.query


def test_nothing_is_measured_before_a_pod_serves() -> None:
    w = watched(FOREVER, Step(set_pods=1))
    w.run(5 * INTERVAL)
    assert w.asked == []
    assert w.world.seen.status.analysis == []


@pytest.mark.parametrize("steps", [(), (Step(set_weight=10), FOREVER), (Step(set_pods=1), MEASURE)])
def test_failed_metric_rolls_back_every_pod(steps: tuple[Step, ...]) -> None:
    w = watched(*steps)
    w.outcome = Outcome.BAD
    w.run(INTERVAL + 5)
    status = w.world.seen.status
    assert w.did(RollBack) == (1 if steps and steps[0].set_pods else 4)
    assert (status.rejected_revision, status.stable_revision) == (NEW, "image")
    assert status.phase == Phase.ABORTED
    ready = w.condition("Ready")
    assert (ready.status, ready.reason) == ("False", "AnalysisFailed")
    assert "errors: it was 0.5" in ready.message
    assert w.condition("Stalled").status == "True"
    assert w.phase() is MetricPhase.FAILED  # still there to be looked at
    asked = len(w.asked)
    w.run(5 * INTERVAL)
    assert len(w.asked) == asked
    assert w.world.seen.status == status


def test_failed_metric_in_the_rollback_window_rolls_back_every_pod() -> None:
    w = watched()
    w.run(WINDOW - 1)
    assert w.world.seen.status.window_started_at
    w.outcome = Outcome.BAD
    w.run(INTERVAL + 5)
    assert w.did(RollBack) == 4
    assert w.condition("Ready").reason == "AnalysisFailed"


def test_retry_restarts_the_metrics() -> None:
    w = watched()
    w.outcome = Outcome.BAD
    w.run(INTERVAL + 5)
    w.request("retry")
    w.outcome = Outcome.GOOD
    w.run(WINDOW + INTERVAL)
    assert w.world.seen.status.stable_revision == NEW


def test_step_waits_for_its_metrics() -> None:
    w = watched(Step(set_pods=1), MEASURE, Step(set_pods="100%"))
    w.run(2 * INTERVAL)
    assert w.world.seen.status.current_step_index == 1
    w.run(6)
    assert w.world.seen.status.current_step_index == 3


def test_paused_upgrade_is_measured() -> None:
    w = watched(Step(set_pods=1), FOREVER)
    w.run(3)
    w.request("pause")
    w.outcome = Outcome.BAD
    w.run(INTERVAL + 5)
    assert w.did(RollBack) == 1


def test_lost_measurement_is_queried_again() -> None:
    w = watched()
    w.run(INTERVAL + 5)
    asked = len(w.asked)
    for _ in range(3):
        w.world.observe(measurements=())
        w.world.now += timedelta(seconds=INTERVAL)
        w.asked += w.due(w.world.reconcile())
    assert len(w.asked) == asked + 3


@pytest.mark.parametrize("outcome", [Outcome.INCONCLUSIVE, Outcome.ERROR])
def test_promote_continues_without_the_metric_that_pauses_the_upgrade(outcome: Outcome) -> None:
    w = watched(Step(set_weight=10), FOREVER)
    w.outcome = outcome
    w.run(5 * INTERVAL)
    assert w.phase() in PAUSING
    w.request("promote")
    w.run(5 * INTERVAL)
    assert w.phase() is MetricPhase.WAIVED
    assert w.world.seen.status.current_step_index == 1  # it held beside the step, which waits still
    w.request("promote")
    w.run(WINDOW + 5)
    assert w.world.seen.status.stable_revision == NEW
