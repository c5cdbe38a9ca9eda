"""spec.progressDeadlineSeconds: when an upgrade is reported as stalled."""

from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.resource_status import Weights
from hotupgrade_api.strategy import Step
from tests.worlds.stepwise import FOREVER, WINDOW, run, set_pods, silent, stepwise
from tests.worlds.world import GOOD, spec, world


def test_upgrade_without_progress_is_stalled_and_continues_when_pods_respond() -> None:
    w = stepwise(set_pods(2))
    w.put(msgspec.structs.replace(w.find("web-0"), agent=None, agent_error="no answer"))
    w.put(msgspec.structs.replace(w.find("web-1"), agent=None, agent_error="no answer"))
    w.put(msgspec.structs.replace(w.find("web-2"), agent=None, agent_error="no answer"))
    run(w)
    assert w.condition("Ready") == ("False", "Upgrading")
    w.wait(601)
    run(w)
    assert w.condition("Ready") == ("False", "ProgressDeadlineExceeded")
    assert w.condition("Stalled")[0] == "True"
    for name in ("web-0", "web-1", "web-2"):
        w.put(msgspec.structs.replace(world(GOOD).find(name)))
    run(w)
    w.wait(WINDOW)
    run(w)
    assert w.condition("Ready") == ("True", "Upgraded")


def test_pause_step_has_no_deadline() -> None:
    w = stepwise(set_pods(1), Step(pause=FOREVER))
    run(w)
    w.wait(10_000)
    run(w)
    assert w.condition("Stalled")[0] == "False"


@pytest.mark.parametrize("upgrades", [1, 2])
def test_deadline_passes_without_writes_of_the_status(
    upgrades: int,
) -> None:
    w = world(GOOD)
    if upgrades == 2:
        w.settle()
        w.apply(spec(msgspec.structs.replace(GOOD, sha256="4" * 64)))
    run(w)
    w.wait(60)  # the status counts the rollback window down
    run(w)
    written = w.writes
    for _ in range(100):
        w.wait(5)
        w.reconcile()
    assert w.writes == written
    assert w.seen.status.weights == Weights(stable=75, update=25)
    w.wait(200)
    w.reconcile()
    assert w.condition("Stalled") == ("True", "ProgressDeadlineExceeded")


def test_paused_upgrade_has_no_deadline() -> None:
    w = stepwise(set_pods(1), set_pods(2))
    w.reconcile()
    w.request("pause/1")
    run(w)
    w.wait(3600)
    run(w)
    w.request("resume/2")
    w.reconcile()
    assert w.condition("Stalled")[0] == "False"


def test_pod_created_long_after_the_upgrade_is_not_overdue() -> None:
    w = world(GOOD)
    w.settle()
    w.wait(10_000)
    born = msgspec.structs.replace(
        world(GOOD, pods=1).seen.pods[0], name="web-9", uid="web-9", agent=None
    )
    w.seen = replace(w.seen, pods=(*w.seen.pods, born))
    w.reconcile()
    assert w.condition("Stalled")[0] == "False"


def test_stalled_upgrade_is_not_reconciling() -> None:
    w = stepwise(set_pods(1))
    silent(w, "web-0")
    for found in w.seen.pods:
        silent(w, found.name)
    run(w)
    assert w.condition("Reconciling")[0] == "True"
    w.wait(601)
    run(w)
    assert (w.condition("Reconciling")[0], w.condition("Stalled")[0]) == ("False", "True")


def aborting(**more):
    """One pod has the new version, and three do not respond."""
    w = stepwise(set_pods(2))
    w.apply(msgspec.structs.replace(w.seen.spec, progress_deadline_abort=True, **more))
    for name in ("web-0", "web-1", "web-2"):
        w.put(msgspec.structs.replace(w.find(name), agent=None, agent_error="no answer"))
    run(w)
    return w


def test_progress_deadline_abort_rolls_back_at_the_deadline() -> None:
    w = aborting()
    w.wait(590)
    run(w)
    assert w.find("web-3").agent.revision != "image"
    w.wait(11)
    run(w)
    assert w.condition("Ready") == ("False", "ProgressDeadlineExceeded")
    assert w.seen.status.history[-1].message == "the upgrade made no progress for 600 s"
    assert w.find("web-3").agent.revision == "image"


def test_progress_deadline_abort_leaves_a_paused_upgrade_alone() -> None:
    w = aborting()
    w.wait(601)
    w.seen = replace(w.seen, request="pause/1")
    run(w)
    w.wait(10_000)
    w.seen = replace(w.seen, request="resume/2")
    run(w)
    assert w.seen.status.rejected_revision == ""
