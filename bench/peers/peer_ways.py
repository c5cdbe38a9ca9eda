"""The other ways to replace a server, each as its documentation describes it."""

import os
import signal
import socket
import time
import urllib.error
import urllib.request
from dataclasses import dataclass, field
from pathlib import Path

from bench.peers.usage import descendants, ended
from bench.peers.way import pid_in, spawn, stop, wait

SIGNAL_RETRY_SECONDS = 2.0


@dataclass
class NginxUSR2:
    """USR2 starts a new master beside the old one; QUIT ends the old one once there are workers."""

    command: list[str]
    directory: Path

    def start(self) -> None:
        """As a daemon, because a master ignores USR2 as long as its first parent lives."""
        spawn([*self.command, "-g", "daemon on;"], self.directory, {})
        wait("nginx", lambda: pid_in(self.directory / "nginx.pid") > 0)

    def upgrade(self) -> None:
        file = self.directory / "nginx.pid"
        old = pid_in(file)
        os.kill(old, signal.SIGUSR2)
        wait("the new master", lambda: pid_in(file) not in (0, old))
        wait("its workers", lambda: len(descendants(pid_in(file))) >= 2)
        stop(old, signal.SIGQUIT)


@dataclass
class HAProxyReload:
    """USR2: the master executes itself again and starts workers, which take over the listeners."""

    command: list[str]
    directory: Path
    env: dict[str, str]

    def start(self) -> None:
        self._master = spawn(self.command, self.directory, self.env)
        wait("HAProxy", lambda: self._loaded() == 1)

    def upgrade(self) -> None:
        old, loaded = descendants(self._master), self._loaded()
        self._signal()
        wait("the reload", lambda: self._loaded() > loaded or self._signal_again())
        wait("the end of the old workers", lambda: all(ended(pid) for pid in old))

    def _signal(self) -> None:
        os.kill(self._master, signal.SIGUSR2)
        self._signalled = time.monotonic()

    def _signal_again(self) -> bool:
        """Repeats a signal that a master missed because it had just reloaded."""
        if time.monotonic() - self._signalled > SIGNAL_RETRY_SECONDS:
            self._signal()
        return False

    def _loaded(self) -> int:
        """How many loads the master has reported."""
        return (self.directory / "server.log").read_text().count("Loading success")


@dataclass
class EnvoyHotRestart:
    """A new Envoy takes over the sockets of the old one, which then ends."""

    command: list[str]
    directory: Path
    admin: int
    base: int

    def start(self) -> None:
        self._epoch = 0
        self._pid = self._spawn()
        wait("Envoy", self._ready)

    def upgrade(self) -> None:
        old = self._pid
        self._epoch += 1
        self._pid = self._spawn()
        wait("the end of the old epoch", lambda: ended(old))
        wait("the new epoch", self._ready)

    def _spawn(self) -> int:
        options = ["--restart-epoch", str(self._epoch), "--base-id", str(self.base)]
        options += ["--drain-time-s", "1", "--parent-shutdown-time-s", "1"]
        return spawn([*self.command, *options], self.directory, {})

    def _ready(self) -> bool:
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.admin}/ready", timeout=5):
                return True
        except urllib.error.URLError, OSError:
            return False


@dataclass
class GunicornUSR2:
    """USR2 starts a new master on the same socket; TERM ends the old one gracefully."""

    command: list[str]
    directory: Path
    env: dict[str, str]

    def start(self) -> None:
        pid_file = ["--pid", str(self.directory / "gunicorn.pid")]
        spawn([*self.command[:-1], *pid_file, self.command[-1]], self.directory, self.env)
        wait("gunicorn", lambda: pid_in(self.directory / "gunicorn.pid") > 0)

    def upgrade(self) -> None:
        file = self.directory / "gunicorn.pid"
        second = self.directory / "gunicorn.pid.2"
        old = pid_in(file)
        os.kill(old, signal.SIGUSR2)
        wait("the new master", lambda: pid_in(second) > 0)
        new = pid_in(second)
        wait("its workers", lambda: len(descendants(new)) >= 2)
        stop(old, signal.SIGTERM)
        wait("the new master in its place", lambda: pid_in(file) == new)


@dataclass
class Tableflip:
    """A Go program with the library tableflip: HUP starts a new process, which gets its sockets."""

    binary: Path
    directory: Path
    port: int

    def start(self) -> None:
        self._file = self.directory / "tableflip.pid"
        spawn([str(self.binary), f"127.0.0.1:{self.port}", str(self._file)], self.directory, {})
        wait("the program", lambda: pid_in(self._file) > 0)

    def upgrade(self) -> None:
        old = pid_in(self._file)
        os.kill(old, signal.SIGHUP)
        wait("the new process", lambda: pid_in(self._file) not in (0, old))
        wait("the end of the old one", lambda: ended(old))


@dataclass
class ProxySwap:
    """HAProxy in front: a new server starts beside the old one, and the proxy switches to it."""

    proxy: list[str]
    env: dict[str, str]
    server: Path
    directory: Path
    ports: dict[str, int]
    _pids: dict[str, int] = field(default_factory=dict)

    def start(self) -> None:
        self._serving = "a"
        self._start_server("a")
        spawn(self.proxy, self.directory, self.env)
        wait("the proxy's socket", (self.directory / "swap.sock").exists)

    def upgrade(self) -> None:
        old, new = self._serving, "b" if self._serving == "a" else "a"
        self._start_server(new)
        self._set(f"set server app/{new} state ready")
        self._set(f"set server app/{old} state drain")
        wait("the last request of the old server", lambda: self._requests(old) == 0)
        self._set(f"set server app/{old} state maint")
        self._serving = new
        stop(self._pids[old], signal.SIGTERM)

    def _requests(self, name: str) -> int:
        """Current requests: the fifth column, scur, of the statistics."""
        rows = [line.split(",") for line in self._command("show stat -1 4 -1").splitlines()]
        return next(int(row[4]) for row in rows if row[:2] == ["app", name])

    def _start_server(self, name: str) -> None:
        port = self.ports[name]
        self._pids[name] = spawn([str(self.server), f"127.0.0.1:{port}"], self.directory, {})
        wait("the server", lambda: _listens(port))

    def _command(self, command: str) -> str:
        with socket.socket(socket.AF_UNIX) as control:
            control.connect(str(self.directory / "swap.sock"))
            control.sendall(command.encode() + b"\n")
            with control.makefile() as answer:
                return answer.read()

    def _set(self, command: str) -> None:
        if answer := self._command(command).strip():
            raise RuntimeError(f"cannot carry out {command!r}: {answer}")


def _listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
