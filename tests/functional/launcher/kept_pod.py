"""An app of servers/odd/exclusive.py and its keeper. The test acts as agent and kubelet."""

import signal
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.functional.launcher.gap.stop_first import Agent, Database, answer
from tests.functional.launcher.launcher_pair import Container, pod
from tests.functional.launcher_process import free_pair, odd_server_for_all, until

CLIENT = "127.0.0.9"
USER, OTHER_USER, KEEPERS_USER = 4711, 4712, 4713


@dataclass(frozen=True)
class Pod:
    app: Container
    keeper: Container
    db: Database
    command: list[str]
    env: dict[str, str]

    @property
    def agent(self) -> Agent:
        return Agent(self.app.socket)

    def run(self, version: str, way: str = "", user: int = USER) -> None:
        """Starts the app's container with the image of that version."""
        env = {"VERSION": version, "WAY": way, **self.env}
        self.app.run(self.command, version, user=user, env=env)

    def link(self, giver: Container, taker: Container, command: str, **fields: Any) -> None:
        one, other = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with one, other:
            giver.say("give", one)
            taker.say(command, other, **fields)

    def keep(self, upgrade: str, **handoff: Any) -> None:
        self.link(self.app, self.keeper, "keep", upgrade=upgrade, handoff=handoff)
        assert self.keeper.say("status")["pairing"]["part"] == "keeping"

    def stop(self) -> None:
        self.app.signal(signal.SIGTERM)
        self.app.exit_code()

    def take(self, version: str, way: str = "", user: int = USER) -> None:
        self.run(version, way, user)
        assert self.app.say("status")["pairing"]["part"] == "idle"
        self.link(self.keeper, self.app, "start", upgrade=version, stopFirst=True)

    def finish(self, version: str) -> dict[str, Any]:
        self.db.load(version)
        done = self.agent.finish(version)
        assert self.keeper.becomes("idle")["upgrade"]["state"] == "promoted"
        return done


@contextmanager
def started(folder: Path, behaviour: str = "database", way: str = "", **env: str) -> Iterator[Pod]:
    db = Database(free_pair("0.0.0.0"), folder / "report")
    for shared in (db.file, Path(f"{db.file}.log")):
        shared.touch()
        shared.chmod(0o666)
    with pod(folder) as (app, keeper):
        made = Pod(app, keeper, db, odd_server_for_all(folder, behaviour, db.port), env)
        db.load("v1")
        made.run("v1", way)
        keeper.run(["/bin/false"], user=KEEPERS_USER)
        until("the start", db.steps)
        if behaviour == "database":
            made.agent.listens_on(2)
            assert answer(db.ask()) == f"v1 {CLIENT}"
        yield made
    assert not any("overlaps" in step for step in db.steps())
