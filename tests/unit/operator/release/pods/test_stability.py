"""When a revision is stable: new pods boot it from then on, and it is what is gone back to."""

import msgspec
import pytest

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.revision import revision_of
from hotupgrade_api.strategy import Step, Strategy
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.pods.rollout_state import RolloutState, RolloutStates
from hotupgrade_operator.release.pods.stability import is_stable
from tests.worlds.world import GOOD, World, pod, world

BEGUN = HotUpgradeStatus(upgrade_started_at="2026-01-01T00:00:00Z")
BEFORE, AFTER = "2025-12-31T23:59:59Z", "2026-01-01T00:00:01Z"
DONE, ON_ITS_WAY = RolloutState.DONE, RolloutState.RUNNING


@pytest.mark.parametrize(
    ("pods", "proven"),
    [
        ([], False),
        ([(BEFORE, DONE)], True),
        ([(BEFORE, DONE), (BEFORE, ON_ITS_WAY)], False),
        ([(BEFORE, DONE), (BEFORE, DONE), (AFTER, ON_ITS_WAY)], True),
        ([(BEFORE, DONE), (BEFORE, DONE), (AFTER, RolloutState.UNREACHABLE)], True),
        ([(BEFORE, DONE), (BEFORE, DONE), (AFTER, RolloutState.FAILED)], False),
        ([(BEFORE, DONE), (BEFORE, DONE), (AFTER, RolloutState.BOOTED)], False),
        ([(BEFORE, DONE), (AFTER, ON_ITS_WAY)], False),  # one pod is little for a whole fleet
        ([(AFTER, DONE), (AFTER, DONE), (AFTER, ON_ITS_WAY)], True),
        ([(BEFORE, RolloutState.ABSENT), (BEFORE, DONE)], True),
        ([(BEFORE, RolloutState.ABSENT)], False),
    ],
)
def test_revision_is_stable_if_every_old_pod_and_most_pods_run_it(
    pods: list[tuple[str, RolloutState]], proven: bool
) -> None:
    found = RolloutStates(
        (msgspec.structs.replace(pod("web"), created=created), where) for created, where in pods
    )
    wanted = world(None).wanted.using_memory(Memory.of(BEGUN))
    assert is_stable(wanted, found) is proven


def test_fleet_that_always_has_a_young_pod_gets_the_new_version() -> None:
    """Each pod is watched for 60 s; a new one replaces one every 20 s."""
    w = world(GOOD, pods=20, strategy=Strategy(max_concurrent="100%"))
    began: dict[str, float] = {}
    for second in range(0, 300, 5):
        w.reconcile()
        for found in w.seen.pods:
            if World.running(found):
                began.setdefault(found.name, second)
            if second - began.get(found.name, second) >= 60:
                w.finish_one(found)
        if second % 20 == 0:
            w.replace_pod(w.seen.pods[0])
        w.wait(5)
    assert w.seen.status.stable_revision == revision_of(GOOD)
    assert w.revisions() == {revision_of(GOOD)}
    assert w.condition("Ready") == ("True", "Upgraded")


def test_failure_of_a_young_pod_rolls_back() -> None:
    w = world(GOOD, strategy=Strategy(max_concurrent="100%"))
    w.wait(1)
    w.reconcile()
    w.wait(1)
    w.replace_pod(w.seen.pods[0])
    w.reconcile()
    young = w.seen.pods[-1]
    failed = {"state": PodState.FAILED, "reason": FailureReason.PROBE_FAILED, "message": "DOWN"}
    w.progress(young, **failed)
    w.finish()
    w.settle()
    assert w.revisions() == {"image"}
    assert w.condition("Ready") == ("False", "ProbeFailed")


def test_steps_continue_although_some_pod_is_always_young() -> None:
    steps = [Step(set_pods=1), Step(set_pods="100%")]
    w = world(GOOD, pods=10, strategy=Strategy(max_concurrent="100%", steps=steps))
    for _ in range(30):
        w.reconcile()
        w.wait(5)
        w.replace_pod(w.seen.pods[1])
    assert w.seen.status.stable_revision == revision_of(GOOD)


def test_steps_wait_for_the_old_pods() -> None:
    """And for one at least, where most are young."""
    steps = [Step(set_pods=1), Step(set_pods="100%")]
    w = world(GOOD, strategy=Strategy(max_concurrent=1, steps=steps))
    w.decide()
    w.wait(5)
    for old in w.seen.pods[1:]:
        w.replace_pod(old)
    w.decide()
    assert w.seen.status.current_step_index == 0
    for _ in range(3):
        w.reconcile()
    assert w.seen.status.current_step_index == 1
    assert w.seen.status.window_started_at == ""
