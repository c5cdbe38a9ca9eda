"""Clients of the programs in servers/odd/exclusive.py, and the agent's steps to stop one first."""

import json
import socket
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.functional.launcher_process import DEADLINE_SECONDS, until

Status = dict[str, Any]


@dataclass(frozen=True)
class Database:
    port: int
    file: Path

    @property
    def path(self) -> Path:
        return Path(f"{self.file}.sock")

    def steps(self) -> list[str]:
        log = Path(f"{self.file}.log")
        return log.read_text().splitlines() if log.exists() else []

    def load(self, version: str) -> None:
        Path(f"{self.file}.{version}").touch()

    def ask(self, source: str = "127.0.0.9", port: int = 0) -> socket.socket:
        """Sends a request, and does not wait for the answer."""
        address = ("127.0.0.1", port or self.port)
        connection = socket.create_connection(address, DEADLINE_SECONDS, (source, 0))
        connection.sendall(b"?")
        return connection

    def ask_path(self) -> socket.socket:
        connection = socket.socket(socket.AF_UNIX)
        connection.settimeout(DEADLINE_SECONDS)
        connection.connect(str(self.path))
        connection.sendall(b"?")
        return connection

    def probe(self, status: Status) -> str:
        mark = status["generations"][-1]["probe"]
        connection = socket.socket()
        connection.settimeout(DEADLINE_SECONDS)
        connection.setsockopt(socket.IPPROTO_IP, socket.IP_TOS, mark["tos"])
        connection.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, mark["ttl"])
        connection.connect(("127.0.0.1", self.port))
        connection.sendall(b"?")
        return answer(connection).split()[0]


def answer(connection: socket.socket) -> str:
    with connection:
        return connection.recv(99).decode()


@dataclass(frozen=True)
class Agent:
    socket: Path

    def ask(self, command: str, **fields: Any) -> dict[str, Any]:
        with closing(socket.socket(socket.AF_UNIX)) as connection:
            connection.settimeout(DEADLINE_SECONDS)
            connection.connect(str(self.socket))
            connection.sendall(json.dumps({"command": command, **fields}).encode() + b"\n")
            with connection.makefile("rb") as lines:
                return dict(json.loads(lines.readline()))

    def say(self, command: str, **fields: Any) -> Status:
        reply = self.ask(command, **fields)
        assert "error" not in reply, reply
        return dict(reply["status"])

    def refusal(self, command: str, **fields: Any) -> str:
        return str(self.ask(command, **fields)["error"]["code"])

    def start(self, version: str, way: str = "", **fields: Any) -> Status:
        """The upgrade's ID is the version."""
        env = {"VERSION": version, "WAY": way} | fields.pop("env", {})
        return self.say("start", upgrade=version, stopFirst=True, env=env, **fields)

    def reaches(self, state: str) -> Status:
        """Uses only `wait`, so it fails if the launcher does not report the change."""
        status = self.say("status")
        for _ in range(10_000):
            if status["upgrade"]["state"] in (state, "rolledBack"):
                break
            before = status["sequence"]
            status = self.say("wait", after=before, timeoutSeconds=DEADLINE_SECONDS / 2)
            if status["sequence"] == before:
                break
        assert status["upgrade"]["state"] == state, status
        return status

    def listens_on(self, addresses: int) -> Status:
        def found() -> Status | None:
            status = self.say("status")
            last = status.get("generations", [{}])[-1]
            return status if len(last.get("sockets", [])) == addresses else None

        return dict(until(f"{addresses} listeners", found))

    def runs_nothing(self) -> None:
        def ended() -> bool:
            return all(g["state"] == "exited" for g in self.say("status")["generations"])

        until("the end of all processes", ended)

    def finish(self, version: str) -> Status:
        """Releases the clients, and promotes."""
        self.reaches("listening")
        self.say("weight", upgrade=version, weight=100)
        return dict(self.say("promote", upgrade=version)["upgrade"])
