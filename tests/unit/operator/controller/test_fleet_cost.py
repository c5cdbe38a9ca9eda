"""The work of a release grows in proportion to the number of pods."""

import pytest

from hotupgrade_api.strategy import EarlyStart, Strategy
from hotupgrade_operator.controller.act import agent_commands
from hotupgrade_operator.release.delivery.checks.table import delivery
from hotupgrade_operator.release.model.actions import (
    Action,
    Promote,
    RollBack,
    SetWeight,
    StartUpgrade,
)
from tests.calls import Calls, assert_proportional
from tests.worlds.world import GOOD, World, world

PODS = 10
SECONDS = (0, 0, 5, 0, 60, 0)  # after each reconcile: the first wave, and the rollback window


def decide(w: World) -> list[Action]:
    """Also builds the commands, each of which may look at the whole observation."""
    actions = list(w.decide().actions)
    for action in actions:
        match action:
            case StartUpgrade():
                agent_commands.upgrade_command(action, w.planned)
            case SetWeight():
                agent_commands.weight_request(action, w.planned.seen)
            case Promote():
                agent_commands.promote_request(action, w.planned.seen)
            case RollBack():
                agent_commands.rollback_request(action, w.planned.seen)
    return actions


def calls_of_release(pods: int, last_command: type[Action]) -> int:
    # A lookup compares the entries that earlier releases have left, as often as the hash seed
    # happens to cause. Those calls would count.
    delivery.cache_clear()
    strategy = Strategy(early_start=EarlyStart(first_wave_seconds=5), max_concurrent="50%")
    w, calls, sent = world(GOOD, pods, strategy=strategy), Calls(), set()
    for seconds in SECONDS:
        with calls:
            actions = decide(w)
        for action in actions:
            w.carry_out(action)
            sent.add(type(action))
        w.wait(seconds)
        if seconds == max(SECONDS) and last_command is RollBack:
            w.fail(w.find("web-0"))
    assert sent >= {StartUpgrade, SetWeight, last_command}
    return calls.count


@pytest.mark.parametrize("last_command", [Promote, RollBack])
def test_each_further_pod_costs_the_same(last_command: type[Action]) -> None:
    assert_proportional(lambda pods: calls_of_release(pods, last_command), PODS)
