"""Upgrades under a memory limit: a new version must not cost the old one its memory."""

import os
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import msgspec
import pytest

from hotupgrade_api.launcher_status import LauncherStatus
from hotupgrade_operator.release.model.memory_headroom import Headroom, headroom_of
from tests.functional.launcher.cgroups import move_into, new_cgroup
from tests.functional.launcher_process import (
    LauncherProcess,
    free_port,
    go_server,
    listens,
    until,
    versions,
)

LIMIT = 96 << 20
LOOKS_FOR_FILES = """
import os
for number in range(300000):
    os.path.exists(f"{number:0200}")
"""
HAS_COSTLY_START = """
import socket, sys, time
debugger = socket.create_server(("127.0.0.1", int(sys.argv[1])))
b"x" * (90 << 20)
while time.process_time() < 0.6:
    pass
time.sleep(0.3)
server = socket.create_server(("127.0.0.1", int(sys.argv[2])))
time.sleep(600)
"""


@pytest.fixture
def cgroup() -> Iterator[Path]:
    with new_cgroup(str(LIMIT), "memory.limit_in_bytes", "memory.max") as folder:
        yield folder


@dataclass(frozen=True)
class LimitedApp:
    """A Go server and its launcher, both in the cgroup."""

    launcher: LauncherProcess
    url: str


@pytest.fixture
def app(cgroup: Path, tmp_path: Path) -> Iterator[LimitedApp]:
    port = free_port()
    with LauncherProcess(tmp_path, [str(go_server("v1")), f"127.0.0.1:{port}"]) as launcher:
        until("the server listens", lambda: listens("127.0.0.1", port))
        move_into(cgroup, launcher)
        yield LimitedApp(launcher, f"http://127.0.0.1:{port}/")


def test_new_version_is_killed_before_the_container_runs_out_of_memory(app: LimitedApp) -> None:
    launcher = app.launcher
    assert launcher.status()["memoryLimitBytes"] == LIMIT
    # On a busy machine the rollback comes before the flip, and the command fails.
    launcher.call("upgrade", "--exec", str(go_server("v2", "hog")))
    until("the rollback", lambda: launcher.status()["upgrade"]["state"] == "rolledBack")
    upgrade = launcher.status()["upgrade"]
    assert upgrade["reason"] == "OutOfMemory"
    assert "of the container's 96 MiB" in upgrade["message"]
    assert versions(app.url) == {"v1"}
    until("its end", lambda: launcher.states() == ["serving", "exited"])
    assert launcher.status()["generations"][1]["exit"] == "signal SIGKILL"
    assert launcher.status().get("restarts", 0) == 0


def test_upgrade_is_refused_when_the_old_process_leaves_too_little_memory(app: LimitedApp) -> None:
    launcher = app.launcher
    urllib.request.urlopen(app.url, timeout=10).close()
    before = memory_headroom(launcher)
    assert before is None or not (before.is_insufficient or before.is_tight)
    urllib.request.urlopen(f"{app.url}hold", timeout=10).close()
    refused = launcher.call("upgrade", "--exec", str(go_server("v2")))
    after = memory_headroom(launcher)  # the status has the figures that caused the refusal
    assert after is not None
    assert after.is_insufficient
    assert "the memory limit, 96 MiB" in str(after)
    assert refused.returncode != 0
    assert "MemoryHeadroom" in refused.stderr
    assert "the container's 96 MiB leave" in refused.stderr
    assert launcher.states() == ["serving"]
    launcher.must("upgrade", "--exec", str(go_server("v2")), "--ignore-memory")
    assert versions(app.url) == {"v2"}


def test_start_of_the_old_process_is_measured_and_its_peak_must_fit(cgroup, tmp_path):
    port = free_port()
    command = [sys.executable, "-Sc", HAS_COSTLY_START, str(free_port()), str(port)]
    with LauncherProcess(tmp_path, command) as launcher:

        def cost():
            return sum(g.get("startCpuSeconds", 0) for g in launcher.generations())

        # Under emulation, the first listener alone costs that much.
        until("the second listener", lambda: listens("127.0.0.1", port))
        until("the second listener has counted", lambda: cost() >= 0.5)
        move_into(cgroup, launcher)
        (old,) = launcher.status()["generations"]
        assert old["rssBytes"] < 30 << 20 < 80 << 20 < old["peakBytes"]
        assert "MemoryHeadroom" in launcher.call("upgrade", "--exec", sys.executable).stderr
        assert memory_headroom(launcher).is_insufficient
        assert launcher.states() == ["serving"]


def test_page_cache_does_not_count_as_used_memory(
    app: LimitedApp, cgroup: Path, tmp_path: Path
) -> None:
    file = tmp_path / "file"
    write_uncached(file, LIMIT - (8 << 20))
    run_in(cgroup, f"cat {file} {file} {file} >/dev/null", tmp_path)
    app.launcher.must("upgrade", "--exec", str(go_server("v2")))
    assert versions(app.url) == {"v2"}


def test_cached_file_names_do_not_count_as_used_memory(
    app: LimitedApp, cgroup: Path, tmp_path: Path
) -> None:
    run_in(cgroup, f"exec {sys.executable} -c '{LOOKS_FOR_FILES}'", tmp_path)
    app.launcher.must("upgrade", "--exec", str(go_server("v2")))
    assert versions(app.url) == {"v2"}


def run_in(cgroup: Path, script: str, folder: Path) -> None:
    command = ["sh", "-c", f"echo $$ >{cgroup}/cgroup.procs; {script}"]
    subprocess.run(command, check=True, cwd=folder)


def write_uncached(file: Path, size: int) -> None:
    """The kernel counts cached pages for the cgroup that reads them first."""
    with file.open("wb") as written:
        written.write(bytes(size))
        written.flush()
        os.fsync(written.fileno())
        os.posix_fadvise(written.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def memory_headroom(launcher: LauncherProcess) -> Headroom | None:
    status = msgspec.convert(launcher.status(), LauncherStatus)
    return headroom_of(status)
