"""A real agent upgrades a program that hands over by itself, through a launcher in mode signal."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.functional.agent.agent_process import Pod, revision
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher.modes import signal_servers
from tests.functional.launcher_process import Load, free_port, listens, until

SERVER = signal_servers.go_program("tableflip")
FAST = {"rollbackWindowSeconds": 1, "readyTimeoutSeconds": 20}


@pytest.fixture
def port() -> int:
    return free_port()


@pytest.fixture
def pod(tmp_path: Path, port: int) -> Iterator[Pod]:
    with Pod(tmp_path, SERVER.command(tmp_path, port), launcher_options=OPTIONS) as pod:
        until("the server listens", lambda: listens("127.0.0.1", port))
        yield pod


OPTIONS = ("--mode", "signal", "--profile", SERVER.profile)


def test_upgrade_is_committed_and_fails_no_request_and_a_bad_one_is_taken_back(
    pod: Pod, port: int, tmp_path: Path
) -> None:
    v2, bad = SERVER.file(tmp_path, "v2"), SERVER.file(tmp_path, "ends")
    asked = {"httpGet": {"path": "/", "port": port}, "periodSeconds": 0.1}
    with Artifacts({"v2": v2, "bad": bad}) as artifacts:
        load = Load(f"http://127.0.0.1:{port}/", seconds=120)
        pod.upgrade("r2", f"{artifacts.url}/v2", v2, health=asked, handoff=FAST)
        assert pod.finished("u-r2")["state"] == "committed"
        pod.upgrade("r3", f"{artifacts.url}/bad", bad, health=asked, handoff=FAST)
        failed = pod.finished("u-r3")
        report = load.stop()
    after = Load(f"http://127.0.0.1:{port}/", "-requests", "50").finish()
    assert (failed["state"], failed["reason"]) == ("failed", "ProcessExited"), failed
    assert report["failed"] == 0, report
    assert set(after["versions"]) == {"v2"}
    status = pod.status()
    assert (status["mode"], status["committedRevision"]) == ("signal", revision(v2))


def test_a_share_of_the_connections_is_refused_with_the_reason(pod: Pod, tmp_path: Path) -> None:
    v2 = SERVER.file(tmp_path, "v2")
    with Artifacts({"v2": v2}) as artifacts:
        pod.upgrade("r2", f"{artifacts.url}/v2", v2, hold=True, handoff=FAST)
        until("it holds", lambda: pod.status().get("progress", {}).get("state") == "holding")
        weight = {**pod.target(revision(v2), "u-r2"), "weight": 10}
        assert pod.request("PUT", "/v1/weight", weight)[0] == 200
        failed = pod.finished("u-r2")
    assert failed["reason"] == "NotHotCapable"
    assert "all at once" in failed["message"]
