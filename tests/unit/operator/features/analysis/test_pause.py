"""The analysis pauses the upgrade: inconclusive measurements, and errors of Prometheus."""

from dataclasses import replace

import msgspec

from hotupgrade_api.analysis import Analysis
from hotupgrade_api.analysis_status import MetricPhase
from hotupgrade_api.resource_status import Phase
from hotupgrade_api.strategy import Step, StepAnalysis
from hotupgrade_operator.features.analysis.evaluation import Outcome
from hotupgrade_operator.release.model.actions import Promote, RollBack
from tests.worlds.analysed_upgrade import (
    ERRORS,
    FOREVER,
    INTERVAL,
    MEASURE,
    PROVIDER,
    WINDOW,
    watched,
)


def test_inconclusive_metric_pauses_the_upgrade_until_a_person_decides() -> None:
    w = watched(Step(set_pods=1), MEASURE, Step(set_pods="100%"))
    w.outcome = Outcome.INCONCLUSIVE
    w.run(INTERVAL + 5)
    w.outcome = Outcome.GOOD
    w.run(20 * INTERVAL)
    paused = w.condition("Paused")
    assert (paused.status, paused.reason) == ("True", "AnalysisInconclusive")
    assert w.condition("Ready").reason == "Paused"
    assert w.world.seen.status.current_step_index == 1
    assert w.world.seen.status.phase == Phase.PAUSED


def test_resume_restarts_the_metric_and_continues() -> None:
    w = watched(Step(set_pods=1), MEASURE, FOREVER)
    w.outcome = Outcome.INCONCLUSIVE
    w.run(INTERVAL + 5)
    w.request("resume")
    w.outcome = Outcome.GOOD
    w.run(INTERVAL)
    assert w.condition("Paused").status == "False"
    w.run(INTERVAL + 5)
    assert w.world.seen.status.current_step_index == 2


def test_changed_spec_restarts_the_metric() -> None:
    w = watched(Step(set_pods=1), MEASURE, FOREVER)
    w.outcome = Outcome.INCONCLUSIVE
    w.run(INTERVAL + 5)
    w.world.seen = replace(w.world.seen, generation=2)
    w.outcome = Outcome.GOOD
    w.run(2 * INTERVAL + 5)
    assert w.world.seen.status.current_step_index == 2


def test_promote_skips_the_step_that_waits_for_a_metric() -> None:
    w = watched(Step(set_pods=1), MEASURE, FOREVER)
    w.outcome = Outcome.INCONCLUSIVE
    w.run(INTERVAL + 5)
    w.request("promote")
    w.run(2)
    assert w.world.seen.status.current_step_index == 2
    assert w.condition("Paused").reason == "PauseStep"


def test_promote_waives_the_metric_and_keeps_another_step() -> None:
    w = watched(Step(set_pods=1), FOREVER)
    w.outcome = Outcome.INCONCLUSIVE
    w.run(INTERVAL + 5)
    assert w.condition("Paused").reason == "AnalysisInconclusive"
    w.request("promote")
    w.run(2)
    assert w.world.seen.status.current_step_index == 1
    assert w.condition("Paused").reason == "PauseStep"


def test_promote_keeps_a_step_that_waits_for_another_metric() -> None:
    w = watched(Step(set_pods=1), Step(analysis=StepAnalysis(metrics=["latency"])), FOREVER)
    latency = msgspec.structs.replace(ERRORS, name="latency", interval_seconds=1000)
    analysis = Analysis(provider=PROVIDER, metrics=[ERRORS, latency])
    w.world.seen = replace(
        w.world.seen, spec=msgspec.structs.replace(w.world.seen.spec, analysis=analysis)
    )
    w.outcome = Outcome.INCONCLUSIVE
    w.run(INTERVAL + 5)
    w.request("promote")
    w.run(2)
    assert w.world.seen.status.current_step_index == 1
    assert w.condition("Paused").status == "False"


def test_promote_ends_a_paused_rollback_window() -> None:
    w = watched()
    w.outcome = Outcome.INCONCLUSIVE
    w.run(INTERVAL + 5)
    w.request("promote")
    w.run(3)
    assert w.did(Promote) == 4


def test_abort_rolls_back_from_an_inconclusive_metric() -> None:
    w = watched()
    w.outcome = Outcome.INCONCLUSIVE
    w.run(INTERVAL + 5)
    w.request("abort")
    w.run(3)
    assert w.did(RollBack) == 4
    assert w.condition("Ready").reason == "Aborted"
    assert w.condition("Paused").status == "False"


def test_inconclusive_metric_may_still_fail() -> None:
    w = watched()
    w.outcome = Outcome.INCONCLUSIVE
    w.run(INTERVAL + 5)
    w.outcome = Outcome.BAD
    w.run(INTERVAL + 5)
    assert w.did(RollBack) == 4


def test_upgrade_waits_while_prometheus_does_not_respond() -> None:
    w = watched()
    w.outcome = Outcome.ERROR
    w.run(5 * INTERVAL)
    paused = w.condition("Paused")
    assert (paused.status, paused.reason) == ("True", "AnalysisError")
    assert "it was 0.5" in paused.message
    w.run(WINDOW)
    assert w.did(Promote) == 0
    w.outcome = Outcome.GOOD
    w.run(3 * INTERVAL)
    assert w.condition("Paused").status == "False"
    assert w.did(Promote) == 4


def test_waived_metric_restarts_if_a_step_names_it() -> None:
    w = watched(Step(set_weight=10), FOREVER, MEASURE)
    w.outcome = Outcome.INCONCLUSIVE
    w.run(2 * INTERVAL)
    w.request("promote")
    w.run(2)
    w.outcome = Outcome.GOOD
    w.request("promote")
    w.run(4 * INTERVAL)
    assert w.phase() is MetricPhase.SUCCESSFUL
