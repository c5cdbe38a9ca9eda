"""A revision holds for one image and one replaced file: what the plan makes of another."""

from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.launcher_status import Base
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.revision import revision_of
from hotupgrade_api.strategy import Pause, Step, Strategy, StrategyType
from hotupgrade_operator.objects.kube.pod_template import Container
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.model.revisions import entry
from tests.worlds.examples import template_of
from tests.worlds.world import BAD, GOOD, World, pod, spec, world


def test_pod_with_another_image_is_not_upgraded() -> None:
    w = world(GOOD)
    w.settle()
    tries = len(w.started)
    w.put(msgspec.structs.replace(pod("web-1", image="app:2")))
    w.settle()
    assert len(w.started) == tries
    assert w.condition("Superseded") == ("True", "OtherImage")


def test_workload_with_another_image_is_ready() -> None:
    w = world(GOOD)
    w.settle()
    for found in w.seen.pods:
        w.put(msgspec.structs.replace(pod(found.name, image="app:2")))
    w.settle()
    assert w.condition("Ready") == ("True", "Superseded")
    assert w.condition("Superseded") == ("True", "OtherImage")
    assert w.condition("Reconciling")[0] == "False"
    assert w.seen.status.stable_revision == revision_of(GOOD)


def test_revision_that_no_pod_ran_does_not_become_stable() -> None:
    w = world(GOOD)
    w.reconcile()
    for found in w.seen.pods:
        w.put(msgspec.structs.replace(pod(found.name, image="app:2")))
    w.settle()
    assert w.seen.status.stable_revision == "image"


def test_revision_requested_again_is_for_the_current_image() -> None:
    w = world(GOOD)
    w.settle()
    for found in w.seen.pods:
        w.put(
            msgspec.structs.replace(pod(found.name, image="app:2"), created="2026-02-01T00:00:00Z")
        )
    other = msgspec.structs.replace(GOOD, sha256="4" * 64)
    w.apply(spec(other))
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")
    w.apply(spec(GOOD))
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")
    assert w.revisions() == {revision_of(GOOD)}


def test_same_image_with_another_file_is_superseded() -> None:
    w = world(GOOD)
    w.settle()
    tries = len(w.started)
    w.change(w.find("web-1"), revision="image", version="", superseded="another sha256")
    w.settle()
    assert len(w.started) == tries
    assert w.condition("Superseded") == ("True", "OtherImage")
    assert w.condition("Ready") == ("True", "Upgraded")


def test_new_revision_waits_for_the_rollout_of_an_image() -> None:
    w = world(GOOD)
    w.seen = replace(
        w.seen, workload=Workload(rolling=True, spec=template_of(Container("web", image="app:2")))
    )
    w.settle()
    assert w.started == []
    assert w.condition("Ready") == ("False", "WorkloadRolling")
    w.seen = replace(w.seen, workload=Workload())
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")


def test_digest_of_the_replaced_file_becomes_part_of_the_base() -> None:
    w = world(GOOD)
    for found in w.seen.pods:
        w.change(found, base=Base(image="app:1", sha256="f" * 64))
    w.settle()
    known = entry(w.seen.status, revision_of(GOOD))
    assert known is not None
    assert known.base == Base(image="app:1", sha256="f" * 64)


def test_removed_artifact_restores_the_program_of_the_image() -> None:
    w = world(GOOD)
    w.settle()
    w.apply(spec(None))
    w.settle()
    assert w.revisions() == {"image"}
    assert w.condition("Ready") == ("True", "Upgraded")


