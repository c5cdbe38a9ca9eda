"""Upgrades with steps, for tests."""

import msgspec

from hotupgrade_api.handoff import Handoff
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.revision import revision_of
from hotupgrade_api.strategy import Pause, Step, Strategy
from hotupgrade_operator.release.model.observation import PodObservation
from tests.worlds.world import GOOD, World, world

NEW = revision_of(GOOD)


WINDOW = 60


FOREVER = Pause()


def stepwise(*steps: Step, pods: int = 4) -> World:
    strategy = Strategy(max_concurrent="100%", steps=list(steps))
    return world(
        GOOD, pods=pods, strategy=strategy, handoff=Handoff(rollback_window_seconds=WINDOW)
    )


def set_pods(value: int | str) -> Step:
    return Step(set_pods=value)


def set_weight(value: int) -> Step:
    return Step(set_weight=value)


def pause(seconds: int) -> Step:
    return Step(pause=Pause(duration_seconds=seconds))


def run(w: World, times: int = 6) -> None:
    """Some reconciles, in which no time goes by."""
    for _ in range(times):
        w.reconcile()


def weights(w: World) -> list[int]:
    """Of each pod that holds or is done."""
    found = []
    for each in w.seen.pods:
        assert each.agent is not None
        progress = each.agent.progress
        if progress is not None and progress.state is PodState.HOLDING:
            found.append(progress.weight)
        elif progress is not None and progress.state is PodState.COMMITTED:
            found.append(100)
    return found


def silent(w: World, name: str) -> PodObservation:
    """As it was before."""
    before = w.find(name)
    w.put(msgspec.structs.replace(before, agent=None, agent_error="no answer"))
    return before
