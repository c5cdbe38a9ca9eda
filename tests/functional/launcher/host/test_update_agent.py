"""hotupgrade-update with a real launcher on Linux."""

import json
import shutil
import signal
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.functional.agent.artifact_server import Artifacts, HalfArtifact
from tests.functional.launcher.launcher_store import digest
from tests.functional.launcher_process import (
    DEADLINE_SECONDS,
    LAUNCHER,
    LauncherProcess,
    Load,
    free_port,
    go_build,
    go_server,
    listens,
    until,
    versions,
)

LONG_WINDOW = ("--rollback-window", "50s")  # the test ends it


@dataclass
class Host:
    """A launcher with a store, and a server that has each file under its digest."""

    launcher: LauncherProcess
    port: int
    files: dict[str, Path]
    files_url: str
    under: Sequence[str] = ()  # a command that runs hotupgrade-update

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}/"

    def begin(self, file: Path, *options: str, url: str = "") -> subprocess.Popen[str]:
        self.files[digest(file)] = file
        command = [
            *(*self.under, go_build(LAUNCHER, "hotupgrade-update", "./cmd/hotupgrade-update")),
            *("--socket", self.launcher.socket, "--probe", f"{self.url}health"),
            *("--probe-period", "50ms", "--probe-timeout", "20s", "--rollback-window", "200ms"),
            *(() if "--sha256-url" in options else ("--sha256", digest(file))),
            *(*options, url or f"{self.files_url}/{digest(file)}"),
        ]
        return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def update(self, file: Path, *options: str, url: str = "") -> dict[str, Any]:
        return audit_of(self.begin(file, *options, url=url))

    def until_state(self, state: str) -> None:
        until(state, lambda: self.launcher.status().get("upgrade", {}).get("state") == state)

    def stored(self) -> set[str]:
        return {path.name for path in (self.launcher.directory / "store").rglob("*")} - {"blobs"}


def audit_of(update: subprocess.Popen[str]) -> dict[str, Any]:
    """Waits for the end. The exit status and the last message must agree with the audit line."""
    try:
        output, messages = update.communicate(timeout=DEADLINE_SECONDS)
    finally:
        update.kill()
    assert output, messages
    line: dict[str, Any] = json.loads(output)
    assert update.returncode == int(line["result"] == "failed"), messages
    assert messages.endswith(f"hotupgrade-update: {line['text']}\n")
    assert "secret" not in output + messages
    return line


def kill(update: subprocess.Popen[str]) -> None:
    update.kill()
    update.communicate()


@contextmanager
def started(folder: Path, *program: str | Path, under: Sequence[str] = ()) -> Iterator[Host]:
    port, files = free_port(), dict[str, Path]()
    command = [*map(str, program or [go_server("v1")]), f"127.0.0.1:{port}"]
    options = ["--store", str(folder / "store")]
    (folder / "launcher.sock").unlink(missing_ok=True)
    with LauncherProcess(folder, command, options, under=under) as launcher, Artifacts(files) as at:
        until("it listens", lambda: listens("127.0.0.1", port))
        yield Host(launcher, port, files, at.url)


@pytest.fixture
def host(tmp_path: Path) -> Iterator[Host]:
    with started(tmp_path) as running:
        yield running


def test_update_fails_no_request_and_survives_a_restart(tmp_path: Path) -> None:
    v1, v2, audit = go_server("v1"), go_server("v2"), tmp_path / "audit"
    with started(tmp_path) as host:
        until("the base", lambda: host.launcher.status().get("base"))
        assert host.update(v1)["result"] == "unchanged"
        load = Load(host.url, "-rate", "200")
        # The server of the files refuses a POST.
        line = host.update(v2, "--audit", str(audit), "--webhook", f"{host.files_url}/secret")
        report = load.stop()
        assert (report["failed"], versions(host.url)) == (0, {"v2"})
        assert (line["result"], line["from"], line["sha256"]) == ("updated", "image", digest(v2))
        assert json.loads(audit.read_text()) == line
    with started(tmp_path) as host:
        assert versions(host.url) == {"v2"}
        (tmp_path / "sums").write_text(f"{digest(v1)}  other\n{digest(v2)}  missing\n")
        host.files["sums"] = tmp_path / "sums"
        sums = ("--sha256-url", f"{host.files_url}/sums")
        assert host.update(v2, *sums, url=f"{host.files_url}/missing")["result"] == "unchanged"
        assert host.launcher.states() == ["serving"]


def test_replaced_word_is_committed_although_a_package_changed_its_file(tmp_path: Path) -> None:
    old, new = tmp_path / "run.sh", tmp_path / "new"
    old.write_text(f'exec {go_server("v1")} "$1"\n')
    new.write_text(f'exec {go_server("v2")} "$1"\n')
    with started(tmp_path, "sh", old) as host:
        assert host.update(new, "--replace", str(old))["result"] == "updated"
        old.write_text(old.read_text() + "# of a newer package\n")
        assert host.update(new, "--replace", str(old))["result"] == "updated"
    with started(tmp_path, "sh", old) as host:
        assert versions(host.url) == {"v2"}


