"""The store takes nothing (full, read-only): a bad version goes back all the same, and none is
committed."""

import json
import resource
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from hotupgrade_agent.store import JOURNAL
from tests.functional.agent.agent_process import Pod
from tests.functional.agent.watched_version import watched
from tests.functional.launcher_process import until, versions


@contextmanager
def full_store(pod: Pod) -> Iterator[None]:
    """Every write of the agent to a file fails. Its standard error is one, too."""
    (pid,) = pod.python()
    before = resource.prlimit(pid, resource.RLIMIT_FSIZE)
    resource.prlimit(pid, resource.RLIMIT_FSIZE, (0, before[1]))
    try:
        yield
    finally:
        resource.prlimit(pid, resource.RLIMIT_FSIZE, before)


def journalled(directory: Path) -> str:
    state: str = json.loads((directory / "store" / JOURNAL).read_bytes())["progress"]["state"]
    return state


def test_version_that_falls_ill_is_taken_back_and_journalled_later(tmp_path: Path) -> None:
    with watched(tmp_path) as (pod, url):
        with full_store(pod):
            assert urllib.request.urlopen(url).read().strip() == b"v3"
            progress = pod.finished("u-r3")
            assert (progress["state"], progress["reason"]) == ("failed", "ProbeFailed"), progress
            assert versions(url) == {"v1"}
            assert journalled(tmp_path) == "watching"
        until("it is journalled", lambda: journalled(tmp_path) == "failed")


def test_rollback_that_is_asked_for_is_done(tmp_path: Path) -> None:
    with watched(tmp_path) as (pod, url), full_store(pod):
        assert pod.request("POST", "/v1/rollback", pod.target("r3", "u-r3"))[0] == 200
        progress = pod.finished("u-r3")
        assert (progress["state"], progress["reason"]) == ("failed", "Requested"), progress
        assert versions(url) == {"v1"}


def test_agent_that_dies_before_it_could_journal_a_rollback_hears_of_it(tmp_path: Path) -> None:
    with watched(tmp_path) as (pod, url):
        with full_store(pod):
            pod.request("POST", "/v1/rollback", pod.target("r3", "u-r3"))
            pod.finished("u-r3")
            pod.kill_python()
        progress = pod.finished("u-r3")
        assert (progress["state"], progress["reason"]) == ("failed", "Requested"), progress
        assert versions(url) == {"v1"}
