"""A launcher in activation mode, and the HTTP server that it runs."""

import json
import sys
import urllib.request
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import quote

from tests.functional.launcher_process import SERVERS, LauncherProcess, free_port, until

SERVER = str(SERVERS / "activated/server.py")


class Activated(LauncherProcess):
    """A launcher in activation mode, and the HTTP server that it runs."""

    port = 0

    def get(self, path: str) -> str:
        url = f"http://127.0.0.1:{self.port}{path}"
        with urllib.request.urlopen(url, timeout=20) as answer:
            text: str = answer.read().decode()
            return text.strip()

    def given(self) -> dict[str, Any]:
        answer: dict[str, Any] = json.loads(self.get("/given"))
        return answer

    def names(self) -> list[str]:
        return [descriptor["name"] for descriptor in self.given()["given"]]

    def notify(self, text: str) -> None:
        """Makes the app send this message, and waits until the launcher has read it."""
        self.get(f"/notify?{quote(text)}")
        assert self.get("/barrier") == "received"

    def serving(self) -> dict[str, Any]:
        found: dict[str, Any] = next(
            g for g in self.status()["generations"] if g["state"] == "serving"
        )
        return found

    def restarts(self) -> int:
        number: int = self.status().get("restarts", 0)
        return number

    def upgraded(self, *args: str) -> None:
        self.must("upgrade", "--rollback-window", "50ms", *args)
        until("promotion", lambda: self.status()["upgrade"]["state"] == "promoted")
        until("the old one's end", lambda: len(self.pids()) == 1)


@contextmanager
def activated(
    directory: Path, *options: str, under: Sequence[str] = (), **env: str
) -> Iterator[Activated]:
    port = free_port()
    listen = ("--mode", "activation", "--listen", f"http=tcp://127.0.0.1:{port}")
    with Activated(
        directory, [sys.executable, SERVER], (*listen, *options), env, under
    ) as launcher:
        launcher.port = port
        until(
            "the server is ready", lambda: "serving" in launcher.states() or "mute" in env.values()
        )
        yield launcher
