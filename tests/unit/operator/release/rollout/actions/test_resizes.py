"""spec.handoff.resources Resize: memory for the second process."""

from datetime import timedelta

import msgspec
import pytest

from hotupgrade_api.handoff import Handoff, HandoffResources
from hotupgrade_api.strategy import Strategy, StrategyType
from hotupgrade_operator.objects.pod import Pod
from hotupgrade_operator.objects.records.enlargement import (
    CannotEnlarge,
    Memory,
    enlarge,
    read_enlargement,
    same_memory,
)
from hotupgrade_operator.release.model.actions import Enlarge, GiveBack, StartUpgrade
from tests.worlds.resized_world import MIB, RESIZE, ResizedWorld, container, resized_world
from tests.worlds.world import BAD, GOOD, NOW, world

HOT_ONLY = Strategy(type=StrategyType.HOT_ONLY)
ENOUGH = 172  # MiB: two processes of which one is 50 % larger than 60 MiB, and the margin


def one_pod(**more: object) -> ResizedWorld:
    return resized_world(world(GOOD, pods=1, **{"handoff": RESIZE, **more}))


def steps(w: ResizedWorld) -> list[type]:
    """The kinds of actions that the next reconcile carries out, without the labels."""
    kinds = (Enlarge, GiveBack, StartUpgrade)
    return [type(action) for action in w.reconcile().actions if isinstance(action, kinds)]


def test_container_is_enlarged_for_the_upgrade_and_gets_its_memory_back() -> None:
    w = one_pod()
    assert steps(w) == [Enlarge]
    assert w.resized == [("web-0", ENOUGH)]
    assert steps(w) == [StartUpgrade]
    w.finish()
    assert steps(w) == []  # the old process is drained
    w.drain()
    assert steps(w) == [GiveBack]
    assert w.resized == [("web-0", ENOUGH), ("web-0", 100)]
    w.reconcile()
    assert w.condition("Ready") == ("True", "Upgraded")
    assert steps(w) == []
    assert w.rolls == []


def test_container_with_enough_memory_is_left_alone() -> None:
    w = one_pod()
    w.set_limit(w.find("web-0"), ENOUGH)
    assert steps(w) == [StartUpgrade]


@pytest.mark.parametrize("resources", [HandoffResources.CHECK, HandoffResources.IGNORE])
def test_container_is_left_alone_unless_the_spec_asks_for_it(resources: HandoffResources) -> None:
    w = one_pod(handoff=Handoff(resources=resources), strategy=HOT_ONLY)
    assert Enlarge not in steps(w)


def test_operator_that_is_killed_at_any_step_goes_on() -> None:
    """It is killed between the annotation and the resize, too: the record is there, and the limit
    is the old one."""
    w = one_pod()
    w.busy = True
    for _ in range(3):
        w.decide()
        assert steps(w) == [Enlarge]
        w.forget()
    assert w.resized == []
    w.busy = False
    assert steps(w) == [Enlarge]
    for expected in (StartUpgrade, GiveBack):
        w.forget()
        w.decide()
        assert steps(w) == [expected]
        w.finish()
        w.drain()
    assert w.resized == [("web-0", ENOUGH), ("web-0", 100)]
    assert len(w.started) == 1


def test_only_as_many_containers_are_enlarged_as_pods_are_upgraded_at_a_time() -> None:
    names = [f"web-{number}" for number in range(4)]
    w = resized_world(world(GOOD, handoff=RESIZE, strategy=Strategy(max_concurrent=1)), names)
    w.busy = True
    for _ in range(3):
        w.reconcile()
    assert [found.name for found in w.seen.pods if found.enlargement] == ["web-0"]


PROBLEMS = {
    "pending": "Deferred: Node didn't have enough resource: memory",
    "denied": "403 exceeded quota: memory",
}


INFEASIBLE = "Infeasible: Node didn't have enough capacity: memory"


@pytest.mark.parametrize("problem", [PROBLEMS["pending"], INFEASIBLE])
def test_problem_of_the_kubelet_is_read_from_the_pod(problem: str) -> None:
    reason, _, message = problem.partition(": ")
    pending = {"type": "PodResizePending", "status": "True", "reason": reason, "message": message}
    metadata = {"namespace": "default", "name": "web-0", "uid": "u0"}
    pod = msgspec.convert({"metadata": metadata, "status": {"conditions": [pending]}}, Pod)
    assert pod.resize_problem == problem


@pytest.mark.parametrize(("kind", "problem"), [*PROBLEMS.items(), ("pending", INFEASIBLE)])
def test_container_that_cannot_be_enlarged_is_treated_as_with_check(
    kind: str, problem: str
) -> None:
    w = one_pod(strategy=HOT_ONLY)
    setattr(w, kind, problem)
    assert steps(w) == [Enlarge]
    assert steps(w) == [GiveBack]
    w.reconcile()
    assert steps(w) == []
    assert (w.started, w.find("web-0").enlargement) == ([], None)
    assert w.condition("Ready") == ("False", "Preflight")
    assert w.condition("Preflight") == ("False", "MemoryHeadroom")
    assert problem in w.message("Ready")


def test_pods_that_cannot_be_enlarged_get_a_rolling_update() -> None:
    w = one_pod()
    w.pending = PROBLEMS["pending"]
    for _ in range(2):
        w.reconcile()
    assert w.condition("Fallback") == ("True", "MemoryHeadroom")
    assert PROBLEMS["pending"] in w.message("Fallback")
    assert len(w.rolls) == 1


