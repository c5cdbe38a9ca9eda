"""What the operator does while clients keep their connections to an old process."""

from datetime import timedelta

import msgspec
import pytest
from msgspec.structs import astuple, replace

from hotupgrade_agent.upgrade.events import PromoteRequested
from hotupgrade_api.analysis_status import MetricPhase
from hotupgrade_api.handoff import KeptConnections
from hotupgrade_api.launcher_status import (
    LauncherStatus,
    Mode,
    ProcessGeneration,
    ProcessState,
    UpgradeState,
    UpgradeStatus,
)
from hotupgrade_api.pod_connections import PodConnections
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.strategy import Step
from hotupgrade_operator.features.analysis.evaluation import Outcome
from hotupgrade_operator.release.model.actions import Promote, SetWeight
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import AssessedPod
from hotupgrade_operator.release.pods.rollout_state import RolloutState, RolloutStates
from hotupgrade_operator.release.rollout.pace.traffic import proven_ports
from hotupgrade_operator.release.status.events import cut_message
from tests.worlds.analysed_upgrade import ERRORS, FOREVER, INTERVAL, MEASURE, WINDOW, watched


def report(w, **changes):
    w.world.progress(w.world.seen.pods[0], **changes)


def test_analysis_drains_an_old_process_in_use_and_measures_an_interval_later():
    w = watched()
    w.run(3 * INTERVAL)
    assert w.phase() is MetricPhase.SUCCESSFUL
    report(w, old_in_use=True)
    w.asked.clear()
    w.run(1)
    assert [a.weight for a in w.actions if isinstance(a, SetWeight) and a.retire] == [100]
    report(w, retired=True)
    w.run(WINDOW)
    assert (w.asked, w.phase(), w.did(Promote)) == ([], MetricPhase.RUNNING, 0)
    report(w, old_in_use=False)
    w.run(INTERVAL)
    assert w.asked == []
    w.run(3)
    assert [a.prove for a in w.actions if isinstance(a, Promote)] == [True] * 4


def test_analysis_below_weight_100_is_inconclusive_if_the_old_process_has_all_users():
    w = watched(Step(set_weight=10), FOREVER)
    w.run(5)
    report(w, old_in_use=True, unproven=True)
    w.run(2 * INTERVAL)
    assert w.phase() is MetricPhase.INCONCLUSIVE
    assert not any(a.retire for a in w.actions if isinstance(a, SetWeight))


@pytest.mark.parametrize(
    ("outcome", "compare_with", "phase"),
    [
        (Outcome.GOOD, "", MetricPhase.SUCCESSFUL),
        (Outcome.BAD, "", MetricPhase.FAILED),
        (Outcome.NOTHING_TO_COMPARE, "stable", MetricPhase.SUCCESSFUL),
    ],
)
def test_measurements_below_weight_100_do_not_complete_the_upgrade(outcome, compare_with, phase):
    """A scrape reaches either process, and the first bad measurement is within the limit."""
    interval = 2 * WINDOW
    metric = msgspec.structs.replace(
        ERRORS, interval_seconds=interval, count=1, failure_limit=1, compare_with=compare_with
    )
    w = watched(Step(set_weight=10), MEASURE, metric=metric)
    w.run(interval + 10)
    assert w.world.seen.status.current_step_index == 2
    w.outcome = outcome
    w.run(interval - 20)
    assert (w.phase(), w.did(Promote)) == (MetricPhase.RUNNING, 0)
    w.run(2 * interval)
    assert (w.phase(), w.did(Promote) > 0) == (phase, phase is MetricPhase.SUCCESSFUL)


def test_promotion_by_a_person_has_no_probation():
    w = watched()
    w.run(5)
    w.request("promote")
    w.run(2)
    assert [a.prove for a in w.actions if isinstance(a, Promote)] == [False] * 4


def test_probation_is_not_overdue():
    w = watched(Step(set_pods=1), Step(set_pods=2))
    w.run(2)
    for pod in w.world.seen.pods:
        if pod.agent.progress:
            w.world.happen(pod, PromoteRequested(prove=True))
            w.world.go_on(pod, PodState.WATCHING)
            w.world.progress(pod, probation=True)
    w.world.reconcile()
    w.world.now += timedelta(hours=1)
    assert not w.world.reconcile().overdue


def test_status_has_the_connections_of_each_pod_and_the_first_cut_has_an_event():
    w = watched(pods=25)
    w.run(5)
    before = w.world.seen.status
    old = ProcessGeneration(number=1, state=ProcessState.DRAINING, connections=3, cut=2)
    new = ProcessGeneration(number=2, state=ProcessState.SERVING, connections=5)
    for pod in w.world.seen.pods:
        upgrade = UpgradeStatus(
            id=pod.agent.progress.id, state=UpgradeState.FLIPPED, replaces=1, generation=2
        )
        launcher = LauncherStatus(
            sequence=1, mode=Mode.TRANSPARENT, generations=[old, new], upgrade=upgrade
        )
        w.world.change(pod, launcher=launcher)
    w.run(1)
    after = w.world.seen.status
    first = min(pod.name for pod in w.world.seen.pods)
    assert len(after.connections) == 20
    assert after.connections[0] == PodConnections(pod=first, old=3, new=5, cut=2)
    for kept in KeptConnections:
        message = cut_message(before, after, kept)
        assert "lameDuckSeconds" in message
        assert ("keptConnections to Move" in message) is (kept is KeptConnections.LEAVE)
        assert cut_message(after, after, kept) == ""


@pytest.mark.parametrize(("ready", "ports"), [(True, (80,)), (False, ())])
def test_proof_in_one_healthy_pod_is_sent_to_all(ready, ports):
    w = watched()
    w.run(3 * INTERVAL)
    report(w, proven_ports=[80])
    pods = w.world.seen.pods
    assessed = [
        (replace(AssessedPod(*astuple(p)), ready=ready), RolloutState.AWAITING_PROMOTION)
        for p in pods
    ]
    assert proven_ports(Target(pods[0].progress.revision), RolloutStates(assessed)) == ports
    w.run(2 * WINDOW)
    assert [a.proven_ports for a in w.actions if isinstance(a, Promote)] == [(80,)] * 4
