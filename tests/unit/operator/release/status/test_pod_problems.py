"""Pods that are not injected, start, end, fail or do not respond."""

from dataclasses import replace
from datetime import timedelta

import msgspec
import pytest

from hotupgrade_agent.upgrade.failure import Failed
from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.launcher_status import LauncherStatus, Mode
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource_status import Phase
from hotupgrade_api.revision import revision_of
from hotupgrade_api.strategy import Strategy
from hotupgrade_operator.features.plan import make_plan
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.model.actions import Adopt, PodAction, PushTrust, StartUpgrade
from hotupgrade_operator.release.pods.rollout_state import RolloutState
from hotupgrade_operator.release.pods.stability import START_SECONDS
from hotupgrade_operator.release.rollout.actions import pod_commands
from hotupgrade_operator.release.rollout.outcome.settle import settle
from hotupgrade_operator.release.status.describe import describe
from hotupgrade_operator.release.status.events import events
from tests.worlds.world import BAD, GOOD, World, pod, spec, world

STOPPING = LauncherStatus(sequence=2, mode=Mode.TRANSPARENT, stopping=True)


def test_pod_without_injection_is_reported_with_the_reason() -> None:
    w = world(GOOD)
    w.put(
        msgspec.structs.replace(
            w.find("web-1"), injected=False, agent=None, refused="set its command"
        )
    )
    w.settle()
    assert w.condition("Degraded") == ("True", "NotInjected")
    assert w.condition("Ready") == ("False", "NotInjected")
    assert w.condition("Stalled")[0] == "True"
    assert [(p.name, p.message) for p in w.seen.status.failed_pods] == [
        ("web-1", "set its command")
    ]


@pytest.mark.parametrize(
    ("replicas", "ready"), [(0, ("True", "ScaledToZero")), (3, ("False", "NoPods"))]
)
def test_no_pods_is_ready_only_if_scaled_to_zero(replicas: int, ready: tuple[str, str]) -> None:
    w = world(GOOD, pods=0)
    w.seen = replace(w.seen, workload=Workload(replicas=replicas))
    w.settle()
    assert w.condition("Ready") == ready
    assert w.seen.status.stable_revision == "image"


def test_pod_creation_failure_has_the_message_of_the_api_server() -> None:
    w = world(GOOD, pods=0)
    why = 'pods "web-1" is forbidden: maximum ephemeral-storage usage per Container is 2Gi'
    w.seen = replace(w.seen, workload=Workload(replicas=3, creation_failure=why))
    w.settle()
    assert w.condition("Ready") == ("False", "PodCreationFailed")
    ready = next(c for c in w.seen.status.conditions if c.type == "Ready")
    assert why in ready.message


def test_restart_of_a_container_between_releases_is_no_upgrade() -> None:
    w = world(GOOD)
    w.settle()
    restarting = w.find("web-1")
    agent = msgspec.structs.replace(restarting.agent, launcher=None)
    w.put(msgspec.structs.replace(restarting, agent=agent, ready=False))
    made = make_plan(w.wanted)
    assert made.rollout_states.number(RolloutState.DONE) == len(w.seen.pods)
    assert not any(isinstance(each, StartUpgrade) for each in made.actions)


def test_recreated_hot_upgrade_adopts_pods_before_it_upgrades_them() -> None:
    w = world(GOOD)
    w.seen = replace(w.seen, uid="another-uid")
    made = w.reconcile()
    kinds = [type(a) for a in made.actions if isinstance(a, PodAction) and a.pod.name == "web-0"]
    assert kinds == [Adopt, StartUpgrade]
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")


def test_rotated_ca_bundle_is_pushed_once() -> None:
    w = world(None)
    w.settle()
    w.seen = replace(w.seen, trust="rotated")
    assert {type(a) for a in w.reconcile().actions} == {PushTrust}
    assert w.reconcile().actions == ()


def test_status_does_not_change_with_time_alone() -> None:
    w = world(GOOD)
    for found in w.seen.pods:
        w.put(msgspec.structs.replace(found, runs=False, agent=None))
    w.reconcile()
    w.now += timedelta(minutes=1)
    later = describe(settle(w.wanted, make_plan(w.wanted)))
    assert later == w.seen.status


def test_pod_without_injection_does_not_set_the_phase_rolling_back() -> None:
    w = world(GOOD)
    w.put(
        msgspec.structs.replace(
            w.find("web-1"), injected=False, agent=None, refused="set its command"
        )
    )
    w.settle()
    assert w.seen.status.phase == Phase.UPGRADING


def test_completion_waits_two_minutes_for_a_pod_that_starts_the_version_before() -> None:
    w = world(GOOD)
    created = format_time(w.now)
    w.put(msgspec.structs.replace(w.find("web-0"), runs=False, agent=None, created=created))
    w.put(msgspec.structs.replace(w.find("web-1"), terminating=True, agent=None))
    w.settle()
    assert w.condition("Ready") == ("False", "Upgrading")
    w.wait(START_SECONDS)
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")
    assert w.seen.status.stable_revision == revision_of(GOOD)
    w.put(msgspec.structs.replace(pod("web-0")))  # it has booted what was stable when it was made
    assert w.reconcile().actions != ()
    w.settle()
    assert w.revisions() == {revision_of(GOOD)}


