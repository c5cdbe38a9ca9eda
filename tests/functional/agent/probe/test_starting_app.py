"""Apps that do not listen, or are not ready, right after their start."""

import hashlib
import shlex
import time
from pathlib import Path
from typing import Any

import msgspec
import pytest

from hotupgrade_api.agent_messages import HealthDefault
from hotupgrade_api.pod_layout import ENV_DEFAULT_HEALTH
from hotupgrade_operator.objects import default_probes
from tests.functional.agent.agent_process import Pod
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher_process import free_port, go_server, until, versions


def test_program_without_a_listener_gets_no_second_process(tmp_path: Path) -> None:
    file = go_server("v2")
    with Artifacts({"v2": file}) as artifacts, Pod(tmp_path, ["sleep", "600"]) as pod:
        pod.upgrade("r2", f"{artifacts.url}/v2", file, handoff={"readyTimeoutSeconds": 5})
        progress = pod.finished("u-r2")
        assert (progress["state"], progress["reason"]) == ("failed", "NotHotCapable"), progress
        assert "without a listener" in progress["message"]
        assert pod.launcher.states() == ["starting"]
        until("the agent reports it", lambda: pod.status().get("hotCapable") is False)


def test_app_that_listens_late_is_upgraded_after_that(tmp_path: Path) -> None:
    old, file, go = str(go_server("v1")), go_server("v2"), tmp_path / "go"
    script = f'until [ -e {shlex.quote(str(go))} ]; do sleep 0.1; done; exec "$@"'
    command = ["sh", "-c", script, "sh", old, f"127.0.0.1:{free_port()}"]
    with Artifacts({"v2": file}) as artifacts, Pod(tmp_path, command) as pod:
        url, sha256 = f"{artifacts.url}/v2", hashlib.sha256(file.read_bytes()).hexdigest()
        artifact = {"source": {"http": {"url": url}}, "sha256": sha256, "replaces": old}
        handoff = {"readyTimeoutSeconds": 60, "rollbackWindowSeconds": 0}
        pod.upgrade("r2", url, file, artifact=artifact, handoff=handoff)
        until("it is fetched", lambda: pod.status()["progress"]["state"] == "staged")
        refused = pod.launcher.call("upgrade", "--ready-timeout", "1ms")
        assert "without a listener" in refused.stderr
        assert pod.launcher.states() == ["starting"]
        go.touch()
        progress = pod.finished("u-r2")
        assert progress["state"] == "committed", progress


def pod_with_startup_probe(directory: Path, port: int, **times: int) -> Pod:
    probe: dict[str, Any] = {"httpGet": {"path": "/ready", "port": port}, **times}
    probes = HealthDefault(startup=default_probes.startup({"startupProbe": probe})[0])
    env = {ENV_DEFAULT_HEALTH: msgspec.json.encode(probes).decode()}
    return Pod(directory, [str(go_server("v1")), f"127.0.0.1:{port}"], env=env)


def test_version_that_fails_the_startup_probe_is_not_flipped(tmp_path: Path) -> None:
    port, file = free_port(), go_server("v3", "sick")
    pod = pod_with_startup_probe(tmp_path, port, periodSeconds=1, failureThreshold=4)
    with Artifacts({"v3": file}) as artifacts, pod:
        pod.upgrade("r3", f"{artifacts.url}/v3", file, handoff={"readyTimeoutSeconds": 2})
        progress = pod.finished("u-r3")
        assert pod.launcher.status()["upgrade"]["readyTimeoutSeconds"] == 4
    assert (progress["state"], progress["reason"]) == ("failed", "ProbeFailed"), progress
    assert "startup probe" in progress["message"]
    assert "flipMs" not in progress


@pytest.mark.parametrize(("delay", "state"), [(3, "committed"), (600, "probing")])
def test_new_process_gets_no_user_during_the_initial_delay(
    delay: int, state: str, tmp_path: Path
) -> None:
    """Both delays are longer than the ready timeout."""
    port, file = free_port(), go_server("v2")
    pod = pod_with_startup_probe(tmp_path, port, initialDelaySeconds=delay)
    with Artifacts({"v2": file}) as artifacts, pod:
        pod.upgrade(
            "r2",
            f"{artifacts.url}/v2",
            file,
            handoff={"readyTimeoutSeconds": 2, "rollbackWindowSeconds": 0},
        )
        until(state, lambda: pod.status()["progress"]["state"] == state, 40)
        if state == "probing":
            until("it listens", lambda: pod.launcher.states() == ["serving", "listening"])
            time.sleep(1)  # several times what the dark probe needs
            assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
            pod.launcher.kill_descendant(pod.launcher.pids()[1])
            assert pod.finished("u-r2")["reason"] == "ProcessExited"
