"""Pods whose agent or launcher does not respond: they may serve all the same."""

from dataclasses import replace

import msgspec
import pytest

from hotupgrade_api.artifact import ArtifactRequires
from hotupgrade_api.revision import revision_of
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_api.strategy import Strategy, StrategyType
from hotupgrade_operator.objects.pod import Pod
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.wanted.pods import TIMEOUT_SECONDS
from tests.worlds.rolling import for_an_hour, stable
from tests.worlds.world import BAD, GOOD, World, pod, spec, world

FIX = msgspec.structs.replace(GOOD, sha256="4" * 64, version="4")
ROLLING = Strategy(type=StrategyType.ROLLING_UPDATE)
ALL = ("web-0", "web-1", "web-2")


@pytest.mark.parametrize("silent", [World.stop_launcher, World.stop_agent])
@pytest.mark.parametrize(
    "wanted",
    [
        spec(FIX, strategy=ROLLING),
        spec(msgspec.structs.replace(FIX, requires=ArtifactRequires.RESTART)),
    ],
    ids=["rolling update", "requires restart"],
)
def test_requested_rolling_update_needs_no_responsive_pod(
    silent: object, wanted: HotUpgradeSpec
) -> None:
    assert callable(silent)
    w = stable()
    for name in ALL:
        silent(w, name)
    w.apply(wanted)
    w.reconcile()
    assert len(w.rolls) == 1
    for_an_hour(w)
    assert len(w.rolls) == 1
    assert w.revisions() == {revision_of(FIX)}
    assert w.condition("Ready") == ("True", "Upgraded")


@pytest.mark.parametrize("crashing", [ALL, ALL[:1]], ids=["all", "one"])
def test_crashing_stable_version_is_replaced_by_a_rolling_update(crashing: tuple[str, ...]) -> None:
    w = stable()
    for name in crashing:
        w.stop_launcher(name)
    w.reconcile()
    w.apply(spec(FIX))
    w.reconcile()
    assert w.rolls == [], "a launcher may be silent for a moment"
    for_an_hour(w)
    assert len(w.rolls) == 1
    assert w.revisions() == {revision_of(FIX)}
    assert w.condition("Ready") == ("True", "Upgraded")


def test_crash_loop_needs_no_timeout() -> None:
    w = stable()
    for name in ALL:
        w.stop_launcher(name, crash_looping=True)
    w.apply(spec(FIX))
    w.reconcile()
    assert len(w.rolls) == 1
    assert w.condition("Fallback") == ("True", "AgentUnreachable")


@pytest.mark.parametrize(
    ("state", "crashing"),
    [
        ({"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 10s"}}, ("web",)),
        ({"waiting": {"reason": "ContainerCreating"}}, ()),
        ({"running": {"startedAt": "2026-01-01T00:00:00Z"}}, ()),
    ],
)
def test_crashing_containers_are_read_from_the_pod(
    state: object, crashing: tuple[str, ...]
) -> None:
    status = {"phase": "Running", "containerStatuses": [{"name": "web", "state": state}]}
    assert msgspec.convert({"metadata": {}, "status": status}, Pod).crashing == crashing


def test_timeout_restarts_after_a_response() -> None:
    w = stable()
    w.stop_launcher("web-1")
    w.reconcile()
    w.wait(TIMEOUT_SECONDS - 1)
    w.reconcile()
    assert not any(p.needs_replacement for p in w.wanted.pods)
    answering = w.find("web-1")
    w.put(msgspec.structs.replace(pod("web-1"), agent=w.find("web-2").agent))
    w.reconcile()
    w.put(answering)
    w.reconcile()
    w.wait(1)
    assert not any(p.needs_replacement for p in w.wanted.pods)
    w.wait(TIMEOUT_SECONDS - 1)
    found = [p.name for p in w.wanted.pods if p.needs_replacement]
    assert found == ["web-1"]


def test_lost_node_starts_no_rolling_update_while_pods_serve() -> None:
    w = stable()
    w.stop_agent("web-1", ready=False)
    w.apply(spec(FIX))
    for_an_hour(w)
    assert w.rolls == []
    assert w.revisions() == {revision_of(FIX)}
    assert w.condition("Ready") == ("False", "ProgressDeadlineExceeded")


def test_rolling_update_starts_if_no_pod_serves_or_responds() -> None:
    w = stable()
    for name in ALL:
        w.stop_agent(name, ready=False)
    w.apply(spec(FIX))
    for_an_hour(w)
    assert len(w.rolls) == 1
    assert w.revisions() == {revision_of(FIX)}