def test_kubelet_that_does_nothing_is_not_waited_for_forever() -> None:
    w = one_pod(strategy=HOT_ONLY)
    w.busy = True
    w.reconcile()
    w.wait(59)
    assert steps(w) == [Enlarge]
    w.wait(1)
    assert steps(w) == [GiveBack]
    w.reconcile()
    assert "the kubelet has not done it within 60 s" in w.message("Ready")


@pytest.mark.parametrize(("strategy", "then"), [(HOT_ONLY, StartUpgrade), (Strategy(), GiveBack)])
def test_process_that_fits_barely_starts_without_more_memory_only_if_it_cannot_roll(strategy, then):
    w = one_pod(strategy=strategy)
    w.set_limit(w.find("web-0"), 140)  # room for 62 MiB
    w.denied = PROBLEMS["denied"]
    assert steps(w) == [Enlarge]
    assert steps(w) == [then]


@pytest.mark.parametrize("change", [{"paused": True}, {"artifact": None}], ids=["paused", "undone"])
def test_memory_is_given_back_if_the_upgrade_does_not_begin(change: dict[str, object]) -> None:
    w = one_pod(strategy=HOT_ONLY)
    w.reconcile()
    w.apply(msgspec.structs.replace(w.seen.spec, **change))
    assert steps(w) == [GiveBack]


def test_memory_is_given_back_if_the_spec_no_longer_asks_for_it() -> None:
    w = one_pod(strategy=HOT_ONLY)
    w.busy = True
    w.reconcile()
    w.apply(msgspec.structs.replace(w.seen.spec, handoff=Handoff()))
    assert steps(w) == [GiveBack]
    assert steps(w) == []


def test_memory_is_given_back_after_a_rollback() -> None:
    w = resized_world(world(BAD, pods=1, handoff=RESIZE))
    w.reconcile()
    assert steps(w) == [StartUpgrade]
    w.finish()
    assert steps(w) == []
    w.drain()
    assert steps(w) == [GiveBack]
    assert w.condition("Ready")[1] == "ProbeFailed"


def test_next_upgrade_waits_until_the_kubelet_has_taken_the_memory() -> None:
    """Meanwhile, the launcher reports the limit for two processes."""
    w = one_pod()
    w.put(msgspec.structs.replace(w.find("web-0"), resizing=True))
    w.set_limit(w.find("web-0"), ENOUGH)
    assert steps(w) == []
    w.forget()
    assert steps(w) == [StartUpgrade]


def test_preflight_says_how_much_memory_is_added() -> None:
    w = one_pod()
    w.decide()
    (found,) = (each for each in w.seen.status.preflight if each.check == "MemoryHeadroom")
    assert (found.level, found.pod) == ("Pass", "web-0")
    assert "the container gets 72 MiB more" in found.message
    w = one_pod(strategy=HOT_ONLY)
    w.put(
        msgspec.structs.replace(
            w.find("web-0"), resize_refused="install the chart with resize.enabled: true"
        )
    )
    w.reconcile()
    assert w.condition("Preflight") == ("False", "MemoryHeadroom")
    assert "install the chart with resize.enabled: true" in w.message("Preflight")


@pytest.mark.parametrize(
    ("requests", "limits", "enlarged"),
    [
        ("100Mi", "100Mi", Memory("172Mi", "172Mi")),  # a Guaranteed pod stays one
        ("32Mi", "100Mi", Memory("104Mi", "172Mi")),
        ("100M", "100M", Memory("172Mi", "172Mi")),
        ("1k", "100Mi", Memory(str(1000 + 72 * MIB), "172Mi")),
    ],
)
def test_request_is_raised_by_as_much_as_the_limit(
    requests: str, limits: str, enlarged: Memory
) -> None:
    note = enlarge(container(requests, limits), ENOUGH * MIB, NOW)
    assert (note.original, note.enlarged) == (Memory(requests, limits), enlarged)
    assert read_enlargement(msgspec.json.encode(note).decode()) == note


@pytest.mark.parametrize(
    ("found", "why"),
    [
        (container(policy="RestartContainer"), "must be NotRequired"),
        (container(limits=""), "no memory limit"),
        (container(limits="1Gi"), "has not applied the memory limit 1Gi"),
    ],
)
def test_container_that_a_resize_would_harm_is_not_enlarged(found: object, why: str) -> None:
    with pytest.raises(CannotEnlarge, match=why):
        enlarge(found, ENOUGH * MIB, NOW + timedelta(hours=1))


def test_memory_is_compared_by_its_amount() -> None:
    assert same_memory(Memory("1Gi", "2Gi"), Memory("1024Mi", str(2 << 30)))
    assert not same_memory(Memory("1Gi", "2Gi"), Memory("1Gi", "1Gi"))


@pytest.mark.parametrize("text", ["", "x", "{}", '{"container": "web"}'])
def test_annotation_that_the_operator_did_not_write_is_ignored(text: str) -> None:
    assert read_enlargement(text) is None


def test_memory_that_the_kubelet_does_not_take_back_is_reported() -> None:
    said = "cannot decrease memory limits: [missing container memory usage]"
    error = {"type": "PodResizeInProgress", "status": "True", "reason": "Error", "message": said}
    metadata = {"namespace": "default", "name": "web-0", "uid": "u0"}
    pod = msgspec.convert({"metadata": metadata, "status": {"conditions": [error]}}, Pod)
    w = one_pod()
    w.settle()
    w.drain()
    assert steps(w) == [GiveBack]
    assert said not in w.message("Preflight")
    w.put(msgspec.structs.replace(w.seen.pods[0], resize_error=pod.resize_error))
    w.reconcile()
    assert w.condition("Preflight") == ("True", "Warnings")
    assert said in w.message("Preflight")
