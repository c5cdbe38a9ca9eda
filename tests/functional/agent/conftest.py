"""A pod with the server v1, and artifacts for good and bad versions."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.functional.agent.app_pod import AppPod
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher_process import free_port, go_server, listens, until


@pytest.fixture
def artifacts() -> Iterator[Artifacts]:
    files = {"v2": go_server("v2")}
    for behaviour in ("exit", "silent", "down", "crash", "wedged"):
        files[behaviour] = go_server("v3", behaviour)
    with Artifacts(files) as server:
        yield server


@pytest.fixture
def pod(tmp_path: Path) -> Iterator[AppPod]:
    port = free_port()
    command = [str(go_server("v1")), f"127.0.0.1:{port}"]
    with AppPod(tmp_path, command, app_port=port) as pod:
        until("the server listens", lambda: listens("127.0.0.1", port))
        yield pod
