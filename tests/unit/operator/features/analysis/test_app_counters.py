"""A query does not pass on counters that are mixed, or only those of the old process."""

import msgspec
import pytest

from hotupgrade_api.analysis_status import MetricPhase
from hotupgrade_api.launcher_status import LauncherStatus, Mode, ProcessGeneration, ProcessState
from hotupgrade_api.request_counts import MetricsPorts
from hotupgrade_api.strategy import Step, Strategy
from hotupgrade_operator.features.analysis.evaluation import Outcome
from hotupgrade_operator.release.status.events import EventReason, events
from tests.worlds.analysed_upgrade import ERRORS, FOREVER, INTERVAL, watched
from tests.worlds.world import GOOD, world

OWN, SHARED = MetricsPorts(own=[9090]), MetricsPorts(shared=[8080])
OF_APP = 'sum(rate(http_requests_total{pod=~"$(pods)", path!="version="}[1m]))'
BY_VERSION = 'sum(rate(http_requests_total{app_version="2"}[1m]))'
OF_PROXY = 'sum(rate(istio_requests_total{pod=~"$(pods)"}[1m]))'


def with_ports(w, ports):
    w.run(3)
    for pod in w.world.seen.pods:
        w.world.change(pod, metrics_ports=ports)


@pytest.mark.parametrize(
    ("step", "ports", "query", "outcome", "phase"),
    [
        (Step(set_weight=10), OWN, OF_APP, Outcome.GOOD, MetricPhase.INCONCLUSIVE),
        (Step(set_weight=10), OWN, BY_VERSION, Outcome.BAD, MetricPhase.INCONCLUSIVE),
        (Step(set_weight=10), SHARED, OF_APP, Outcome.GOOD, MetricPhase.INCONCLUSIVE),
        (Step(set_weight=10), SHARED, "rate(errors[1m])", Outcome.GOOD, MetricPhase.INCONCLUSIVE),
        (Step(set_weight=10), SHARED, BY_VERSION, Outcome.GOOD, MetricPhase.SUCCESSFUL),
        (Step(set_weight=10), OWN, OF_PROXY, Outcome.GOOD, MetricPhase.SUCCESSFUL),
        (Step(set_pods=1), OWN, OF_APP, Outcome.GOOD, MetricPhase.SUCCESSFUL),
        (Step(set_weight=10), SHARED, OF_APP, Outcome.BAD, MetricPhase.FAILED),
    ],
)
def test_result_of_a_query_at_a_step(step, ports, query, outcome, phase):
    w = watched(step, FOREVER, metric=msgspec.structs.replace(ERRORS, query=query))
    w.outcome = outcome
    with_ports(w, ports)
    w.run(3 * INTERVAL)
    assert w.phase() is phase
    if phase is MetricPhase.INCONCLUSIVE:
        assert "setPods" in w.world.seen.status.analysis[0].message


@pytest.mark.parametrize(("started_at", "warnings"), [(1.0, 1), (1e10, 0)], ids=["warm", "fresh"])
def test_return_of_the_scrapes_to_the_old_process_has_one_event(started_at, warnings):
    w, found = watched(), []
    w.outcome = Outcome.BAD
    with_ports(w, SHARED)
    serving = ProcessGeneration(number=1, state=ProcessState.SERVING, started_at=started_at)
    launcher = LauncherStatus(sequence=1, mode=Mode.TRANSPARENT, generations=[serving])
    for _ in range(3 * INTERVAL):
        for pod in w.world.seen.pods:
            w.world.change(pod, launcher=launcher)
        seen = w.world.seen
        w.run(1)
        found += events(seen, w.world.seen.status)
    assert sum(each.reason == EventReason.COUNTERS_JUMP for each in found) == warnings


@pytest.mark.parametrize(
    ("weight", "ports", "warnings"), [(10, SHARED, 1), (10, OWN, 0), (100, SHARED, 0)]
)
def test_weight_that_mixes_the_counters_has_one_event(weight, ports, warnings):
    w, found = world(GOOD, strategy=Strategy(steps=[Step(set_weight=weight), FOREVER])), []
    for _ in range(20):
        for pod in w.seen.pods:
            w.change(pod, metrics_ports=ports)
        seen = w.seen
        w.reconcile()
        found += events(seen, w.seen.status)
        w.wait(1)
    assert w.seen.status.current_step_index == 1
    assert sum(each.reason == EventReason.COUNTERS_JUMP for each in found) == warnings
