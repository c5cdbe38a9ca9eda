"""Files of the store that cannot be read: the agent goes on from what it sees, and keeps them."""

import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from hotupgrade_agent.store import DAMAGED, JOURNAL, OWNER, TRUST
from hotupgrade_api.store_records import BLOBS, CURRENT, REVISIONS
from tests.functional.agent.agent_process import Pod, revision
from tests.functional.agent.artifact_server import Artifacts, HalfArtifact
from tests.functional.launcher_process import free_port, go_server, listens, until, versions

NESTED = b'{"x":' + b"[" * 100_000 + b"]" * 100_000 + b"}"
DAMAGES: dict[str, Callable[[bytes], bytes]] = {
    "empty": lambda _: b"",
    "cut off": lambda raw: raw[: len(raw) // 2],
    "zeros": lambda raw: bytes(len(raw)),
    "another format": lambda _: b'{"command": 1, "progress": []}',
    "no text": lambda _: b"\xff\xfe\x00",
    "nested": lambda _: NESTED,
}


@pytest.fixture
def port() -> int:
    return free_port()


@pytest.fixture
def pod(tmp_path: Path, port: int) -> Iterator[Pod]:
    with Pod(tmp_path, [str(go_server("v1")), f"127.0.0.1:{port}"]) as found:
        until("the server listens", lambda: listens("127.0.0.1", port))
        yield found


def damage(pod: Pod, name: str, how: Callable[[bytes], bytes]) -> None:
    """While no agent runs; the next one has to answer."""
    before = pod.python()
    file = pod.store / name
    raw = file.read_bytes() if file.exists() else b""
    file.write_bytes(how(raw))
    pod.kill_python()
    until("another agent answers", lambda: pod.python() != before and pod.reachable(), 30)


@pytest.mark.parametrize("how", DAMAGES)
@pytest.mark.long_cases("empty", "zeros", "no text", "nested")
def test_journal_that_cannot_be_read_ends_no_agent(how: str, pod: Pod, port: int) -> None:
    """What was under way goes back, and can be brought again."""
    v2 = go_server("v2")
    with Artifacts({"v2": v2}) as artifacts:
        pod.upgrade("v2", f"{artifacts.url}/v2", v2, hold=True)
        until("it holds", lambda: pod.status()["progress"]["state"] == "holding")
        damage(pod, JOURNAL, DAMAGES[how])
        progress = pod.finished("u-v2")
        assert (progress["state"], progress["reason"]) == ("failed", "ResourceShortage"), progress
        assert (pod.store / (JOURNAL + DAMAGED)).exists()
        assert "cannot read" in (pod.directory / "agent.log").read_text()
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
        pod.upgrade("again", f"{artifacts.url}/v2", v2)
        assert pod.finished("u-again")["state"] == "committed"


@pytest.mark.parametrize("name", [TRUST, OWNER])
@pytest.mark.parametrize("how", ["empty", "no text"])
@pytest.mark.long_cases("empty-trust.pem", "no text-owner")
def test_what_injection_said_holds_where_a_later_word_is_lost(
    name: str, how: str, pod: Pod
) -> None:
    before = pod.status()
    damage(pod, name, DAMAGES[how])
    after = pod.status()
    assert (after["trust"], after["hotUpgradeUid"]) == (before["trust"], before["hotUpgradeUid"])


def test_damaged_record_of_the_committed_revision_is_written_again(pod: Pod, port: int) -> None:
    v2 = go_server("v2")
    record = f"revisions/{revision(v2)}.json"
    with Artifacts({"v2": v2}) as artifacts:
        pod.upgrade("v2", f"{artifacts.url}/v2", v2)
        assert pod.finished("u-v2")["state"] == "committed"
    raw = (pod.store / record).read_bytes()
    damage(pod, record, DAMAGES["cut off"])
    until("the record is there", (pod.store / record).exists)
    assert revision(v2).encode() in (pod.store / record).read_bytes()
    assert len((pod.store / record).read_bytes()) > len(raw) // 2


@pytest.mark.parametrize("name", [CURRENT, BLOBS, REVISIONS])
@pytest.mark.long_cases("revisions")
def test_file_in_the_place_of_a_link_or_folder_ends_no_agent(name: str, pod: Pod) -> None:
    v2 = go_server("v2")
    with Artifacts({"v2": v2}) as artifacts:
        pod.upgrade("v2", f"{artifacts.url}/v2", v2)
        assert pod.finished("u-v2")["state"] == "committed"
        (pod.store / name).rename(pod.store / "before")
        damage(pod, name, DAMAGES["zeros"])
        assert (pod.store / (name + DAMAGED)).is_file()
        pod.upgrade("again", f"{artifacts.url}/v2", v2)
        assert pod.finished("u-again")["state"] == "committed"


def test_upgrade_does_not_wait_until_what_was_lost_is_there_again(pod: Pod, port: int) -> None:
    v2, v3 = go_server("v2"), go_server("v3")
    with HalfArtifact(v2) as slow, Artifacts({"v3": v3}) as artifacts:
        slow.go_on.set()
        pod.upgrade("v2", slow.url, v2)
        assert pod.finished("u-v2")["state"] == "committed"
        slow.go_on.clear()
        shutil.rmtree(pod.store / BLOBS)
        damage(pod, f"revisions/{revision(v2)}.json", DAMAGES["cut off"])
        until("it is fetched again", slow.requested.is_set)
        pod.upgrade("v3", f"{artifacts.url}/v3", v3)
        assert pod.finished("u-v3")["state"] == "committed"
        assert versions(f"http://127.0.0.1:{port}/") == {"v3"}
