"""An answer of the old version's server never commits a new version."""

from pathlib import Path

import pytest

from tests.functional.agent.agent_process import Pod
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher_process import free_pair, listens, odd_server, until, versions


def script(file: Path, variables: str, port: int) -> Path:
    command = " ".join(odd_server("calls_a_port", port))
    file.write_text(f"#!/bin/sh\n{variables} exec {command}\n")
    file.chmod(0o755)
    return file


@pytest.mark.parametrize("window", [0, 60])
@pytest.mark.long_cases("60")
def test_broken_back_end_that_the_dark_probe_cannot_reach_is_rolled_back(
    window: int, tmp_path: Path
) -> None:
    port = free_pair()
    good = script(tmp_path / "v1", "VERSION=v1", port)
    broken = script(tmp_path / "v2", "VERSION=v2 BROKEN=1", port)
    with (
        Artifacts({"v2": broken}) as artifacts,
        Pod(tmp_path, [str(good)], launcher_options=("--calls-itself=false",)) as pod,
    ):
        until("both listen", lambda: listens("127.0.0.1", port) and listens("127.0.0.1", port + 1))
        pod.upgrade(
            "r2",
            f"{artifacts.url}/v2",
            broken,
            handoff={"readyTimeoutSeconds": 20, "rollbackWindowSeconds": window},
            health={"httpGet": {"path": "/", "port": port}, "periodSeconds": 0.1},
        )
        progress = pod.finished("u-r2")
        assert (progress["state"], progress["reason"]) == ("failed", "ProbeFailed"), progress
        assert "502" in progress["message"]
        assert versions(f"http://127.0.0.1:{port}/") == {"v1 v1"}
