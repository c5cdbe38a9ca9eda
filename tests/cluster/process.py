"""Starts the components of the cluster and waits until they are ready."""

import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from tests.cluster.requirements import CannotStart

READY_SECONDS = 300.0
POLL_SECONDS = 0.1
TAIL_BYTES = 3000
# The components and kubectl collect garbage less often, until one has this much memory.
GO_VARIABLES = {"GOGC": "400", "GOMEMLIMIT": "1GiB"}


class Components:
    """The running components. They end with the cluster's PID namespace, or with `stop`."""

    def __init__(self, logs: Path, path: str) -> None:
        self._logs = logs
        self._environment = {**os.environ, **GO_VARIABLES, "PATH": path}
        self._running: dict[str, subprocess.Popen[bytes]] = {}

    def start(self, command: list[str], name: str = "") -> None:
        """name: for the log, by default the program. It replaces a component of that name."""
        name = name or command[0]
        before = self._running.get(name)
        if before:
            before.kill()
            before.wait()
        with (self._logs / f"{name}.log").open("ab" if before else "wb") as log:
            self._running[name] = subprocess.Popen(
                command, env=self._environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def start_preferred(self, command: list[str]) -> None:
        """With more CPU time than other programs get on a busy machine."""
        self.start(["nice", "-n", "-10", *command], command[0])

    def wait(
        self, what: str, ready: Callable[[], bool], *relevant: str, seconds: float = READY_SECONDS
    ) -> None:
        """Raises CannotStart, with the ends of the relevant logs."""
        deadline = time.monotonic() + seconds
        while not ready():
            dead = [name for name, process in self._running.items() if process.poll() is not None]
            if dead:
                raise CannotStart(f"cannot start the cluster: {dead[0]} ended\n{self.tails(*dead)}")
            if time.monotonic() > deadline:
                raise CannotStart(
                    f"cannot start the cluster: timed out after {seconds:.0f} s: {what}\n"
                    f"{self.tails(*relevant)}"
                )
            time.sleep(POLL_SECONDS)

    def stop(self) -> None:
        """Kills them, the last one first."""
        for process in reversed(self._running.values()):
            process.kill()
            process.wait()

    def tails(self, *names: str) -> str:
        return "\n".join(f"--- {name}\n{_tail(self._logs / f'{name}.log')}" for name in names)


def _tail(log: Path) -> str:
    return log.read_bytes()[-TAIL_BYTES:].decode(errors="replace") if log.exists() else "no log"
