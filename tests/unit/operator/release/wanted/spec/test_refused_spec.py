"""What a refused spec changes, and what it does not."""

from dataclasses import replace

import msgspec

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.artifact import Artifact
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.revision import revision_of
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_api.strategy import Pause, Step, StepAnalysis, Strategy, StrategyType
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.model.actions import StartUpgrade
from hotupgrade_operator.release.rollout.decision import Goal
from tests.worlds.world import GOOD, World, spec, world

NEW = revision_of(GOOD)
NEXT = msgspec.structs.replace(GOOD, sha256="4" * 64, version="4")
CANARY = [Step(set_pods=1), Step(pause=Pause()), Step(set_pods="100%")]


def by_steps(artifact: Artifact, *more: Step) -> HotUpgradeSpec:
    return spec(artifact, strategy=Strategy(max_concurrent="100%", steps=[*CANARY, *more]))


NO_SUCH_METRIC = Step(analysis=StepAnalysis(metrics=["errors"]))


def run(w: World) -> None:
    for _ in range(6):
        w.reconcile()


def stable_by_steps() -> World:
    w = world(None)
    w.apply(by_steps(GOOD))
    run(w)
    w.request("promote/1")
    run(w)
    w.wait(100)
    run(w)
    assert w.condition("Ready") == ("True", "Upgraded")
    return w


def held_at_a_canary() -> World:
    w = world(None)
    w.apply(by_steps(GOOD))
    run(w)
    assert sorted(revisions(w)) == sorted([NEW, "image", "image", "image"])
    return w


def revisions(w: World) -> list[str]:
    return [pod.agent.revision for pod in w.seen.pods if pod.agent]


def test_corrected_spec_starts_at_its_first_step() -> None:
    w = stable_by_steps()
    w.apply(by_steps(NEXT, NO_SUCH_METRIC))
    run(w)
    assert w.condition("Ready") == ("False", "InvalidSpec")
    assert w.seen.status.update_revision == NEW
    w.apply(by_steps(NEXT))
    run(w)
    assert sorted(revisions(w)) == sorted([revision_of(NEXT), NEW, NEW, NEW])
    assert w.condition("Paused") == ("True", "PauseStep")


def test_pods_stay_as_they_are_until_the_spec_is_corrected() -> None:
    w = held_at_a_canary()
    started, before = list(w.started), revisions(w)
    w.apply(by_steps(GOOD, NO_SUCH_METRIC))
    run(w)
    assert (w.started, revisions(w)) == (started, before)
    assert w.condition("Ready") == ("False", "InvalidSpec")
    assert w.seen.status.updated_pods == 1
    w.apply(by_steps(GOOD))
    w.request("promote/1")
    run(w)
    assert set(revisions(w)) == {NEW}
    assert sorted(w.started) == sorted(set(w.started))


def test_pod_failure_rolls_back_although_the_spec_is_refused() -> None:
    w = world(None)
    w.apply(spec(GOOD, strategy=Strategy(steps=[Step(set_weight=50), Step(pause=Pause())])))
    for _ in range(6):
        run(w)
    w.apply(by_steps(NEXT, NO_SUCH_METRIC))
    run(w)
    first = next(pod for pod in w.seen.pods if pod.agent and pod.agent.progress)
    failed = {"state": PodState.FAILED, "reason": FailureReason.PROBE_FAILED, "message": "DOWN"}
    w.progress(first, weight=0, **failed)
    run(w)
    assert set(revisions(w)) == {"image"}
    assert w.condition("Ready") == ("False", "ProbeFailed")
    ready = w.seen.status.conditions[0].message
    assert "DOWN" in ready
    assert "the current spec is refused" in ready


def test_abort_works_with_a_refused_spec_and_promote_does_not() -> None:
    w = held_at_a_canary()
    w.apply(by_steps(NEXT, NO_SUCH_METRIC))
    w.request("promote/1")
    run(w)
    assert "errors" in w.seen.status.request_refused
    w.request("abort/2")
    run(w)
    assert w.seen.status.request_refused == ""
    assert set(revisions(w)) == {"image"}
    assert w.condition("Ready") == ("False", "Aborted")


def test_rollback_continues_if_the_spec_becomes_invalid() -> None:
    w = world(GOOD)
    w.settle()
    w.apply(spec(NEXT))
    w.reconcile()
    w.finish()  # one of four is committed
    w.reconcile()
    broken = next(pod for pod in w.seen.pods if World.running(pod))
    w.progress(broken, state=PodState.FAILED, reason=FailureReason.PROBE_FAILED, message="DOWN")
    assert w.decide().goal is Goal.ROLL_BACK
    w.apply(by_steps(NEXT, NO_SUCH_METRIC))
    w.settle()
    assert set(revisions(w)) == {NEW}


def test_workload_that_was_missing_for_a_while_restarts_no_upgrade() -> None:
    w = held_at_a_canary()
    there = w.seen.workload
    w.seen = replace(w.seen, workload=Workload(found=False))
    run(w)
    assert w.condition("Ready") == ("False", "WorkloadNotFound")
    w.seen = replace(w.seen, workload=there)
    assert not [a for a in w.reconcile().actions if isinstance(a, StartUpgrade)]
    assert w.condition("Paused") == ("True", "PauseStep")


def test_rolling_update_continues_although_the_spec_is_refused() -> None:
    w = world(None)
    rolling = Strategy(type=StrategyType.ROLLING_UPDATE)
    w.apply(spec(GOOD, strategy=rolling))
    w.reconcile()
    w.roll_one()
    w.apply(spec(GOOD, strategy=msgspec.structs.replace(rolling, steps=CANARY)))
    run(w)
    assert w.condition("Ready") == ("False", "InvalidSpec")
    while w.roll_one():
        run(w)
    assert set(revisions(w)) == {NEW}
    w.apply(spec(GOOD, strategy=rolling))
    run(w)
    assert w.condition("Ready") == ("True", "Upgraded")
    assert len(w.rolls) == 1


def test_rollback_uses_the_accepted_spec() -> None:
    w = world(GOOD)
    w.settle()
    w.apply(spec(NEXT))
    w.reconcile()
    w.finish()  # one of four is committed
    rolling = Strategy(type=StrategyType.ROLLING_UPDATE, steps=CANARY)
    w.apply(spec(NEXT, strategy=rolling))
    w.reconcile()
    assert w.condition("Ready") == ("False", "InvalidSpec")
    w.request("abort/1")
    w.settle()
    assert set(revisions(w)) == {NEW}
    assert w.rolls == []
