"""The plan settles the next memory, and the status only describes it."""

from dataclasses import replace

import pytest
from msgspec.structs import replace as changed

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.strategy import Strategy, StrategyType
from hotupgrade_operator.features.plan import make_plan
from hotupgrade_operator.objects.migration import migrate
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.rollout.outcome.settle import settle
from hotupgrade_operator.release.status.describe import describe
from tests.worlds.world import BAD, GOOD, world


@pytest.mark.parametrize("artifact", [GOOD, BAD], ids=["good", "bad"])
def test_status_stores_the_settled_memory_unchanged(artifact):
    w = world(artifact)
    for _ in range(12):
        outcome = settle(w.wanted, make_plan(w.wanted))
        stored = Memory.of(describe(outcome)).written_to(HotUpgradeStatus())
        assert stored == outcome.wanted.memory.written_to(HotUpgradeStatus())
        w.reconcile()
        w.finish()
    assert w.seen.status.history[-1].result == ("Stable" if artifact is GOOD else "Rejected")


def test_upgrade_is_not_complete_before_its_version_is_stable():
    w = world(GOOD)
    for _ in range(20):
        if (made := make_plan(w.wanted)).proven:
            break
        w.reconcile()
        w.finish()
    assert settle(w.wanted, made).is_complete
    assert not settle(w.wanted, replace(made, proven=None)).is_complete


def test_rolling_update_has_begun_before_it_is_requested():
    w = world(GOOD, strategy=Strategy(type=StrategyType.ROLLING_UPDATE))
    w.decide()
    assert (w.seen.status.rolling_update, w.seen.workload.token) == ("Begun", "")


@pytest.mark.parametrize(
    ("reason", "awaits", "state"),
    [
        ("RollingOut", False, "Begun"),
        ("WorkloadRolling", False, "Begun"),
        ("WorkloadRolling", True, "AwaitsLastPod"),
        ("Upgraded", False, "Over"),
        ("Upgrading", False, "NotBegun"),
    ],
)
def test_earlier_format_has_the_progress_in_its_report(reason, awaits, state):
    w = world(GOOD)
    w.settle()
    conditions = [changed(each, reason=reason) for each in w.seen.status.conditions]
    present = changed(w.seen.status, conditions=conditions, awaits_last_pod=awaits)
    assert migrate(changed(present, rolling_update="")).rolling_update == state
    assert migrate(present) == present
