"""The rollback window: the old processes stay until it is over."""

from dataclasses import replace

import msgspec

from hotupgrade_api.strategy import Step, Strategy
from hotupgrade_operator.release.model.actions import Promote
from tests.worlds.stepwise import FOREVER, NEW, WINDOW, run, set_weight, stepwise, weights
from tests.worlds.world import pod


def test_old_processes_stay_until_the_rollback_window_ends() -> None:
    w = stepwise(set_weight(50))
    run(w)
    assert weights(w) == [100] * 4
    assert w.condition("Ready")[0] == "False"
    w.wait(WINDOW - 1)
    assert not [a for a in w.reconcile().actions if isinstance(a, Promote)]
    w.wait(2)
    run(w)
    assert w.condition("Ready") == ("True", "Upgraded")
    assert w.seen.status.stable_revision == NEW
    assert sorted(w.started) == sorted(set(w.started))


def test_pause_added_during_the_window_delays_its_end() -> None:
    w = stepwise(set_weight(50))
    run(w)
    assert w.seen.status.window_started_at
    waits = Strategy(max_concurrent="100%", steps=[set_weight(50), Step(pause=FOREVER)])
    w.apply(msgspec.structs.replace(w.seen.spec, strategy=waits))
    w.wait(WINDOW + 1)
    run(w)
    assert w.seen.status.stable_revision == "image"
    assert w.condition("Paused") == ("True", "PauseStep")


def test_held_pods_have_a_window_after_the_steps_are_removed() -> None:
    w = stepwise(set_weight(10), Step(pause=FOREVER))
    run(w)
    w.apply(msgspec.structs.replace(w.seen.spec, strategy=Strategy(max_concurrent="100%")))
    run(w)
    assert weights(w) == [100] * 4
    assert not [a for a in w.reconcile().actions if isinstance(a, Promote)]
    w.wait(WINDOW + 1)
    run(w)
    assert w.condition("Ready") == ("True", "Upgraded")


def test_window_restarts_if_every_pod_is_replaced() -> None:
    w = stepwise(set_weight(50))
    run(w)
    there, w.seen = w.seen.pods, replace(w.seen, pods=())
    run(w)
    w.wait(3600)
    w.seen = replace(w.seen, pods=tuple(pod(f"new-{n}") for n in range(len(there))))
    run(w)
    assert not [a for a in w.reconcile().actions if isinstance(a, Promote)]
    assert weights(w) == [100] * 4
