"""An agent of a newer image brings a newer launcher: the app's container goes on."""

import os
from pathlib import Path
from typing import Any

import pytest

from tests.functional.agent.agent_process import Pod
from tests.functional.agent.twin_pod import twin_pod
from tests.functional.launcher_process import (
    Load,
    free_port,
    go_build,
    go_server,
    launcher_binary,
    listens,
    until,
)


def image_with(launcher: Path, directory: Path) -> dict[str, str]:
    tools = directory / "image"
    tools.mkdir()
    (tools / "hotupgrade-launcher").symlink_to(launcher)
    return {"PATH": f"{tools}:{os.environ['PATH']}"}


@pytest.fixture
def newer() -> Path:
    return go_build("sidecar/launcher", "hotupgrade-launcher", version="newer")


def test_launcher_is_replaced_by_that_of_the_agents_image(newer: Path, tmp_path: Path) -> None:
    port = free_port()
    command = [str(go_server("v1")), f"127.0.0.1:{port}"]
    with Pod(tmp_path, command, env=image_with(newer, tmp_path)) as pod:
        until("it listens", lambda: listens("127.0.0.1", port))
        load = Load(f"http://127.0.0.1:{port}/")
        until("the newer launcher", lambda: pod.launcher.status()["launcherVersion"] == "newer")
        report = load.stop()
        status: dict[str, Any] = pod.launcher.status()
        assert report["failed"] == 0, report
        assert [g["state"] for g in status["generations"]] == ["serving"]
        assert status.get("restarts", 0) == 0
        installed = pod.store / "bin/hotupgrade-launcher"
        assert installed.read_bytes() == newer.read_bytes()
        until("the agent goes on", pod.reachable)


def test_both_launchers_of_a_pod_with_a_twin_are_replaced(newer: Path, tmp_path: Path) -> None:
    with twin_pod(tmp_path, env=image_with(newer, tmp_path)) as pod:
        for each in (pod.launcher, pod.twin):
            until("the newer launcher", lambda e=each: e.status()["launcherVersion"] == "newer")
        assert pod.go_through("v2")["launcher"]["version"] == "v2"


def test_launcher_of_the_same_version_stays(tmp_path: Path) -> None:
    port = free_port()
    command = [str(go_server("v1")), f"127.0.0.1:{port}"]
    with Pod(tmp_path, command, env=image_with(launcher_binary(), tmp_path)) as pod:
        until("it listens", lambda: listens("127.0.0.1", port))
        assert pod.status()["launcher"]["launcherVersion"]
        assert not (pod.store / "bin/hotupgrade-launcher").exists()
