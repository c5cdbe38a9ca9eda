"""A HotUpgrade's plan, made again from every observation on the way, leads to the goal."""

from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.artifact import Artifact, HttpSource, Source
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource_status import HotUpgradeStatus, Phase
from hotupgrade_api.revision import revision_of
from hotupgrade_api.strategy import Strategy
from hotupgrade_operator.features.plan import make_plan
from hotupgrade_operator.release.model.revisions import entry
from hotupgrade_operator.release.wanted.find import find_wanted
from tests.worlds.world import BAD, GOOD, World, spec, world


def test_upgrades_every_pod_once_and_at_most_max_concurrent_at_a_time() -> None:
    w = world(GOOD, pods=8)
    w.settle()
    assert w.revisions() == {revision_of(GOOD)}
    assert sorted(w.started) == sorted(set(w.started))
    assert (len(w.started), w.most_at_once) == (8, 2)
    assert w.condition("Ready") == ("True", "Upgraded")
    assert w.seen.status.stable_revision == revision_of(GOOD)
    assert {p.revision_label for p in w.seen.pods} == {revision_of(GOOD)}


def test_completed_upgrade_has_no_actions_and_the_status_does_not_change() -> None:
    w = world(GOOD)
    w.settle()
    before = w.seen.status
    assert w.reconcile().actions == ()
    assert w.seen.status == before


def test_first_failure_rolls_back_every_pod_with_pod_and_reason_in_the_status() -> None:
    w = world(GOOD)
    w.settle()
    w.apply(spec(BAD))
    w.settle()
    assert w.revisions() == {revision_of(GOOD)}
    assert w.condition("Ready") == ("False", "ProbeFailed")
    assert w.condition("Stalled")[0] == "True"
    assert w.seen.status.phase == Phase.ABORTED
    ready = w.seen.status.conditions[0]
    assert "web-" in ready.message
    assert "DOWN" in ready.message
    stalled = next(c for c in w.seen.status.conditions if c.type == "Stalled")
    assert stalled.message == ready.message  # what helm prints
    assert w.seen.status.stable_revision == revision_of(GOOD)


def test_late_failure_rolls_back_updated_pods() -> None:
    w = world(GOOD)
    w.settle()
    first, *_ = w.seen.pods
    bad = revision_of(BAD)
    w.change(first, revision=bad, committed_revision=bad)  # the bad one runs there already
    w.apply(spec(BAD))
    w.settle()
    assert w.revisions() == {revision_of(GOOD)}


def test_rejected_revision_is_retried_only_after_the_spec_changes() -> None:
    w = world(BAD)
    w.settle()
    tries = len(w.started)
    w.settle()
    assert len(w.started) == tries
    w.apply(spec(GOOD))
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")


@pytest.mark.parametrize("killed_after", range(12))
def test_operator_restarted_between_any_two_actions_continues(killed_after: int) -> None:
    w = world(GOOD)
    carried = 0
    for _ in range(50):
        made = make_plan(w.wanted)
        if carried + len(made.actions) > killed_after:
            for action in made.actions[: killed_after - carried]:
                w.carry_out(action)  # and then it was killed: no status was written
            break
        carried += len(made.actions)
        w.reconcile()
        w.finish()
    w.settle()
    assert w.revisions() == {revision_of(GOOD)}
    assert sorted(w.started) == sorted(set(w.started))


def test_paused_spec_starts_no_upgrade() -> None:
    w = world(GOOD, paused=True)
    w.settle()
    assert w.started == []
    assert w.condition("Paused")[0] == "True"


def test_wrong_digest_sets_the_condition_verified_to_false() -> None:
    w = world(BAD)
    w.reconcile()
    assert w.condition("Verified") == ("Unknown", "NotFetched")
    for found in w.seen.pods:
        if World.running(found):
            assert found.agent is not None
            assert found.agent.progress is not None
            failed = msgspec.structs.replace(
                found.agent.progress,
                state=PodState.FAILED,
                reason=FailureReason.DIGEST_MISMATCH,
                message="sha256 is x",
            )
            w.change(found, progress=failed)
    w.settle()
    assert w.condition("Verified") == ("False", "DigestMismatch")
    assert w.condition("Ready") == ("False", "DigestMismatch")


def test_new_source_of_the_same_bytes_reaches_new_pods() -> None:
    w = world(GOOD)
    w.settle()
    moved = msgspec.structs.replace(GOOD, source=Source(http=HttpSource(url="http://b/2")))
    w.apply(spec(moved))
    w.settle()
    known = entry(w.seen.status, revision_of(GOOD))
    assert known is not None
    assert known.artifact == moved


def created_again(w: World, artifact: Artifact) -> None:
    w.lose_status(uid="another-uid", spec=spec(artifact))


def test_recreated_hot_upgrade_rolls_back_to_the_revision_of_the_pods() -> None:
    w = world(GOOD)
    w.settle()
    created_again(w, BAD)
    w.settle()
    assert w.revisions() == {revision_of(GOOD)}
    assert w.condition("Ready") == ("False", "ProbeFailed")
    assert w.seen.status.stable_revision == revision_of(GOOD)


def test_recreated_hot_upgrade_with_the_same_spec_starts_nothing() -> None:
    w = world(GOOD)
    w.settle()
    started = list(w.started)
    created_again(w, GOOD)
    w.settle()
    assert w.started == started
    assert w.condition("Ready") == ("True", "Upgraded")
    known = entry(w.seen.status, revision_of(GOOD))
    assert known is not None
    assert known.artifact == GOOD


def test_recreated_hot_upgrade_ignores_old_failures() -> None:
    w = world(BAD)
    w.settle()
    assert w.condition("Ready") == ("False", "ProbeFailed")
    w.seen = replace(w.seen, uid="another-uid", status=HotUpgradeStatus(), spec=spec(GOOD))
    tried = replace(w.seen, spec=spec(BAD))
    assert make_plan(find_wanted(tried, w.now)).rejection is None


def test_unreadable_spec_is_refused_with_the_reason() -> None:
    w = world(GOOD)
    w.seen = replace(w.seen, unreadable=("cannot read spec: Expected `int`"))
    w.settle()
    assert w.condition("Ready") == ("False", "InvalidSpec")
    assert w.started == []


@pytest.mark.parametrize("value", [0, -3, "0%"])
def test_max_concurrent_below_one_is_refused(value: int | str) -> None:
    w = world(GOOD, strategy=Strategy(max_concurrent=value))
    w.settle()
    assert w.condition("Ready") == ("False", "InvalidSpec")
    assert "maxConcurrent" in w.seen.status.conditions[0].message
