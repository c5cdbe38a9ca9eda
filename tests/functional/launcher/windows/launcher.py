"""hotupgrade-launcher.exe and its server, for tests."""

import json
import os
import signal
import urllib.request
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.functional.launcher.windows.wine import Wine
from tests.functional.launcher_process import LAUNCHER, Load, free_port, go_build, until

SERVER = "tests/functional/servers/windows"
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def launcher_exe() -> Path:
    return go_build(LAUNCHER, "hotupgrade-launcher", system="windows")


def server_exe(folder: Path, version: str, behaviour: str = "") -> Path:
    """Writes a version of the test server."""
    built = go_build(SERVER, "server", system="windows", uses=f"{LAUNCHER}/handoff")
    file = folder / f"shop-{version}.exe"
    file.write_bytes(built.read_bytes() + f"\n{version} {behaviour}".encode())
    return file


@dataclass
class Shop:
    """A server whose first version is v1, and the commands for its launcher."""

    wine: Wine
    folder: Path
    mode: str = "pass"
    behaviour: str = ""

    def __post_init__(self) -> None:
        self.port = free_port()
        self.name, self.url = f"shop{self.port}", f"http://127.0.0.1:{self.port}"
        self.store, self.log = self.folder / "the store", self.folder / f"{self.name}.log"
        self.first = server_exe(self.folder, "v1", self.behaviour)
        self.process = None

    def run_arguments(self, *options: object) -> list[object]:
        """What follows `run`, but for --socket."""
        address = "127.0.0.1:{port}" if self.mode == "relay" else f":{self.port}"
        listen = ("--listen", f"tcp://127.0.0.1:{self.port}")
        return [*listen, "--store", self.store, *options, "--", self.first, address]

    def start(self, *options: object) -> None:
        command = (launcher_exe(), "run", "--socket", self.name, *self.run_arguments(*options))
        self.process = self.wine.start(*command, log=self.log)
        until("an answer", lambda: self._runs() and self.answers())

    def stop(self) -> int:
        """Wine turns SIGINT into Ctrl-C."""
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(60)

    def kill(self) -> None:
        """Returns when no process of it is left."""
        if self.process:
            self.process.kill()
            self.process.wait()
        until("all processes end", lambda: not self.wine.processes(self.folder.name))

    def _runs(self) -> bool:
        assert self.process.poll() is None, self.log.read_text()
        return True

    def call(self, verb: str, *arguments: object):
        return self.wine.run(launcher_exe(), verb, "--socket", self.name, *arguments)

    def must(self, verb: str, *arguments: object) -> str:
        done = self.call(verb, *arguments)
        assert done.returncode == 0, done.stdout
        return done.stdout

    def status(self) -> dict:
        return json.loads(self.must("status", "--json"))

    def states(self) -> list[str]:
        """Of the process generations that have not exited."""
        return [g["state"] for g in self.status()["generations"] if g["state"] != "exited"]

    def get(self, path: str = "/", body: bytes | None = None) -> str:
        with DIRECT.open(self.url + path, body, timeout=60) as response:
            return response.read().decode().strip()

    def answers(self) -> str:
        """The version; empty if the request fails."""
        with suppress(OSError):
            return self.get()
        return ""


MODES = pytest.mark.parametrize("mode", ["pass", "relay"])
UPGRADES = int(os.environ.get("UPGRADES") or 4)


def load_on(shop):
    return Load(shop.url, "-rate", "50", seconds=60 + 10 * UPGRADES)


def upgrade(shop, version, behaviour="", *options):
    file = server_exe(shop.folder, version, behaviour)
    return shop.call("upgrade", "--probe", f"{shop.url}/health", *options, file)
