"""The status shows who gets new connections, and how long the present wait lasts."""

from tests.worlds.stepwise import pause, run, set_weight, stepwise
from tests.worlds.world import GOOD, World, world


def shown(w: World) -> tuple[int, int]:
    w.reconcile()
    return w.seen.status.weights.update, w.seen.status.remaining_seconds


def test_pods_in_their_rollback_window_count() -> None:
    w = world(GOOD)
    assert shown(w) == (0, 0)
    assert shown(w) == (25, 60)
    w.wait(45)
    assert shown(w) == (25, 20)
    w.finish()
    assert shown(w) == (25, 0)
    assert shown(w) == (50, 60)
    w.settle()
    assert shown(w) == (100, 0)


def test_timed_pause_counts_down() -> None:
    w = stepwise(set_weight(10), pause(300))
    run(w)
    w.wait(100)
    assert shown(w) == (10, 200)


def test_after_a_rollback_no_user_is_on_the_new_version() -> None:
    w = stepwise(set_weight(10), pause(300))
    run(w)
    w.request("abort/1")
    assert shown(w) == (10, 0)
    w.settle()
    assert shown(w) == (0, 0)
