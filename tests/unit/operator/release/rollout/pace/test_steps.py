"""Steps: each upgrades its share of pods, and a restarted operator goes on from the current one."""

from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource_status import Phase
from hotupgrade_api.revision import revision_of
from hotupgrade_api.strategy import Step, Strategy
from hotupgrade_operator.features.plan import make_plan
from hotupgrade_operator.release.model.actions import RollBack, SetWeight, StartUpgrade
from tests.worlds.examples import SECOND
from tests.worlds.stepwise import (
    FOREVER,
    NEW,
    WINDOW,
    pause,
    run,
    set_pods,
    set_weight,
    silent,
    stepwise,
    weights,
)
from tests.worlds.world import GOOD, world


def test_set_pods_upgrades_exactly_that_many() -> None:
    w = stepwise(set_pods(1), Step(pause=FOREVER), set_pods("50%"), Step(pause=FOREVER))
    run(w)
    assert weights(w) == [100]
    assert w.condition("Paused") == ("True", "PauseStep")
    assert w.seen.status.phase == Phase.PAUSED
    w.request("promote/1")
    run(w)
    assert weights(w) == [100, 100]
    assert w.seen.status.current_step_index == 3
    assert w.seen.status.weights.update == 50


def test_set_weight_without_set_pods_applies_to_every_pod() -> None:
    w = stepwise(set_weight(10), Step(pause=FOREVER), set_weight(50), Step(pause=FOREVER))
    run(w)
    assert weights(w) == [10] * 4
    assert w.seen.status.weights.update == 10
    w.request("promote/1")
    run(w)
    assert weights(w) == [50] * 4


def test_pause_lasts_for_its_duration() -> None:
    w = stepwise(set_pods(1), pause(300))
    run(w)
    w.wait(299)
    run(w)
    assert (w.seen.status.current_step_index, weights(w)) == (1, [100])
    w.wait(2)
    run(w)
    assert (w.seen.status.current_step_index, weights(w)) == (2, [100] * 4)


def test_no_pod_starts_before_a_first_pause_ends() -> None:
    w = stepwise(Step(pause=FOREVER))
    run(w)
    assert w.started == []
    w.request("promote/1")
    run(w)
    assert weights(w) == [100] * 4


def test_failure_of_a_held_pod_rolls_back_every_pod() -> None:
    w = stepwise(set_weight(10), Step(pause=FOREVER))
    run(w)
    first = w.seen.pods[0]
    w.progress(
        first, state=PodState.FAILED, reason=FailureReason.PROBE_FAILED, message="DOWN", weight=0
    )
    taken_back = {a.pod.name for a in w.reconcile().actions if isinstance(a, RollBack)}
    assert taken_back == {pod.name for pod in w.seen.pods[1:]}
    run(w)
    assert w.revisions() == {"image"}
    assert w.condition("Ready") == ("False", "ProbeFailed")


def test_pod_created_after_the_upgrade_gets_the_stable_revision_without_steps() -> None:
    w = stepwise(set_weight(10))
    run(w)
    w.wait(WINDOW)
    run(w)
    born = msgspec.structs.replace(world(GOOD, pods=1).seen.pods[0], name="web-9", uid="web-9")
    w.seen = replace(w.seen, pods=(*w.seen.pods, born))
    (start,) = (a for a in w.reconcile().actions if isinstance(a, StartUpgrade))
    assert (start.pod.name, start.awaits_promotion) == ("web-9", False)


@pytest.mark.parametrize("is_aborted", [False, True])
def test_pod_that_was_absent_completes_the_stable_revision_during_the_next_release(is_aborted):
    w = stepwise(set_weight(10))
    run(w)
    held = w.find("web-0")
    w.put(msgspec.structs.replace(held, runs=False, ready=False, agent=None))
    w.wait(WINDOW)
    run(w)
    assert w.seen.status.stable_revision == NEW
    w.apply(msgspec.structs.replace(w.seen.spec, artifact=SECOND))
    run(w)
    if is_aborted:
        w.request("abort/1")
        run(w)
    w.put(held)
    run(w)
    assert w.find("web-0").agent.committed_revision == NEW
    w.wait(WINDOW)
    run(w)
    assert w.revisions() == {NEW if is_aborted else revision_of(SECOND)}


@pytest.mark.parametrize("killed_after", range(30))
def test_operator_restarted_between_any_two_actions_continues(killed_after: int) -> None:
    """It had written the status of that reconcile or not, and done a part of its actions."""
    for written in (True, False):
        w = stepwise(set_pods(1), pause(10), set_weight(50), set_pods(3), pause(10))
        carried, killed = 0, False
        for _ in range(60):
            made = make_plan(w.wanted)
            if not killed and carried + len(made.actions) > killed_after:
                killed = True
                before = w.seen.status
                for action in made.actions[: killed_after - carried]:
                    w.carry_out(action)
                if not written:
                    w.seen = replace(w.seen, status=before)
            else:
                carried += len(made.actions)
                w.reconcile()
            w.wait(5)
        assert w.condition("Ready") == ("True", "Upgraded")
        assert sorted(w.started) == sorted(set(w.started))


def test_weights_only_increase_and_set_pods_is_never_exceeded() -> None:
    w = stepwise(set_pods(2), set_weight(10), pause(10), set_weight(50), pause(10))
    before = 0
    for _ in range(40):
        made = w.reconcile()
        if made.memory.current_step_index <= 4 and made.memory.stable_revision != NEW:
            assert len(weights(w)) <= 2
        share = w.seen.status.weights.update
        assert share >= before
        before = share
        w.wait(2)
    assert not [a for a in w.reconcile().actions if isinstance(a, SetWeight)]


@pytest.mark.parametrize("steps", [(2, 1), ("50%", "10%"), (2, "50%", 1)])
def test_decreasing_set_pods_is_refused(steps: tuple[int | str, ...]) -> None:
    w = stepwise(*(set_pods(value) for value in steps))
    run(w)
    assert w.condition("Ready") == ("False", "InvalidSpec")
    assert f"setPods is {steps[-1]}" in w.seen.status.conditions[0].message


def test_unresponsive_canary_does_not_start_another_one() -> None:
    w = stepwise(set_pods(1), Step(pause=FOREVER))
    run(w)
    for _ in range(3):
        before = silent(w, "web-0")
        run(w, 2)
        w.put(before)
        run(w, 2)
    assert len(w.started) == 1


def test_changed_steps_start_from_the_first() -> None:
    w = stepwise(set_pods(1), pause(1), set_pods(2), Step(pause=FOREVER), set_pods("100%"))
    run(w)
    w.wait(2)
    run(w)
    assert w.seen.status.current_step_index == 3
    careful = Strategy(max_concurrent="100%", steps=[set_pods(2), Step(pause=FOREVER)])
    w.apply(msgspec.structs.replace(w.seen.spec, strategy=careful))
    run(w)
    assert (w.seen.status.current_step_index, len(w.started)) == (1, 2)


def test_failure_after_an_unrelated_edit_rolls_back() -> None:
    w = stepwise(set_weight(50), Step(pause=FOREVER))
    run(w)
    w.apply(msgspec.structs.replace(w.seen.spec, progress_deadline_seconds=700))
    run(w)
    w.progress(
        w.find("web-1"), state=PodState.FAILED, reason=FailureReason.PROBE_FAILED, message="DOWN"
    )
    run(w)
    assert w.condition("Ready") == ("False", "ProbeFailed")
