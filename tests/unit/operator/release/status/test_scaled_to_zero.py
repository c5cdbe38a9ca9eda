"""Workloads without replicas: what their next pods start with."""

from dataclasses import replace
from typing import Any

import msgspec
import pytest

from hotupgrade_api.revision import revision_of
from hotupgrade_api.strategy import Pause, Step, Strategy
from hotupgrade_operator.objects.workload import Workload
from tests.worlds.world import BAD, GOOD, World, pod, spec, world

CANARY = Strategy(steps=[Step(set_pods=1), Step(pause=Pause())])


NEXT = msgspec.structs.replace(GOOD, sha256="4" * 64, version="4")


def scaled_to_zero(w: World) -> None:
    w.seen = replace(w.seen, pods=(), workload=Workload(replicas=0))
    w.settle()


def scaled_up(w: World) -> None:
    w.seen = replace(w.seen, pods=(pod("old"),), workload=Workload(replicas=1))
    w.replace_pod(w.find("old"))


def test_first_pod_after_scale_to_zero_runs_the_new_version() -> None:
    w = world(GOOD)
    w.settle()
    scaled_to_zero(w)
    w.apply(spec(NEXT))
    w.settle()
    assert w.condition("Ready") == ("True", "ScaledToZero")
    scaled_up(w)
    assert w.revisions() == {revision_of(NEXT)}, "from its start: it may live for a moment only"
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")
    assert w.seen.status.stable_revision == revision_of(NEXT)


@pytest.mark.parametrize("held", [{"strategy": CANARY}, {"paused": True}], ids=["steps", "paused"])
def test_ready_is_false_if_the_next_pod_boots_the_old_version(held: dict[str, Any]) -> None:
    w = world(GOOD)
    w.settle()
    scaled_to_zero(w)
    w.apply(spec(NEXT, **held))
    w.settle()
    assert w.condition("Ready")[0] == w.condition("Reconciling")[0] == "False"
    w.wait(3600)
    w.reconcile()
    assert w.condition("Stalled")[0] == "False", "nothing is wrong"
    scaled_up(w)
    assert w.revisions() == {revision_of(GOOD)}


def test_bad_version_applied_while_scaled_to_zero_is_rolled_back() -> None:
    w = world(GOOD)
    w.settle()
    scaled_to_zero(w)
    w.apply(spec(BAD))
    w.settle()
    scaled_up(w)
    w.settle()
    w.wait(601)
    w.settle()
    assert w.revisions() == {revision_of(GOOD)}
    assert w.condition("Ready") == ("False", "ProgressDeadlineExceeded")
