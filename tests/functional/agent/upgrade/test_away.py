"""The agent's container is restarted in the rollback window, with another image, say."""

import signal
import time
import urllib.request
from pathlib import Path

import pytest

from tests.functional.agent.watched_version import watched
from tests.functional.launcher_process import versions


@pytest.mark.parametrize("ill", [True, False])
def test_no_version_is_committed_that_this_agent_did_not_find_well(
    ill: bool, tmp_path: Path
) -> None:
    with watched(tmp_path, window_seconds=3) as (pod, url):
        agent = pod.processes.pop()
        agent.send_signal(signal.SIGTERM)
        agent.wait(20)
        if ill:
            urllib.request.urlopen(url).read()
        time.sleep(3)  # the window
        pod.start_agent()
        progress = pod.finished("u-r3")
        assert progress["state"] == ("failed" if ill else "committed"), progress
        assert versions(url) == ({"v1"} if ill else {"v3"})
