"""`supervise`, PID 1 of the agent's container, restarts the agent."""

import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.functional.launcher_process import launcher_binary, until


@contextmanager
def supervised(
    tmp_path: Path, script: str, *options: str, log: int | None = None
) -> Iterator[tuple[subprocess.Popen[bytes], Path]]:
    """A Python child that appends its pid to a file, then does what the script says."""
    file = tmp_path / "pids"
    child = f"import os, sys, time; print(os.getpid(), file=open({str(file)!r}, 'a'), flush=True)\n"
    command = [str(launcher_binary()), "supervise", *options, "--", sys.executable, "-c"]
    with (tmp_path / "log").open("wb") as stderr:
        process = subprocess.Popen([*command, child + script], stderr=log or stderr)
    try:
        yield process, file
    finally:
        process.terminate()
        process.wait(10)


def pids(file: Path) -> list[int]:
    return [int(line) for line in file.read_text().splitlines()] if file.exists() else []


def test_command_that_ends_is_restarted_each_time(tmp_path: Path) -> None:
    with supervised(tmp_path, "sys.exit(3)") as (process, file):
        until("the third start", lambda: len(pids(file)) >= 3)
        assert process.poll() is None


def test_command_above_its_memory_limit_is_killed_and_restarted(tmp_path: Path) -> None:
    eat = "hog = bytearray(200 << 20)\ntime.sleep(60)"
    with supervised(tmp_path, eat, "--memory-limit", str(100 << 20)) as (process, file):
        until("the second start", lambda: len(pids(file)) >= 2)
        assert process.poll() is None
    assert re.search(r"killed.*of 104857600 bytes", (tmp_path / "log").read_text())


def test_mapped_files_do_not_count_against_the_memory_limit(tmp_path: Path) -> None:
    library, done = tmp_path / "library", tmp_path / "done"
    library.write_bytes(bytes(50 << 20))
    script = (
        f"import mmap\nmapped = mmap.mmap(os.open({str(library)!r}, os.O_RDWR), 0)\n"
        f"mapped.find(b'x')\ntime.sleep(2)\nopen({str(done)!r}, 'w').close()\ntime.sleep(60)"
    )
    with supervised(tmp_path, script, "--memory-limit", str(40 << 20)) as (_, file):
        until("it has outlasted several checks", done.exists)
        assert len(pids(file)) == 1


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGQUIT])
def test_supervisor_passes_stop_signals_on_and_exits_with_the_commands_status(
    number: signal.Signals, tmp_path: Path
) -> None:
    script = (
        f"import signal\nsignal.signal({int(number)}, lambda *_: sys.exit(4))\n"
        f"open({str(tmp_path / 'ready')!r}, 'w').close()\nwhile True: time.sleep(1)"
    )
    with supervised(tmp_path, script) as (process, _):
        until("it is ready", (tmp_path / "ready").exists)
        process.send_signal(number)
        assert process.wait(10) == 4


def test_supervisor_survives_a_closed_log(tmp_path: Path) -> None:
    with supervised(tmp_path, "sys.exit(3)", log=subprocess.PIPE) as (process, file):
        assert process.stderr
        process.stderr.close()
        until("the fourth start", lambda: len(pids(file)) >= 4)
        assert process.poll() is None


def test_supervisor_survives_many_kills_of_its_command(tmp_path: Path) -> None:
    with supervised(tmp_path, "time.sleep(60)") as (process, file):
        for number in range(1, 5):
            until(f"start {number}", lambda n=number: len(pids(file)) >= n)
            os.kill(pids(file)[-1], signal.SIGKILL)
        until("one more", lambda: len(pids(file)) >= 5)
        assert process.poll() is None
