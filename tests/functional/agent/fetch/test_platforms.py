"""An artifact with a file for each platform, in a pod on this machine."""

import hashlib
import os
from pathlib import Path

from hotupgrade_agent.fetch.location import ARCHITECTURES
from tests.functional.agent.agent_process import Pod
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher_process import free_port, go_server, listens, until, versions

HERE = f"linux/{ARCHITECTURES[os.uname().machine]}"
ELSEWHERE = next(name for name in ("linux/amd64", "linux/arm64") if name != HERE)


def test_pod_runs_the_file_for_its_platform_and_says_if_there_is_none(tmp_path: Path) -> None:
    port, file = free_port(), go_server("v2")
    with (
        Artifacts({"v2": file}) as artifacts,
        Pod(tmp_path, [str(go_server("v1")), f"127.0.0.1:{port}"]) as pod,
    ):
        until("the server listens", lambda: listens("127.0.0.1", port))
        source = {"http": {"url": f"{artifacts.url}/v2"}}
        other = {"source": source, "sha256": "0" * 64}
        pod.upgrade("r2", "", file, artifact={"platforms": {ELSEWHERE: other}})
        progress = pod.finished("u-r2")
        assert progress["reason"] == "Unsupported", progress
        assert f"this pod's node is {HERE}" in progress["message"]
        ours = {"source": source, "sha256": hashlib.sha256(file.read_bytes()).hexdigest()}
        pod.upgrade("r3", "", file, artifact={"platforms": {ELSEWHERE: other, HERE: ours}})
        assert pod.finished("u-r3")["state"] == "committed"
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}