@pytest.mark.parametrize("has_ended", [True, False])
def test_pod_stopped_by_its_node_does_not_reject_the_version(has_ended: bool) -> None:
    """The API server has it as one that runs; its program closes its listeners, as it should."""
    w = world(GOOD, pods=4, strategy=Strategy(max_concurrent="100%"))
    w.reconcile()
    if has_ended:
        w.fail(w.find("web-0"), message="no answer")
    else:
        w.happen(w.find("web-0"), Failed(FailureReason.PROBE_FAILED, "no answer"))
    w.change(w.find("web-0"), launcher=STOPPING)
    for _ in range(3):
        acted = w.reconcile().actions
        assert not [a for a in acted if isinstance(a, PodAction) and a.pod.name == "web-0"]
    assert w.seen.status.rejected_revision == ""
    assert w.seen.status.updated_pods == 3  # the others, which are in their window
    w.finish()
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")
    assert w.seen.status.updated_pods == 3


@pytest.mark.parametrize("silent", [True, False])
def test_pod_that_stops_responding_during_its_upgrade_counts_as_in_flight(silent: bool) -> None:
    w = world(GOOD, pods=4, strategy=Strategy(max_concurrent=1))
    w.reconcile()
    first = w.find("web-0")
    assert first.agent is not None
    if silent:
        w.put(msgspec.structs.replace(first, agent=None, agent_error="no answer"))
    else:
        w.change(first, launcher=None)
    assert not [a for a in w.reconcile().actions if isinstance(a, StartUpgrade)]


def test_pod_that_never_responded_does_not_count_as_in_flight() -> None:
    w = world(GOOD, pods=2, strategy=Strategy(max_concurrent=1))
    w.put(msgspec.structs.replace(w.find("web-0"), agent=None, agent_error="no answer"))
    (start,) = (a for a in w.reconcile().actions if isinstance(a, StartUpgrade))
    assert start.pod.name == "web-1"


def failed(w: World, name: str) -> None:
    """What the pod's agent was last told has failed, just now."""
    w.progress(
        w.find(name),
        state=PodState.FAILED,
        reason=FailureReason.FETCH_FAILED,
        message="503",
        finished_at=w.now.timestamp(),
    )


def starts(w: World) -> list[str]:
    return [a.id for a in w.reconcile().actions if isinstance(a, StartUpgrade)]


def test_failed_rollback_is_retried_with_back_off() -> None:
    w = world(GOOD)
    w.settle()
    bad = revision_of(BAD)
    w.change(w.find("web-0"), revision=bad, committed_revision=bad)
    w.apply(spec(BAD))
    w.reconcile()
    w.finish()
    ids = []
    for _ in range(3):
        ids += starts(w)
        failed(w, "web-0")
        assert starts(w) == []
        w.wait(pod_commands.MAX_PAUSE_SECONDS)
    assert len(ids) == len(set(ids)) == 3
    w.settle()
    assert w.revisions() == {revision_of(GOOD)}


def test_pod_that_fails_to_get_the_stable_revision_does_not_reject_it() -> None:
    w = world(GOOD)
    w.settle()
    w.put(msgspec.structs.replace(pod("web-1")))
    assert len(starts(w)) == 1
    failed(w, "web-1")
    w.reconcile()
    assert w.condition("Degraded") == ("True", "SourceUnavailable")
    assert w.condition("Stalled")[0] == "False"
    assert w.seen.status.rejected_revision == ""
    w.wait(pod_commands.FIRST_PAUSE_SECONDS)
    w.settle()
    assert w.condition("Ready") == ("True", "Upgraded")


def test_hot_capable_is_known_before_the_first_upgrade() -> None:
    w = world(None)
    w.change(w.find("web-1"), hot_capable=False, reason="no seccomp listener")
    w.reconcile()
    assert w.condition("HotCapable") == ("False", "NotHotCapable")
    for found in w.seen.pods:
        w.put(msgspec.structs.replace(found, agent=None, agent_error="no answer"))
    w.reconcile()
    assert w.condition("HotCapable") == ("Unknown", "NoAgentAnswered")


def test_new_pod_is_degraded_only_if_its_agent_does_not_answer_soon():
    w = world(None, pods=2)
    w.settle()
    new = {"agent": None, "agent_error": "connection refused", "revision_label": ""}
    w.put(msgspec.structs.replace(w.find("web-0"), **new))
    w.reconcile()
    assert w.condition("Degraded")[0] == "False"
    w.wait(20)
    w.reconcile()
    assert w.condition("Degraded") == ("True", "AgentUnreachable")


def test_workload_that_is_about_to_be_labelled_gets_no_event():
    w = world(None, pods=0)
    w.change_workload(replicas=3)
    before = w.seen
    w.reconcile()
    assert w.condition("Ready") == ("False", "NoPods")
    assert events(before, w.seen.status) == []
