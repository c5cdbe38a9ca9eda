"""Two launchers as in a pod with a twin: each is process 1 of its own PID and mount namespaces, and
both share the network and the store. The test does what the agent and the kubelet would do."""

import json
import os
import shutil
import socket
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from signal import SIGKILL, SIGSTOP
from typing import Any

from tests.functional.launcher.odd import state_of
from tests.functional.launcher_process import go_server, launcher_binary, until

OPTIONS = ("--on-exit", "restart-once", "--drain", "5s")
# Each container has its own file system at the folder `private`, with a mounted file in it.
ENTER = """mount -t tmpfs -o mode=777 none "$0" && touch "$0/file" &&
mount --bind "$0/file" "$0/file" && exec "$@"
"""


def children(pid: int) -> list[int]:
    threads = Path(f"/proc/{pid}/task").glob("*/children")
    return [int(child) for thread in threads for child in thread.read_text().split()]


class Container:
    """The app's container or the twin."""

    def __init__(self, folder: Path, role: str) -> None:
        self.folder, self.role = folder, role
        self.socket, self.log = folder / f"{role}.sock", folder / f"{role}.log"
        self.process: subprocess.Popen[bytes] | None = None

    def run(
        self,
        command: Sequence[str],
        revision: str = "image",
        options: Sequence[str] = (),
        user: int = 0,
        env: dict[str, str] | None = None,
        capable: bool = False,
    ) -> None:
        """Starts or restarts the container. Root has capabilities only if capable."""
        self.kill()
        self.socket.unlink(missing_ok=True)
        variables = {
            "HOTUPGRADE_IMAGE": "app:1",
            "HOTUPGRADE_ROLE": self.role,
            "HOTUPGRADE_STORE": str(self.folder / "store"),
            "HOTUPGRADE_CONTAINER_VERSION": json.dumps({"revision": revision}),
        }
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                [
                    *("unshare", "--pid", "--fork", "--mount-proc"),
                    *("sh", "-c", ENTER, str(self.folder / "private")),
                    *("setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"),
                    *(() if capable else ("--bounding-set=-all", "--inh-caps=-all")),
                    *(str(self.folder / "launcher"), "run", "--socket", str(self.socket)),
                    *(*OPTIONS, *options, "--", *command),
                ],
                stdout=log,
                stderr=log,
                cwd=self.folder,
                env={**os.environ, **variables, **(env or {})},
            )
        until(f"the socket of {self.role}", self.socket.exists)

    def signal(self, number: int) -> None:
        """Signals the launcher, as the kubelet does."""
        if self.process and self.process.poll() is None:
            for pid in children(self.process.pid):
                with suppress(ProcessLookupError):
                    os.kill(pid, number)

    def exit_code(self) -> int:
        assert self.process
        return self.process.wait(30)

    def kill(self) -> None:
        if self.process:
            self.signal(SIGKILL)
            self.exit_code()

    def kill_app(self, number: int = SIGKILL) -> None:
        assert self.process
        (launcher,) = children(self.process.pid)
        for pid in children(launcher):
            os.kill(pid, number)
            if number == SIGSTOP:
                until("the process stops", lambda pid=pid: state_of(pid) == "T")

    def ask(self, command: str, link: socket.socket | None = None, **fields: Any) -> dict[str, Any]:
        """The whole answer."""
        with closing(socket.socket(socket.AF_UNIX)) as connection:
            connection.settimeout(60)
            connection.connect(str(self.socket))
            line = json.dumps({"command": command, **fields}).encode() + b"\n"
            if link:
                socket.send_fds(connection, [line], [link.fileno()])
            else:
                connection.sendall(line)
            with connection.makefile("rb") as lines:
                return dict(json.loads(lines.readline()))

    def say(self, command: str, link: socket.socket | None = None, **fields: Any) -> dict[str, Any]:
        answer = self.ask(command, link, **fields)
        assert "error" not in answer, answer
        return dict(answer["status"])

    def wait_for(self, what: str, holds: Any) -> dict[str, Any]:
        """Uses only `wait`, so it fails if the launcher does not report the change."""
        status = self.say("status")
        for _ in range(10_000):
            if holds(status):
                return status
            before = status["sequence"]
            status = self.say("wait", after=before, timeoutSeconds=20)
            if status["sequence"] == before:
                break
        raise AssertionError(f"{self.role}: {what} was not reported: {status}")

    def becomes(self, part: str) -> dict[str, Any]:
        return self.wait_for(part, lambda status: status["pairing"]["part"] == part)

    def serves(self) -> dict[str, Any]:
        """Waits until it is alone, with one process that serves."""

        def holds(status: dict[str, Any]) -> bool:
            states = [g["state"] for g in living(status)]
            return status["pairing"]["part"] == "alone" and states == ["serving"]

        return self.wait_for("a serving process", holds)

    def take(self, giver: Container, upgrade: str, **fields: Any) -> dict[str, Any]:
        """Begins a move. Returns the status when the new process listens, or was rolled back."""
        one, other = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with one, other:
            giver.say("give", one)
            self.say("start", other, upgrade=upgrade, **fields)
        return self.wait_for("the start", lambda status: status["upgrade"]["state"] != "starting")

    def move(self, giver: Container, upgrade: str, **fields: Any) -> None:
        """A whole move."""
        status = self.take(giver, upgrade, **fields)
        assert status["upgrade"]["state"] == "listening", status["upgrade"]
        self.say("promote", upgrade=upgrade)
        giver.becomes("idle")
        self.serves()


def living(status: dict[str, Any]) -> list[dict[str, Any]]:
    return [g for g in status.get("generations", []) if g["state"] != "exited"]


def server(folder: Path, version: str, *addresses: str) -> list[str]:
    """The command of the Go server, for any user."""
    copy = folder / f"server-{version}"
    if not copy.exists():
        shutil.copy(go_server(version), copy)
    return [str(copy), *addresses]


@contextmanager
def pod(folder: Path) -> Iterator[tuple[Container, Container]]:
    """The app's container and the twin, not started yet."""
    shutil.copy(launcher_binary(), folder / "launcher")
    (folder / "store").mkdir()
    (folder / "private").mkdir()
    containers = Container(folder, "app"), Container(folder, "twin")
    try:
        yield containers
    finally:
        for container in containers:
            container.kill()
            if container.log.exists():
                print(container.role, container.log.read_text()[-6000:], sep="\n")
