"""A status that was lost counts on from what the agents know: they refuse what seems older."""

from tests.worlds.world import GOOD, World, spec, world


def settle(found: World) -> None:
    for _ in range(20):
        found.reconcile()
        found.finish()


def test_lost_status_continues_with_the_next_attempt() -> None:
    found = world(GOOD)
    settle(found)
    found.apply(spec(None))
    settle(found)
    before = len(found.started)
    found.lose_status()
    found.apply(spec(GOOD))
    settle(found)  # the simulated agents take no older command
    assert len(found.started) > before > 0
