"""The first reason why a pod is not available decides its health."""

from datetime import UTC, datetime, timedelta

import pytest

from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.model.observation import PodHealth, PodObservation
from hotupgrade_operator.release.pods.health import WarmUp, health_of

NOW = datetime(2026, 1, 1, tzinfo=UTC)
EXITS = {"ready": False, "restarts": 1, "start_problem": "container web keeps exiting"}


def ago(seconds):
    return format_time(NOW - timedelta(seconds=seconds))


@pytest.mark.parametrize(
    ("fields", "health"),
    [
        ({"terminating": True, "crash_looping": True}, PodHealth.SHUTTING_DOWN),
        ({"ready": False, "node_is_lost": True}, PodHealth.NODE_LOST),
        (EXITS, PodHealth.CRASHING),
        ({**EXITS, "is_between_crashes": True}, PodHealth.UNREADY),
        ({"ready": False, "readiness_changed": ago(19)}, PodHealth.BRIEFLY_UNREADY),
        ({"ready": False, "readiness_changed": ago(20)}, PodHealth.UNREADY),
        ({"ready_since": ago(10)}, PodHealth.WARMING_UP),
        ({"ready_since": ago(11)}, PodHealth.AVAILABLE),
        ({"ready_since": ago(60), "has_outdated_gate": True}, PodHealth.WARMING_UP),
        ({"ready_since": ago(61), "has_outdated_gate": True}, PodHealth.AVAILABLE),
    ],
)
def test_health(fields, health):
    pod = PodObservation("web-0", "uid", **fields)
    assert health_of(pod, WarmUp(min_ready=10), NOW, may_have_stopped=False) is health


@pytest.mark.parametrize(
    ("injected", "health"), [(True, PodHealth.UNRESPONSIVE), (False, PodHealth.AVAILABLE)]
)
def test_only_its_agent_can_tell_that_a_pod_which_may_have_stopped_serves(injected, health):
    pod = PodObservation("web-0", "uid", injected=injected)
    assert health_of(pod, WarmUp(0), NOW, may_have_stopped=True) is health