def test_failure_with_a_new_image_rolls_back_to_the_program_of_that_image() -> None:
    """What was stable holds for the image before."""
    w = world(GOOD)
    w.settle()
    for found in w.seen.pods:
        w.change(
            found,
            base=Base(image="app:2"),
            revision="image",
            committed_revision="image",
            version="",
        )
    w.settle()
    other = msgspec.structs.replace(GOOD, sha256="4" * 64)
    w.apply(spec(other))
    w.reconcile()
    w.finish()
    w.reconcile()
    broken = next(p for p in w.seen.pods if World.running(p))
    w.progress(broken, state=PodState.FAILED, reason=FailureReason.PROBE_FAILED, message="DOWN")
    w.settle()
    assert w.revisions() == {"image"}
    assert w.condition("Ready") == ("False", "ProbeFailed")


def test_different_replaced_files_do_not_change_the_base() -> None:
    w = world(GOOD)
    for found in w.seen.pods:
        w.change(found, base=Base(image="app:1", sha256="f" * 64))
    w.change(w.find("web-1"), base=Base(image="app:1", sha256="e" * 64))
    w.settle()
    known = entry(w.seen.status, revision_of(GOOD))
    assert known is not None
    assert (known.base.image, known.base.sha256) == ("app:1", "")


def roll_out(w: World, image: str) -> None:
    """A pod after the other."""
    w.roll_out(image)
    while w.seen.workload.rolling:
        w.reconcile()
        w.finish()
        w.wait(10)
        w.roll_one()


@pytest.mark.parametrize("looks_between", [True, False])
def test_artifact_and_image_in_one_apply_belong_together(
    looks_between: bool,
) -> None:
    w = world(None)
    w.settle()
    w.apply(spec(GOOD))
    if looks_between:
        w.reconcile()
    roll_out(w, "app:2")
    w.settle()
    assert w.revisions() == {revision_of(GOOD)}
    assert w.condition("Ready") == ("True", "Upgraded")
    known = entry(w.seen.status, revision_of(GOOD))
    assert known is not None
    assert known.base == Base(image="app:2")


def test_failure_with_the_old_image_does_not_reject_the_artifact_for_the_new_one() -> None:
    w = world(None)
    w.settle()
    w.apply(spec(GOOD))
    w.reconcile()
    w.roll_out("app:2")
    w.reconcile()
    broken = next(p for p in w.seen.pods if World.running(p))
    w.progress(broken, state=PodState.FAILED, reason=FailureReason.PROBE_FAILED, message="DOWN")
    roll_out(w, "app:2")
    w.settle()
    assert w.revisions() == {revision_of(GOOD)}
    assert w.condition("Ready") == ("True", "Upgraded")


def test_image_rolled_out_during_a_canary_runs_until_the_spec_changes() -> None:
    """What was deployed last runs; and then, what was asked for last."""
    steps = Strategy(steps=[Step(set_pods=1), Step(pause=Pause())])
    w = world(GOOD, strategy=steps)
    w.settle()
    w.wait(600)
    roll_out(w, "app:2")
    w.settle()
    assert w.revisions() == {"image"}
    assert w.condition("Ready") == ("False", "Superseded")
    assert w.condition("Stalled")[0] == "True"
    w.apply(spec(msgspec.structs.replace(GOOD, version="2, again"), strategy=steps))
    w.settle()
    assert w.condition("Paused") == ("True", "PauseStep")
    w.request("promote-full/1")
    w.settle()
    w.wait(61)
    w.settle()
    assert w.revisions() == {revision_of(GOOD)}
    assert w.condition("Ready") == ("True", "Upgraded")


def test_rolling_update_of_the_operator_is_no_image_rollout() -> None:
    """Some clusters rewrite the images of pods, so that none is what the template says. A version
    that fails is taken back all the same."""
    w = world(BAD, strategy=Strategy(type=StrategyType.ROLLING_UPDATE))
    there = replace(w.seen.workload, spec=template_of(Container("web", image="mirror/app:1")))
    w.seen = replace(w.seen, workload=there)
    for _ in range(40):
        w.reconcile()
        w.finish()
        w.roll_one()
        w.wait(25)
    assert w.revisions() == {"image"}
    assert w.condition("Ready") == ("False", "ProgressDeadlineExceeded")
