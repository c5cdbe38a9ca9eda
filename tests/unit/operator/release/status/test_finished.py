"""The condition Finished, for which a pipeline waits with kubectl alone."""

from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.upgrade_record import FailureLog
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.objects.workload_reader import read_spec
from hotupgrade_operator.release.status.events import events
from tests.worlds.world import BAD, GOOD, World, spec, world


def outcome(w: World) -> tuple[str, str]:
    """What the manual's two commands read. The first prints the first condition's message."""
    ready = w.seen.status.conditions[0]
    assert ready.type == "Ready"
    assert {each.observed_generation for each in w.seen.status.conditions} == {w.seen.generation}
    return w.condition("Finished")[0], ready.status


def test_good_version_has_finished_when_it_is_ready() -> None:
    w = world(None)
    w.settle()
    w.apply(spec(GOOD, paused=True))
    w.settle()
    assert outcome(w) == ("False", "False")
    w.apply(spec(GOOD))
    seen = set()
    for _ in range(20):
        w.reconcile()
        seen.add(outcome(w))
        w.finish()
    assert (seen, outcome(w)) == ({("False", "False"), ("True", "True")}, ("True", "True"))


def test_bad_version_has_finished_at_its_rejection_and_its_fix_begins_again() -> None:
    w = world(BAD)
    w.reconcile()
    w.finish()
    w.reconcile()
    assert outcome(w) == ("True", "False")
    assert "status is 'DOWN'" in w.message("Ready")
    w.apply(spec(GOOD))
    w.reconcile()
    assert outcome(w) == ("False", "False")


def test_workload_may_be_the_next_object_of_the_same_apply() -> None:
    w = world(GOOD, pods=0)
    w.seen = replace(w.seen, workload=Workload(found=False))

    def warnings() -> list[str]:
        before = w.seen
        w.reconcile()
        return [each.reason for each in events(before, w.seen.status) if each.warning]

    assert (warnings(), warnings(), outcome(w)) == ([], [], ("False", "False"))
    w.wait(3)
    assert (warnings(), warnings(), outcome(w)) == (["WorkloadNotFound"], [], ("True", "False"))


def without_pods(labels: dict[str, str], replicas: int = 2) -> World:
    w, app = world(GOOD, pods=0), {"name": "web", "image": "web:1", "command": ["/web"]}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [app]}}
    w.seen = replace(w.seen, workload=replace(read_spec({"template": template}), replicas=replicas))
    return w


@pytest.mark.parametrize("replicas", [0, 2])
def test_missing_label_fails_the_pipeline_unless_the_same_apply_brings_it(replicas: int) -> None:
    w = without_pods({}, replicas)
    w.reconcile()
    assert outcome(w) == ("False", "False")
    w.wait(3)
    w.reconcile()
    assert outcome(w) == ("True", "False")
    assert "add `hotupgrade.io/name: web`" in w.message("Ready")
    assert (w.condition("Stalled"), w.condition("Reconciling")[0]) == (("True", "NoPods"), "False")
    w.seen = replace(w.seen, workload=without_pods({"hotupgrade.io/name": "web"}).seen.workload)
    w.reconcile()
    assert outcome(w) == ("False", "False")


@pytest.mark.parametrize("is_read", [True, False])
def test_crash_has_finished_once_its_log_is_read_or_late(is_read: bool) -> None:
    w = world(None, failure_log_lines=10)
    w.settle()
    w.apply(spec(GOOD, failure_log_lines=10))
    w.reconcile()
    pod = next(each for each in w.seen.pods if w.running(each))
    w.fail(pod, FailureReason.PROCESS_EXITED, "exit status 2")
    w.reconcile()
    assert (w.condition("Stalled")[0], outcome(w)) == ("True", ("False", "False"))
    w.write(msgspec.structs.replace(w.seen.status, failure_log=FailureLog(pod=pod.name)))
    w.reconcile()
    assert outcome(w) == ("False", "False")
    if is_read:
        log = FailureLog(pod=pod.name, note="its lines", lines=["panic: no key", "    main.go:7"])
        w.write(msgspec.structs.replace(w.seen.status, failure_log=log))
    else:
        w.wait(3)
    w.reconcile()
    assert outcome(w) == ("True", "False")
    assert ("its last line: panic: no key" in w.message("Ready")) is is_read


def test_release_has_not_finished_while_pods_without_the_label_serve() -> None:
    w = world(GOOD, pods=1)
    w.change_workload(rolling=True, replicas=2, created_pods=2)
    w.settle()
    assert (w.seen.status.updated_pods, outcome(w)) == (1, ("False", "False"))
    assert "has not replaced all of its earlier pods" in w.message("Ready")
    w.change_workload(rolling=False, created_pods=1)
    w.settle()
    assert outcome(w) == ("True", "True")
    w.change_workload(rolling=True, created_pods=2)  # the watch of pods may be late
    w.reconcile()
    assert outcome(w) == ("True", "True")
