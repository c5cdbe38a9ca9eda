"""The container's liveness probe: a new version that fails it is taken back before the kubelet
restarts the container, with the old process and its connections."""

import http.client
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec
import pytest

from hotupgrade_api.agent_messages import HealthDefault
from hotupgrade_api.pod_layout import ENV_DEFAULT_HEALTH
from hotupgrade_operator.objects import default_probes
from tests.functional.agent.agent_process import NEVER_READY, Pod
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher_process import Load, free_port, go_server, listens, until

PERIOD_SECONDS, FAILURE_THRESHOLD = 1, 5


class Kubelet:
    """Asks for /live as one would, and counts how often it would have restarted the container."""

    def __init__(self, port: int) -> None:
        self.asked, self.restarts = 0, 0
        self._port, self._ended = port, threading.Event()
        self._thread = threading.Thread(target=self._run)

    def _run(self) -> None:
        failures = 0
        while not self._ended.wait(PERIOD_SECONDS):
            failures = 0 if self._alive() else failures + 1
            self.asked += 1
            if failures == FAILURE_THRESHOLD:
                self.restarts, failures = self.restarts + 1, 0

    def _alive(self) -> bool:
        connection = http.client.HTTPConnection("127.0.0.1", self._port, timeout=1)
        try:
            connection.request("GET", "/live")
            return connection.getresponse().status < 400
        except OSError:
            return False
        finally:
            connection.close()

    def __enter__(self) -> Kubelet:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self._thread.join()


@contextmanager
def running(directory: Path, port: int, live_port: int | None = None) -> Iterator[Pod]:
    """A pod as injection makes it of a container with both probes."""
    container = {
        "readinessProbe": {"httpGet": {"path": "/ready", "port": port}},
        "livenessProbe": {
            "httpGet": {"path": "/live", "port": live_port or port},
            "periodSeconds": PERIOD_SECONDS,
            "failureThreshold": FAILURE_THRESHOLD,
        },
    }
    probes = HealthDefault(
        health=default_probes.readiness(container).health,
        liveness=default_probes.liveness(container).health,
    )
    env = {ENV_DEFAULT_HEALTH: msgspec.json.encode(probes).decode()}
    with Pod(directory, [str(go_server("v1")), f"127.0.0.1:{port}"], env=env) as pod:
        until("the server listens", lambda: listens("127.0.0.1", port))
        yield pod


@pytest.mark.parametrize("own", [False, True], ids=["", "spec.health"])
@pytest.mark.long_cases("spec.health")
def test_version_that_is_ready_and_not_alive_gets_no_user(own: bool, tmp_path: Path) -> None:
    port, file = free_port(), go_server("v3", "dead")
    health = {"httpGet": {"path": "/health", "port": port}} if own else {}
    with Artifacts({"v3": file}) as artifacts, running(tmp_path, port) as pod:
        load = Load(f"http://127.0.0.1:{port}/")
        pod.upgrade(
            "r3",
            f"{artifacts.url}/v3",
            file,
            health={**health, "periodSeconds": 0.1},
            handoff=NEVER_READY,
        )
        progress = pod.finished("u-r3")
        report = load.stop()
    assert (progress["state"], progress["reason"]) == ("failed", "ProbeFailed"), progress
    assert "liveness probe" in progress["message"]
    assert (report["failed"], set(report["versions"])) == (0, {"v1"}), report


def test_version_that_dies_of_its_users_is_taken_back_before_the_kubelet_acts(
    tmp_path: Path,
) -> None:
    port, file = free_port(), go_server("v3", "wedged")
    with (
        Artifacts({"v3": file}) as artifacts,
        running(tmp_path, port) as pod,
        Kubelet(port) as kubelet,
    ):
        load = Load(f"http://127.0.0.1:{port}/")
        handoff = {"readyTimeoutSeconds": 10, "rollbackWindowSeconds": 60}
        pod.upgrade("r3", f"{artifacts.url}/v3", file, handoff=handoff)
        progress = pod.finished("u-r3")
        asked = kubelet.asked
        until("the kubelet has asked on", lambda: kubelet.asked >= asked + FAILURE_THRESHOLD)
        report = load.stop()
        assert kubelet.restarts == 0
    assert (progress["state"], progress["reason"]) == ("failed", "ProbeFailed"), progress
    assert "liveness probe" in progress["message"]
    assert (report["failed"], set(report["versions"])) == (0, {"v1", "v3"}), report


def test_port_that_is_not_handed_over_needs_a_new_pod(tmp_path: Path) -> None:
    """Another container of the pod listens there, or the app itself on a port that is excluded."""
    port, file = free_port(), go_server("v2")
    with Artifacts({"v2": file}) as artifacts, running(tmp_path, port, free_port()) as pod:
        pod.upgrade("r2", f"{artifacts.url}/v2", file)
        progress = pod.finished("u-r2")
        assert progress["reason"] == "NotHotCapable", progress
