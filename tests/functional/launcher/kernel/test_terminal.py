"""Apps that use their terminal: game servers with a console, containers with `tty` and `stdin`."""

import json
import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.functional.launcher_process import (
    LauncherProcess,
    free_port,
    listens,
    odd_server,
    until,
    versions,
)


@contextmanager
def on_terminal(folder: Path, port: int, *options: str) -> Iterator[tuple[LauncherProcess, int]]:
    """A launcher that leads a session, as PID 1 does, and the other end of its terminal."""
    keyboard, terminal = os.openpty()
    start = f'exec setsid --ctty "$@" <{os.ttyname(terminal)}'
    command = odd_server("reads_terminal", port, folder / "received")
    try:
        with LauncherProcess(folder, command, options, under=["sh", "-c", start, "sh"]) as launcher:
            until("it listens", lambda: listens("127.0.0.1", port))
            yield launcher, keyboard
    finally:
        os.close(keyboard)
        os.close(terminal)


def received(folder: Path) -> list[str]:
    file = folder / "received"
    return json.loads(file.read_text()) if file.exists() else []


def test_both_versions_read_from_the_terminal(tmp_path: Path) -> None:
    port = free_port()
    with on_terminal(tmp_path, port, "--rollback-window", "0s") as (launcher, keyboard):
        os.write(keyboard, b"say hello\n")
        until("it reads the line", lambda: received(tmp_path) == ["v1", "say hello"])
        launcher.must("upgrade", "--env", "VERSION=v2")
        until("the old process ended", lambda: len(launcher.pids()) == 1)
        os.write(keyboard, b"say good-bye\n")
        until(
            "the new process reads the line", lambda: received(tmp_path) == ["v2", "say good-bye"]
        )
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}


def test_ctrl_c_ends_the_launcher_and_ctrl_z_does_not_suspend_it(tmp_path: Path) -> None:
    with on_terminal(tmp_path, free_port()) as (launcher, keyboard):
        os.write(keyboard, b"\x1a")  # Ctrl-Z: a suspended server could not be resumed
        os.write(keyboard, b"\x03")  # Ctrl-C
        assert launcher.process.wait(15) == 128 + signal.SIGINT
