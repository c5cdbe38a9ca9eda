"""A node that shuts down, or evicts, stops containers while their pods are still said to run: an
app that closes its listeners then is no bad version."""

import http.client
import signal
from pathlib import Path

import pytest

from tests.functional.agent.agent_process import Pod
from tests.functional.agent.artifact_server import Artifacts
from tests.functional.launcher_process import free_port, go_server, listens, until


@pytest.mark.parametrize("hold", [True, False], ids=["held", "watched"])
@pytest.mark.long_cases("held")
def test_upgrade_of_an_app_that_drains_does_not_fail(hold: bool, tmp_path: Path) -> None:
    port, file, state = free_port(), go_server("v2"), "holding" if hold else "watching"
    app = [str(go_server("v1")), f"127.0.0.1:{port}"]
    with Artifacts({"v2": file}) as artifacts, Pod(tmp_path, app) as pod:
        until("the server listens", lambda: listens("127.0.0.1", port))
        client = http.client.HTTPConnection("127.0.0.1", port)
        client.request("GET", "/stream")
        client.getresponse()
        pod.upgrade(
            "r2",
            f"{artifacts.url}/v2",
            file,
            hold=hold,
            health={"httpGet": {"path": "/health", "port": port}, "periodSeconds": 0.1},
            handoff={"readyTimeoutSeconds": 30, "rollbackWindowSeconds": 3, "drainSeconds": 30},
        )
        until(state, lambda: pod.status()["progress"]["state"] == state)
        pod.launcher.process.send_signal(signal.SIGTERM)  # as a kubelet does
        until("it stops", lambda: pod.launcher.status().get("stopping"))
        # Longer than the window, and than the probes take to fail.
        with pytest.raises(AssertionError, match="did not happen"):
            until("it ends", lambda: pod.status()["progress"]["state"] != state, 5)
        assert pod.launcher.process.poll() is None, "the app still drains"
        client.close()
