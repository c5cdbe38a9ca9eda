"""Many upgrades leak no descriptors, processes, threads or memory."""

import os
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from tests.functional.launcher.launcher_commands import Commands
from tests.functional.launcher_process import (
    RACE,
    LauncherProcess,
    free_port,
    go_server,
    listens,
    until,
    versions,
)

WARM_UP = 50  # then the heap and the list of ended processes have their final size
UPGRADES = int(os.environ.get("UPGRADES", "200"))  # make soak: 1000
# The heap varies by this much; the race detector needs more.
MEMORY_BYTES = (16 << 20) if RACE else (512 << 10)
THREAD_BYTES = 64 << 10


@dataclass(frozen=True)
class Held:
    """The launcher's resources while nothing happens.

    Without listening sockets: their number depends on how many processes drained at the same time.
    """

    descriptors: int
    processes: int
    threads: int
    memory: int  # bytes, resident, without the pages of the program's file

    def __str__(self) -> str:
        return (
            f"{self.descriptors} descriptors, {self.processes} child processes, {self.threads} "
            f"threads, {self.memory / (1 << 20):.2f} MiB"
        )


def held(launcher: LauncherProcess) -> Held:
    until("the drains end", lambda: [s for s in launcher.states() if s != "exited"] == ["serving"])
    process = Path(f"/proc/{launcher.process.pid}")
    seen: list[int] = []
    for _ in range(100):  # the launcher frees memory half a second after a change
        seen.append(resident(process))
        time.sleep(0.02)
    tasks = list((process / "task").iterdir())
    return Held(
        descriptors=len([fd for fd in (process / "fd").iterdir() if link(fd) not in listening()]),
        processes=sum(len((task / "children").read_text().split()) for task in tasks),
        threads=len(tasks),
        memory=min(seen),
    )


def link(descriptor: Path) -> str:
    with suppress(FileNotFoundError):
        return str(descriptor.readlink())
    return ""


def listening() -> set[str]:
    """All listening TCP sockets, in the form of a descriptor's link; proc_net(5)."""
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
    return {f"socket:[{row[9]}]" for row in rows if row[3] == "0A"}


def resident(process: Path) -> int:
    lines = (process / "status").read_text().splitlines()
    return next(int(line.split()[1]) << 10 for line in lines if line.startswith("RssAnon"))


def test_many_upgrades_leak_no_resources(tmp_path: Path) -> None:
    port = free_port()
    command = [str(go_server("v1")), f"127.0.0.1:{port}"]
    with LauncherProcess(tmp_path, command, ["--drain", "5s"]) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        commands = Commands(launcher.socket)
        for number in range(WARM_UP):
            commands.upgrade(f"warm-{number}")
        commands.close()
        before = held(launcher)
        commands = Commands(launcher.socket)
        for number in range(UPGRADES):
            commands.upgrade(f"u-{number}")
        commands.close()
        after = held(launcher)
        print(f"before: {before}\nafter {UPGRADES} upgrades: {after}")
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
        assert after.descriptors <= before.descriptors
        assert after.processes == 1
        # Go's runtime starts a thread when another is blocked for long, and keeps it.
        threads = max(0, after.threads - before.threads)
        assert threads <= 4
        assert after.memory <= before.memory + MEMORY_BYTES + threads * THREAD_BYTES
