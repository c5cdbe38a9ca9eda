"""The launcher does not wait for the reader of its log."""

import contextlib
import fcntl
import os
import select
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.functional.launcher_process import (
    free_port,
    launcher_binary,
    listens,
    odd_server,
    until,
    versions,
)


@dataclass
class Pipe:
    """A container's log: the launcher writes, a test reads."""

    reader: int
    writer: int

    def fill(self) -> None:
        """Fills the pipe to the last byte, so that the next write blocks."""
        flags = fcntl.fcntl(self.writer, fcntl.F_GETFL)
        fcntl.fcntl(self.writer, fcntl.F_SETFL, flags | os.O_NONBLOCK)
        for size in (4096, 1):
            with contextlib.suppress(BlockingIOError):
                while True:
                    os.write(self.writer, b" " * size)
        fcntl.fcntl(self.writer, fcntl.F_SETFL, flags)

    def read_now(self) -> str:
        has_input = select.select([self.reader], [], [], 0)[0]
        return os.read(self.reader, 1 << 20).decode().strip() if has_input else ""

    def read_to_the_end(self) -> str:
        os.close(self.writer)
        with open(self.reader, encoding="utf-8", closefd=False) as lines:
            return lines.read()


@pytest.fixture
def log() -> Iterator[Pipe]:
    pipe = Pipe(*os.pipe())
    yield pipe
    for end in (pipe.reader, pipe.writer):
        with contextlib.suppress(OSError):
            os.close(end)


@contextlib.contextmanager
def logging_to(log: Pipe, folder: Path, port: int) -> Iterator[subprocess.Popen[bytes]]:
    options = ["--socket", str(folder / "socket"), "--rollback-window", "0s"]
    command = odd_server("finishes_requests", port, folder / "stopped")
    run = [str(launcher_binary()), "run", *options, "--", *command]
    with subprocess.Popen(run, stderr=log.writer) as process:
        try:
            until("it listens", lambda: listens("127.0.0.1", port))
            yield process
        except AssertionError as error:
            error.add_note(f"exit status: {process.poll()}; unread log: {log.read_now()}")
            raise
        finally:
            process.kill()


def carry_out(folder: Path, verb: str, *args: str) -> None:
    command = [str(launcher_binary()), verb, "--socket", str(folder / "socket"), *args]
    subprocess.run(command, timeout=20, check=True)


def test_full_log_pipe_blocks_neither_upgrade_nor_stop(log: Pipe, tmp_path: Path) -> None:
    port = free_port()
    with logging_to(log, tmp_path, port) as process:
        log.fill()
        carry_out(tmp_path, "upgrade", "--env", "VERSION=v2")
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}
        process.send_signal(signal.SIGTERM)
        assert process.wait(15) == 0


def test_last_log_lines_are_written_once_the_pipe_is_read(log: Pipe, tmp_path: Path) -> None:
    port = free_port()
    with logging_to(log, tmp_path, port) as process:
        log.fill()
        process.send_signal(signal.SIGTERM)
        until("the stop signal", (tmp_path / "stopped").exists)
        said = log.read_to_the_end()
        assert process.wait(15) == 0
    for event in ("stopping", "ended"):
        assert f'"event":"{event}"' in said, said


def test_next_launcher_writes_the_pending_log_lines(log: Pipe, tmp_path: Path) -> None:
    with logging_to(log, tmp_path, free_port()) as process:
        log.fill()
        carry_out(tmp_path, "upgrade", "--env", "VERSION=v2")
        carry_out(tmp_path, "reexec", str(launcher_binary()))
        process.send_signal(signal.SIGTERM)
        said = log.read_to_the_end()
        assert process.wait(15) == 0
    assert '"event":"flipped"' in said, said
    assert said.index('"event":"flipped"') < said.index('"event":"goes on"')
