"""The kubelet has the last word about a version that came hot."""

import msgspec
import pytest

from hotupgrade_api.launcher_status import UpgradeState, UpgradeStatus
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.revision import revision_of
from hotupgrade_api.strategy import Pause, Step, Strategy
from hotupgrade_operator.objects.kube.pod_status import PodCondition, unready_since
from hotupgrade_operator.objects.kube.timestamps import format_time
from tests.worlds.world import GOOD, NOW, world


def held():
    """The new process is healthy, and has no weight yet."""
    w = world(GOOD, pods=1, strategy=Strategy(steps=[Step(set_weight=10), Step(pause=Pause())]))
    w.reconcile()
    return w


def flipped(seconds_ago, state=PodState.WATCHING):
    w = held() if state is PodState.HOLDING else world(GOOD, pods=1)
    w.reconcile()
    if state is PodState.COMMITTED:
        w.finish()
    time = "weighted_at" if state is PodState.HOLDING else "flipped_at"
    w.progress(w.find("web-0"), **{time: NOW.timestamp() - seconds_ago})
    assert w.find("web-0").progress.state is state
    set_launchers_upgrade(w, UpgradeStatus(id="1", state=UpgradeState.FLIPPED))
    return w


def set_launchers_upgrade(w, upgrade):
    pod = w.find("web-0")
    w.change(pod, launcher=msgspec.structs.replace(pod.launcher, upgrade=upgrade))


def set_ready(w, ready):
    since = "" if ready else format_time(NOW)
    w.put(msgspec.structs.replace(w.find("web-0"), ready=ready, unready_since=since))
    return w.decide()


@pytest.mark.parametrize("state", [PodState.WATCHING, PodState.HOLDING, PodState.COMMITTED])
def test_pod_that_turns_unready_causes_a_rollback(state):
    w = flipped(5, state)
    assert set_ready(w, False).rejection.pod == "web-0"
    assert w.condition("Ready") == ("False", "ProbeFailed")
    assert set_ready(flipped(-5, state), False).rejection is None  # it was unready before


@pytest.mark.parametrize("state", [PodState.WATCHING, PodState.HOLDING])
def test_restart_that_the_agent_has_not_noticed_yet_causes_no_rollback(state):
    w = flipped(5, state)
    set_launchers_upgrade(w, None)
    assert set_ready(w, False).rejection is None


@pytest.mark.parametrize(
    ("restarts", "seconds", "is_rejected"), [(1, 0, False), (1, 30, True), (2, 0, True)]
)
def test_first_restart_after_the_commit_gets_some_time(restarts, seconds, is_rejected):
    w = flipped(5, PodState.COMMITTED)
    set_launchers_upgrade(w, None)
    w.put(msgspec.structs.replace(w.find("web-0"), restarts=restarts))
    w.wait(seconds)
    assert (set_ready(w, False).rejection is not None) == is_rejected


def test_dark_process_is_not_blamed():
    w = held()
    set_launchers_upgrade(w, UpgradeStatus(id="1", state=UpgradeState.FLIPPED))
    w.progress(w.find("web-0"), weighted_at=NOW.timestamp() - 5)
    progress = w.find("web-0").progress
    assert (progress.state, progress.weight) == (PodState.HOLDING, 0)
    assert set_ready(w, False).rejection is None


def test_version_is_neither_stable_nor_ready_without_a_ready_pod():
    w = flipped(-5, state=PodState.COMMITTED)
    set_ready(w, False)
    assert w.condition("Ready") == ("False", "NoPodReady")
    w.wait(w.seen.spec.progress_deadline_seconds + 1)
    w.decide()
    assert w.condition("Stalled") == ("True", "ProgressDeadlineExceeded")
    assert w.seen.status.stable_revision != revision_of(GOOD)

    set_ready(w, True)
    assert (w.seen.status.stable_revision, w.condition("Ready")[0]) == (revision_of(GOOD), "True")

    assert set_ready(w, False).rejection is None
    assert w.condition("Ready") == ("False", "NoPodReady")


@pytest.mark.parametrize(("containers", "since"), [("agent", ""), ("agent web", "t"), ("web", "t")])
def test_restart_of_the_agent_says_nothing_about_the_app(containers, since):
    message = f"containers with unready status: [{containers}]"
    condition = PodCondition("Ready", "False", message=message, last_transition_time="t")
    assert unready_since([condition], {"agent"}) == since
