"""The processes of a pod on the node, found by its cgroup."""

import os
import signal
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Process:
    pid: int
    command: tuple[str, ...]

    def kill(self) -> None:
        self._signal(signal.SIGKILL)

    def freeze(self) -> None:
        """Stops it, so that it does not respond."""
        self._signal(signal.SIGSTOP)

    def thaw(self) -> None:
        self._signal(signal.SIGCONT)

    def _signal(self, number: signal.Signals) -> None:
        """Does nothing if the process has ended."""
        try:
            os.kill(self.pid, number)
        except ProcessLookupError:
            return


def processes_of(pod_uid: str, word: str) -> list[Process]:
    """The processes of the pod with this word in their command, or with a path to that file."""
    every = processes_in(f"pod{pod_uid}")
    return [p for p in every if any(word in (each, Path(each).name) for each in p.command)]


def processes_in(cgroup: str) -> list[Process]:
    """cgroup: a part of its path, such as the ID of a container."""
    found = []
    for folder in Path("/proc").iterdir():
        if not folder.name.isdigit():
            continue
        try:
            # The cgroup driver systemd, which kind uses, writes a UID with underscores.
            if cgroup not in (folder / "cgroup").read_text().replace("_", "-"):
                continue
            command = (folder / "cmdline").read_bytes().decode(errors="replace").split("\0")
        except OSError:
            continue  # it has ended
        found.append(Process(int(folder.name), tuple(command)))
    return found
