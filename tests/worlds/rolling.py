"""Pods that need a rolling update, for tests."""

import msgspec

from hotupgrade_api.artifact import Artifact
from hotupgrade_api.revision import revision_of
from tests.worlds.world import GOOD, World, world

NEW = revision_of(GOOD)


def rolled(w: World) -> None:
    """Reconciles while the pods get on, and the workload replaces them, one after the other."""
    for _ in range(20):
        w.reconcile()
        w.finish()
        w.roll_one()
    w.reconcile()


def not_capable(w: World, name: str = "web-1") -> World:
    w.change(w.find(name), hot_capable=False, reason="no seccomp listener")
    return w


def not_injected(w: World) -> World:
    w.put(msgspec.structs.replace(w.find("web-1"), injected=False, agent=None))
    return w


def stable(artifact: Artifact | None = GOOD) -> World:
    w = world(artifact, pods=3)
    w.settle()
    return w


def for_an_hour(w: World) -> None:
    for _ in range(60):
        w.wait(60)
        w.reconcile()
        w.finish()
        w.roll_one()
    w.reconcile()
