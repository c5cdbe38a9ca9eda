"""spec.strategy.earlyStart: all pods start at once, flip in waves, and share one window."""

from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.handoff import Handoff, HandoffMode, Signalling, SignalProfile
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.strategy import EarlyStart, Step, Strategy
from hotupgrade_operator.controller.act.agent_commands import upgrade_command, weight_request
from hotupgrade_operator.objects.workload_reader import read_spec
from hotupgrade_operator.release.model.actions import Promote, SetWeight, StartUpgrade
from hotupgrade_operator.release.status.waits import wait_left
from hotupgrade_operator.release.wanted.validation import spec_problem
from tests.worlds.stepwise import FOREVER, NEW, run, set_pods, weights
from tests.worlds.world import BAD, GOOD, World, spec, world


def early(first_wave_seconds=5, steps=(), artifact=GOOD) -> World:
    """Eight pods, so four waves of two."""
    early_start = EarlyStart(first_wave_seconds=first_wave_seconds)
    return world(artifact, pods=8, strategy=Strategy(early_start=early_start, steps=list(steps)))


def commanded(w: World, kind: type) -> list[str]:
    return [action.pod.name for action in w.reconcile().actions if isinstance(action, kind)]


def test_all_start_at_once_and_only_the_first_wave_gets_users() -> None:
    w = early()
    assert len(commanded(w, StartUpgrade)) == 8
    run(w)
    w.wait(4.9)
    run(w)
    assert weights(w) == [100, 100, 0, 0, 0, 0, 0, 0]
    status = w.seen.status
    assert (status.updated_pods, status.weights.update, status.remaining_seconds) == (2, 25, 10)


def test_later_waves_follow_each_flip_and_every_old_process_stays_for_the_window() -> None:
    w = early()
    run(w)
    w.wait(5)
    waves = [commanded(w, SetWeight) for _ in range(4)]
    assert waves == [["web-2", "web-3"], ["web-4", "web-5"], ["web-6", "web-7"], []]
    assert (w.seen.status.weights.update, w.seen.status.remaining_seconds) == (100, 60)
    w.wait(59)
    assert commanded(w, Promote) == []
    assert w.seen.status.remaining_seconds == 10
    w.wait(1)
    assert len(commanded(w, Promote)) == 8
    run(w)
    assert w.condition("Ready") == ("True", "Upgraded")
    assert (w.seen.status.stable_revision, w.seen.status.remaining_seconds) == (NEW, 0)


@pytest.mark.parametrize(
    ("written", "min_ready_seconds", "follows"),
    [({}, 0, True), ({}, 1, False), ({"firstWaveSeconds": 1}, 0, False)],
)
def test_first_wave_ends_with_its_first_users_unless_a_time_is_written(
    written, min_ready_seconds, follows
) -> None:
    w = early(msgspec.convert(written, EarlyStart).first_wave_seconds)
    w.seen = replace(w.seen, workload=read_spec({"minReadySeconds": min_ready_seconds}))
    run(w)
    assert weights(w) == [100] * 2 + [0] * 6
    w.progress(w.find("web-1"), answered=True)
    run(w)
    assert weights(w) == [100] * 2 + [100 * follows] * 6


@pytest.mark.parametrize(
    ("progress", "is_told"),
    [
        ({"answered": True}, True),
        ({}, False),
        ({"answered": True, "revision": "another"}, False),
        ({"answered": True, "state": PodState.FAILED}, False),  # in an earlier attempt
    ],
)
def test_later_waves_learn_that_a_pod_has_answered_users(progress, is_told) -> None:
    w = early()
    run(w)
    w.progress(w.find("web-0"), **progress)
    action = SetWeight(w.find("web-7"), "u", NEW, 100)
    assert weight_request(action, w.seen).answered is is_told


def test_first_wave_without_users_ends_after_a_second() -> None:
    w = early(EarlyStart().first_wave_seconds)
    run(w)
    w.wait(1)
    run(w)
    assert weights(w) == [100] * 8


def test_users_of_one_pod_do_not_end_a_first_wave_that_is_incomplete() -> None:
    w = early(EarlyStart().first_wave_seconds)
    w.reconcile()
    w.progress(w.find("web-0"), weight=100, answered=True)
    assert commanded(w, SetWeight) == ["web-1"]


def test_operator_knows_when_the_first_wave_and_the_window_end() -> None:
    w = early()
    for seconds in (5, 60):
        run(w)
        w.wait(seconds - 0.25)
        assert wait_left(w.wanted, w.seen.status, w.now) == pytest.approx(0.25)
        w.wait(0.25)
    assert wait_left(w.wanted, w.seen.status, w.now) == 0


def test_weight_that_has_not_taken_effect_keeps_its_place_in_the_wave() -> None:
    w = early()
    w.reconcile()
    for name in ("web-6", "web-7"):
        w.progress(w.find(name), commands=1)
    assert commanded(w, SetWeight) == ["web-6", "web-7"]


def test_failure_in_the_first_wave_never_reaches_the_users_of_other_pods() -> None:
    w = early()
    run(w)
    w.progress(w.find("web-0"), state=PodState.FAILED, reason=FailureReason.PROCESS_EXITED)
    w.change(w.find("web-0"), revision="image")
    w.wait(5)
    assert commanded(w, SetWeight) == []
    w.settle()
    assert w.revisions() == {"image"}
    assert w.condition("Ready") == ("False", "ProcessExited")


def test_version_that_fails_its_dark_probe_is_rejected() -> None:
    w = early(artifact=BAD)
    w.settle()
    assert (w.revisions(), w.seen.status.weights.update) == ({"image"}, 0)


def test_pause_stops_the_waves_and_promote_ends_the_first_one() -> None:
    w = early(first_wave_seconds=3600)
    run(w)
    w.wait(1000)
    run(w)
    assert w.condition("Stalled")[0] == "False", "the first wave has no deadline"
    w.request("promote/1")
    w.reconcile()
    w.request("pause/2")
    run(w)
    assert weights(w) == [100] * 4 + [0] * 4


def test_with_steps_only_the_pods_of_the_step_start() -> None:
    w = early(steps=[set_pods(5), Step(pause=FOREVER)])
    assert len(commanded(w, StartUpgrade)) == 5
    run(w)
    assert weights(w) == [100] * 5


def test_pod_that_lacks_resources_does_not_keep_the_others_in_their_window() -> None:
    w = early(first_wave_seconds=0)
    w.reconcile()
    shortage = {"state": PodState.FAILED, "reason": FailureReason.RESOURCE_SHORTAGE}
    w.progress(w.find("web-7"), finished_at=w.now.timestamp(), **shortage)
    run(w)
    w.wait(60)
    assert len(commanded(w, Promote)) == 7


def test_upgrade_ends_if_the_field_is_removed_meanwhile() -> None:
    w = early()
    run(w)
    w.apply(spec(GOOD))
    run(w)
    w.wait(60)
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")


@pytest.mark.parametrize(("w", "seconds"), [(early(), 0.1), (world(GOOD), None)])
def test_dark_probes_are_quicker_only_with_the_field(w: World, seconds) -> None:
    start = next(action for action in w.decide().actions if isinstance(action, StartUpgrade))
    assert upgrade_command(start, w.wanted).dark_probe_seconds == seconds


def test_mode_signal_is_refused() -> None:
    handoff = Handoff(mode=HandoffMode.SIGNAL, signal=Signalling(profile=SignalProfile.NGINX))
    wanted = msgspec.structs.replace(early().seen.spec, handoff=handoff)
    assert "earlyStart is set: must not be set in mode Signal" in spec_problem(wanted)
