"""A client of the launcher's socket, which upgrades in the same way as the agent."""

import json
import socket
from pathlib import Path
from typing import Any


class Commands:
    def __init__(self, path: Path) -> None:
        self._socket = socket.socket(socket.AF_UNIX)
        self._socket.settimeout(60)
        try:
            self._socket.connect(str(path))
        except OSError:
            self._socket.close()
            raise
        self._lines = self._socket.makefile("rb")

    def say(self, command: str, **fields: Any) -> dict[str, Any]:
        self._socket.sendall(json.dumps({"command": command, **fields}).encode() + b"\n")
        answer: dict[str, Any] = json.loads(self._lines.readline())
        assert "error" not in answer, answer
        return dict(answer["status"])

    def start(self, name: str, **fields: Any) -> dict[str, Any]:
        """Starts a new process, and returns its process generation once it listens."""
        status = self.say("start", upgrade=name, **fields)
        while status["upgrade"]["state"] == "starting":
            status = self.say("wait", after=status["sequence"])
        upgrade = status["upgrade"]
        assert upgrade["state"] == "listening", upgrade
        return next(g for g in status["generations"] if g["number"] == upgrade["generation"])

    def upgrade(self, name: str) -> None:
        """Starts a new process and promotes it."""
        self.start(name)
        self.say("promote", upgrade=name)

    def close(self) -> None:
        self._lines.close()
        self._socket.close()