@pytest.mark.parametrize(
    "wanted",
    [
        spec(BAD, strategy=ROLLING),
        spec(msgspec.structs.replace(BAD, requires=ArtifactRequires.RESTART)),
        spec(BAD),
    ],
    ids=["rolling update", "requires restart", "not injected"],
)
def test_version_that_crashes_at_its_start_is_rolled_back(
    wanted: HotUpgradeSpec,
) -> None:
    w = stable()
    w.bad_crashes = True
    if wanted == spec(BAD):
        for name in ALL:
            w.put(msgspec.structs.replace(w.find(name), injected=False, agent=None))
    w.apply(wanted)
    for_an_hour(w)
    assert len(w.rolls) == 2
    assert w.revisions() == {revision_of(GOOD)}
    assert all(p.ready for p in w.seen.pods)
    assert w.condition("Ready") == ("False", "ProgressDeadlineExceeded")


def test_unresponsive_agents_do_not_reject_a_version_that_serves() -> None:
    w = stable()
    w.apply(spec(FIX, strategy=ROLLING))
    w.reconcile()
    while w.roll_one():
        w.stop_agent(w.seen.pods[-1].name)
    for_an_hour(w)
    assert len(w.rolls) == 1
    assert w.seen.status.rejected_revision == ""
    assert {p.committed_revision for p in w.wanted.pods} == {revision_of(FIX)}
    assert w.condition("Ready") == ("True", "Upgraded")
    assert w.condition("Degraded") == ("True", "AgentUnreachable")


def test_unresponsive_pod_with_the_stable_version_needs_no_rollback() -> None:
    w = stable()
    w.stop_launcher("web-1", ready=True)
    w.apply(spec(BAD))
    for_an_hour(w)
    assert w.rolls == []
    assert w.condition("Ready") == ("False", "ProbeFailed")


def test_crashing_pods_of_a_workload_without_rolling_updates_are_reported() -> None:
    w = stable()
    w.seen = replace(w.seen, workload=Workload(unrollable="it is OnDelete"))
    for name in ALL:
        w.stop_launcher(name)
    w.apply(spec(FIX))
    for_an_hour(w)
    assert w.condition("Fallback") == ("False", "Impossible")
    assert w.condition("Ready") == ("False", "AgentUnreachable")
    assert w.condition("Stalled")[0] == "True"
    for name in ALL:
        w.replace_pod(w.find(name))
    w.settle()
    assert w.revisions() == {revision_of(FIX)}, "whoever deletes them gets the fix"
    assert w.condition("Ready") == ("True", "Upgraded")


def test_crashing_pods_with_hot_only_are_reported_with_a_solution() -> None:
    w = stable()
    for name in ALL:
        w.stop_launcher(name)
    w.apply(spec(FIX, strategy=Strategy(type=StrategyType.HOT_ONLY)))
    for_an_hour(w)
    assert w.rolls == []
    ready = next(c for c in w.seen.status.conditions if c.type == "Ready")
    assert (ready.status, ready.reason) == ("False", "AgentUnreachable")
    assert "set spec.strategy.type to HotIfPossible" in ready.message
    w.apply(spec(FIX))
    for_an_hour(w)
    assert w.revisions() == {revision_of(FIX)}


@pytest.mark.parametrize("crashes", [True, False])
def test_pod_that_is_lost_during_its_upgrade_does_not_hold_up_the_others(crashes: bool) -> None:
    w = stable()
    w.apply(spec(FIX, strategy=Strategy(max_concurrent=1)))
    w.reconcile()
    if crashes:
        w.stop_launcher("web-0", crash_looping=True)
    else:
        w.stop_agent("web-0")
    others: set[str] = set()
    for _ in range(20):
        w.wait(60)
        w.reconcile()
        for each in w.seen.pods:
            if each.responds and w.running(each):
                w.finish_one(each)
        others = {p.committed_revision for p in w.wanted.pods if p.name != "web-0"}
        if others == {revision_of(FIX)}:
            return
    raise AssertionError(others)


def test_new_pod_whose_agent_has_not_answered_yet_is_no_failure() -> None:
    w = world(None, pods=1, strategy=ROLLING)
    w.settle()
    w.put(msgspec.structs.replace(pod("web-0"), agent=None, ready=False))
    w.reconcile()
    assert (w.condition("Stalled")[0], w.condition("Reconciling")[0]) == ("False", "True")
