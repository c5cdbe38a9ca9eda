"""Control groups of a test's own, v1 or v2, with a limit."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from tests.functional.launcher_process import LauncherProcess, until

ROOT = Path("/sys/fs/cgroup")


def create_cgroup(limit: str, v1_file: str, v2_file: str) -> Path:
    """The files are those that hold the limit. Raises OSError."""
    v1 = ROOT / v1_file.partition(".")[0]
    is_v1 = v1.is_dir()
    folder = (v1 if is_v1 else ROOT) / f"hotupgrade-test-{os.getpid()}"
    folder.mkdir()
    (folder / (v1_file if is_v1 else v2_file)).write_text(limit)
    return folder


@contextmanager
def new_cgroup(limit: str, v1_file: str, v2_file: str) -> Iterator[Path]:
    """As create_cgroup. Skips the test where no cgroup can be made."""
    try:
        folder = create_cgroup(limit, v1_file, v2_file)
    except OSError as error:
        pytest.skip(f"cannot make a cgroup with {v2_file}: {error}")
    yield folder
    remove_cgroup(folder)


def remove_cgroup(folder: Path) -> None:
    """Waits for its processes. In v2 they leave cgroup.procs before they have exited."""

    def is_removed() -> bool:
        with suppress(OSError):
            folder.rmdir()
        return not folder.exists()

    until("the cgroup is empty", is_removed)


def move_into(cgroup: Path, launcher: LauncherProcess) -> None:
    """The launcher and the app's processes."""
    for pid in (launcher.process.pid, *launcher.pids()):
        (cgroup / "cgroup.procs").write_text(str(pid))