def test_broken_download_and_wrong_digest_change_nothing(host: Host) -> None:
    v2 = go_server("v2")
    line = host.update(v2, url=f"{host.files_url}/missing?secret")
    assert (line["reason"], line["serving"]) == ("FetchFailed", "image")
    with HalfArtifact(v2) as slow:
        assert host.update(v2, "--stall-timeout", "200ms", url=slow.url)["reason"] == "FetchFailed"
    host.files["other"] = go_server("v1")
    line = host.update(v2, url=f"{host.files_url}/other")
    assert line["reason"] == "DigestMismatch"
    assert line["text"].endswith("; the old version serves")
    assert (host.stored(), host.launcher.states()) == (set(), ["serving"])
    assert versions(host.url) == {"v1"}


def test_download_uses_the_proxy_variables(host: Host) -> None:
    url = "http://0.0.0.0:1/shop"  # Go uses no proxy for 127.0.0.1
    host.files[url] = go_server("v2")
    host.under = ["env", "-i", f"HTTP_PROXY={host.files_url}"]
    assert host.update(go_server("v2"), url=url)["result"] == "updated"


def test_full_disk_leaves_the_old_version_serving(tmp_path: Path) -> None:
    v2, store = go_server("v2"), tmp_path / "store"
    store.mkdir()
    mount = f'mount -t tmpfs -o size=1m,mode=755 tmpfs {store} && exec "$@"'
    with started(tmp_path, under=["unshare", "--mount", "sh", "-c", mount, "sh"]) as host:
        host.under = ["nsenter", "--mount", "--target", str(host.launcher.process.pid)]
        assert host.update(v2)["reason"] == "StoreFull"
        # Now there is room for the file, and none for the record of its commit.
        resize = ["mount", "-o", f"remount,size={v2.stat().st_size}", str(store)]
        subprocess.run([*host.under, *resize], check=True)
        line = host.update(v2)
        assert (line["reason"], "cannot commit" in line["text"]) == ("StoreFull", True)
        assert versions(host.url) == {"v1"}


def test_version_that_is_not_up_gets_no_user_and_no_second_try(host: Host) -> None:
    down = go_server("v3", "down")
    load = Load(host.url, "-rate", "200")
    update = host.begin(down, "--ready-timeout", "3s")
    line, report = audit_of(update), load.stop()
    assert (report["failed"], set(report["versions"])) == (0, {"v1"})
    assert line["reason"] == "ProbeFailed"
    assert "before the flip" in line["text"]
    assert 'status is "DOWN", expected UP' in line["text"]
    assert host.update(down)["reason"] == "Rejected"


def test_version_that_fails_in_the_window_is_rolled_back(host: Host) -> None:
    assert host.update(go_server("v2"))["result"] == "updated"
    update = host.begin(go_server("v3", "fading"), *LONG_WINDOW)
    host.until_state("flipped")
    assert versions(host.url, 1) == {"v3"}
    line = audit_of(update)
    assert (line["reason"], "in the rollback window" in line["text"]) == ("ProbeFailed", True)
    assert host.update(go_server("v3", "exit"))["reason"] == "ProcessExited"
    assert host.update(go_server("v2"))["result"] == "unchanged"
    assert versions(host.url) == {"v2"}


def test_second_run_is_refused_and_ctrl_c_rolls_back(host: Host) -> None:
    first = host.begin(go_server("v2"), *LONG_WINDOW)
    host.until_state("flipped")
    assert host.update(go_server("v2"))["reason"] == "Busy"
    first.send_signal(signal.SIGINT)
    assert audit_of(first)["reason"] == "Interrupted"
    assert (versions(host.url), "current" in host.stored()) == ({"v1"}, False)


def test_next_run_goes_on_after_a_kill(host: Host) -> None:
    v2 = go_server("v2")
    with HalfArtifact(v2) as slow:
        update = host.begin(v2, url=slow.url)
        assert slow.requested.wait(DEADLINE_SECONDS)
        kill(update)
    update = host.begin(go_server("v3", "down"))
    host.until_state("listening")
    kill(update)
    assert versions(host.url) == {"v1"}
    update = host.begin(v2, *LONG_WINDOW)
    host.until_state("flipped")
    kill(update)
    assert (versions(host.url), "current" in host.stored()) == ({"v2"}, False)
    until("the abandoned version ends", lambda: "draining" not in host.launcher.states())
    pid = host.launcher.pids()[-1]
    line = host.update(v2)
    assert (line["result"], line["from"], host.launcher.pids()[-1]) == ("updated", "image", pid)
    assert host.stored() == {"current", digest(v2)}


def test_launcher_of_another_user_must_be_able_to_read_the_store(folder: Path) -> None:
    (folder / "store").mkdir(mode=0o700)
    as_nobody = ["setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups"]
    with started(folder, shutil.copy(go_server("v1"), folder), under=as_nobody) as host:
        host.under = ["sh", "-c", 'umask 077 && exec "$@"', "sh"]
        line = host.update(go_server("v2"))
        assert (line["reason"], "permission denied" in line["text"]) == ("StartFailed", True)
        (folder / "store").chmod(0o755)
        assert host.update(go_server("v2"))["result"] == "updated"


def test_launcher_without_a_store_is_refused(tmp_path: Path) -> None:
    with LauncherProcess(tmp_path, [str(go_server("v1"))]) as launcher:
        line = Host(launcher, free_port(), {}, "http://127.0.0.1:1").update(go_server("v2"))
    assert (line["reason"], "run --store" in line["text"]) == ("StoreFailed", True)
