"""A pod in the rollback window of a version that falls ill of its first user."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.functional.agent.agent_process import Pod
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher_process import free_port, go_server, listens, until


@contextmanager
def watched(directory: Path, window_seconds: int = 60) -> Iterator[tuple[Pod, str]]:
    """And its URL. v1 is the old version, v3 the new one, of revision r3."""
    port, file = free_port(), go_server("v3", "wedged")
    command = [str(go_server("v1")), f"127.0.0.1:{port}"]
    with Artifacts({"v3": file}) as artifacts, Pod(directory, command) as pod:
        until("the server listens", lambda: listens("127.0.0.1", port))
        health = {"httpGet": {"port": port, "path": "/live"}, "periodSeconds": 0.1}
        handoff = {"readyTimeoutSeconds": 30, "rollbackWindowSeconds": window_seconds}
        pod.upgrade("r3", f"{artifacts.url}/v3", file, health=health, handoff=handoff)
        until("it is watched", lambda: pod.status()["progress"]["state"] == "watching")
        yield pod, f"http://127.0.0.1:{port}/"
