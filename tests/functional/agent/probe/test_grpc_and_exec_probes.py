"""Probes of kind grpc and exec ask the new process, or the pod reports that they cannot."""

import sys
from contextlib import contextmanager

import msgspec
import pytest

from hotupgrade_api.agent_messages import HealthDefault
from hotupgrade_api.pod_layout import ENV_DEFAULT_HEALTH
from hotupgrade_operator.objects import default_probes
from tests.functional.agent.app_pod import AppPod
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher_process import Load, free_port, go_server, listens, until

OVER_UNIX_SOCKET = """import socket, sys
s = socket.socket(socket.AF_UNIX)
s.connect(sys.argv[1])
s.send(b"GET /ready HTTP/1.0\\r\\n\\r\\n")
sys.exit(b" 200 " not in s.recv(99))"""


def probe(kind, port, name):
    check = [str(go_server("v1")), "check", f"http://127.0.0.1:{port}/{name}"]
    action = {"port": port, "service": name} if kind == "grpc" else {"command": check}
    return {kind: action, "timeoutSeconds": 10}


@contextmanager
def running(folder, port, *addresses, **container):
    probes = HealthDefault(
        health=default_probes.readiness(container).health,
        liveness=default_probes.liveness(container).health,
        startup=default_probes.startup(container)[0],
    )
    env = {ENV_DEFAULT_HEALTH: msgspec.json.encode(probes).decode()}
    command = [str(go_server("v1")), *addresses, f"127.0.0.1:{port}"]
    with AppPod(folder, command, env=env, app_port=port) as pod:
        until("the server listens", lambda: listens("127.0.0.1", port))
        yield pod


def release(pod, name, behaviour="", window=0, seconds=0, **health):
    """The reason of its failure or None, the message, and the versions that users got."""
    file = go_server("v3", behaviour) if behaviour else go_server("v2")
    seconds = seconds or (5 if behaviour == "sick" else 20)
    handoff = {"readyTimeoutSeconds": seconds, "rollbackWindowSeconds": window}
    with Artifacts({name: file}) as artifacts:
        load = Load(pod.url, "-rate", "50")
        url = f"{artifacts.url}/{name}"
        pod.upgrade(name, url, file, handoff=handoff, health={"periodSeconds": 0.1, **health})
        progress, report = pod.finished(f"u-{name}"), load.stop()
    assert report["failed"] == 0, report
    return progress.get("reason"), progress.get("message", ""), set(report["versions"])


@pytest.mark.parametrize(
    ("kind", "first", "answer"),
    [("grpc", "readiness", "NOT_SERVING"), ("exec", "startup", "the check of v3 got 503")],
)
def test_only_a_healthy_version_arrives(kind, first, answer, tmp_path):
    port = free_port()
    ready = probe(kind, port, "ready") | {"periodSeconds": 1, "failureThreshold": 1}
    alive = probe(kind, port, "live")
    with running(tmp_path, port, livenessProbe=alive, **{f"{first}Probe": ready}) as pod:
        reason, message, versions = release(pod, "sick", "sick")
        assert (reason, versions) == ("ProbeFailed", {"v1"}), message
        assert answer in message
        assert f"{first} probe" in message

        reason, message, versions = release(pod, "wedged", "wedged", window=60)
        assert (reason, "v3" in versions) == ("ProbeFailed", True), message
        assert "liveness probe" in message

        assert release(pod, "good", **probe(kind, port, "ready"))[:2] == (None, "")


def test_command_reaches_the_new_process_over_a_unix_socket(tmp_path):
    path = str(tmp_path / "s")
    command = [sys.executable, "-S", "-c", OVER_UNIX_SOCKET, path]
    ready = {"exec": {"command": command}, "timeoutSeconds": 10}
    with running(tmp_path, free_port(), f"unix:{path}", readinessProbe=ready) as pod:
        reason, message, versions = release(pod, "sick", "sick")
        assert (reason, versions) == ("ProbeFailed", {"v1"}), message
        assert release(pod, "good")[:2] == (None, "")


def test_command_that_does_not_connect_neither_passes_nor_rejects(tmp_path):
    alive = {"exec": {"command": ["true"]}, "timeoutSeconds": 10}
    with running(tmp_path, free_port(), livenessProbe=alive) as pod:
        reason, message, versions = release(pod, "passes")
        assert (reason, "v2" in versions) == ("NotHotCapable", False)
        assert message.startswith("livenessProbe.exec cannot tell")

        reason, message, _ = release(pod, "hangs", seconds=2, exec={"command": ["sleep", "60"]})
        assert reason == "NotHotCapable"
        assert message.startswith("spec.health.exec")
        assert "no answer within 1s" in message

        assert release(pod, "with-spec-health", **pod.health)[:2] == (None, "")


def test_success_threshold_takes_as_long_as_the_kubelets(tmp_path):
    port, file, asked = free_port(), go_server("v2"), tmp_path / "asked"
    text = f"{go_server('v1')} check http://127.0.0.1:{port}/ready && echo >>{asked}"
    ready = {"exec": {"command": ["sh", "-c", text]}, "successThreshold": 2, "periodSeconds": 3600}
    with Artifacts({"v2": file}) as files, running(tmp_path, port, readinessProbe=ready) as pod:
        pod.upgrade("r2", f"{files.url}/v2", file)
        until("many probes pass", lambda: asked.exists() and len(asked.read_text()) > 5)
        assert pod.status()["progress"]["state"] == "probing"
