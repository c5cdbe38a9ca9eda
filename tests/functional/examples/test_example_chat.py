"""examples/chat: users of a chat stay connected, and miss nothing, while its server is replaced."""

import asyncio
import shutil
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path

import aiohttp

from tests.functional.launcher_process import ROOT, LauncherProcess, free_port, until

CHAT = ROOT / "examples/chat"
PROGRAM = str(CHAT / "chat.py")
USERS = 20
PAUSE_SECONDS = 0.01
MOST_MESSAGES = 20_000


@dataclass
class Person:
    """One user: says numbers without end, and takes note of what everybody says."""

    name: str
    connection: aiohttp.ClientWebSocketResponse
    said: int = 0
    heard: dict[str, list[int]] = field(default_factory=dict)
    answers: list[str] = field(default_factory=list)
    silent: bool = False

    async def talk(self) -> None:
        while not self.silent and self.said < MOST_MESSAGES:
            self.said += 1
            await self.connection.send_str(str(self.said))
            await asyncio.sleep(PAUSE_SECONDS)

    async def listen(self) -> None:
        async for message in self.connection:
            who, found, text = message.data.partition(": ")
            if found and text.isdigit():
                self.heard.setdefault(who, []).append(int(text))
            else:
                self.answers.append(message.data)


@dataclass
class Chat:
    """The launcher, the chat that it runs, and the people in it."""

    launcher: LauncherProcess
    port: int
    session: aiohttp.ClientSession
    people: list[Person] = field(default_factory=list)
    tasks: list[asyncio.Task[None]] = field(default_factory=list)

    async def join(self, name: str) -> Person:
        url = f"http://127.0.0.1:{self.port}/?name={name}"
        person = Person(name, await self.session.ws_connect(url))
        self.people.append(person)
        self.tasks += [asyncio.create_task(t) for t in (person.talk(), person.listen())]
        return person

    async def first_answer(self) -> str:
        """What somebody who is no user yet is told."""
        async with self.session.get(f"http://127.0.0.1:{self.port}/version") as answer:
            return await answer.text()

    async def upgrade(self, version: Path, *options: str) -> int:
        replace = ("--replace", f"{PROGRAM}={version / 'chat.py'}")
        answer = await asyncio.to_thread(self.launcher.call, "upgrade", *replace, *options)
        return answer.returncode

    async def settled(self) -> None:
        """The upgrade is over, and everybody said something since."""

        def ended() -> bool:
            return len(self.launcher.pids()) == 1

        await asyncio.to_thread(until, "the other process ends", ended)
        await self.all_heard()

    async def all_heard(self) -> None:
        """What is said from now on is heard by everybody."""
        goal = {p.name: p.said + 1 for p in self.people}

        def heard() -> bool:
            return all(
                (p.heard.get(n) or [0])[-1] >= g for p in self.people for n, g in goal.items()
            )

        for _ in range(2000):
            if heard():
                return
            await asyncio.sleep(0.01)
        raise AssertionError("somebody is not heard by all any more")

    async def silence(self) -> None:
        for person in self.people:
            person.silent = True
        for _ in range(2000):
            if all(
                (p.heard.get(o.name) or [0])[-1] == o.said for p in self.people for o in self.people
            ):
                return
            await asyncio.sleep(0.01)
        raise AssertionError("not everything that was said is heard")

    def check(self) -> None:
        """Nobody was disconnected, and each heard all in order from the moment that they came."""
        for person in self.people:
            assert not person.connection.closed, person.name
            for who, numbers in person.heard.items():
                assert numbers == list(range(numbers[0], numbers[-1] + 1)), (person.name, who)

    async def asked(self, text: str) -> str:
        person = self.people[0]
        before = len(person.answers)
        await person.connection.send_str(text)
        for _ in range(1000):
            if len(person.answers) > before:
                return person.answers[-1]
            await asyncio.sleep(0.01)
        raise AssertionError(f"no answer to {text}")


@asynccontextmanager
async def chat(directory: Path) -> AsyncIterator[Chat]:
    port = free_port()
    options = ("--mode", "activation", "--listen", f"chat=tcp://127.0.0.1:{port}")
    with LauncherProcess(directory, [sys.executable, PROGRAM], options) as launcher:
        until("the chat is ready", lambda: launcher.states() == ["serving"])
        async with aiohttp.ClientSession() as session:
            running = Chat(launcher, port, session)
            for number in range(USERS):
                await running.join(f"user{number}")
            await running.all_heard()
            yield running
            for task in running.tasks:
                task.cancel()
            await asyncio.gather(*running.tasks, return_exceptions=True)


def version(directory: Path, number: str, state_format: int = 1) -> Path:
    """The same program as another version."""
    copy = directory / f"v{number}"
    shutil.copytree(CHAT, copy, ignore=shutil.ignore_patterns("__pycache__"))
    for name, line, other in (
        ("room.py", 'VERSION = "1"', f'VERSION = "{number}"'),
        ("snapshot.py", "FORMAT = 1", f"FORMAT = {state_format}"),
    ):
        text = (copy / name).read_text()
        assert line in text
        (copy / name).write_text(text.replace(line, other))
    return copy


async def test_users_stay_and_miss_nothing_over_upgrades_and_a_refused_one(tmp_path: Path) -> None:
    async with chat(tmp_path) as running:
        for number in ("2", "3"):
            assert (
                await running.upgrade(version(tmp_path, number), "--rollback-window", "50ms") == 0
            )
            await running.settled()
            assert await running.asked("/version") == f"version {number}"
            await running.join(f"came-with-{number}")
        assert await running.upgrade(version(tmp_path, "4", state_format=2)) == 1
        await running.settled()
        status = running.launcher.status()
        assert status["upgrade"]["reason"] == "ProcessExited"
        assert "has format 1, not 2" in running.launcher.log.read_text()
        assert await running.asked("/version") == "version 3"
        assert await running.upgrade(version(tmp_path, "5"), "--rollback-window", "50ms") == 0
        await running.settled()
        assert await running.asked("/version") == "version 5"
        await running.silence()
        running.check()


async def test_users_stay_when_a_version_that_served_is_rolled_back(tmp_path: Path) -> None:
    async with chat(tmp_path) as running:
        assert await running.upgrade(version(tmp_path, "2")) == 0
        assert await running.asked("/version") == "version 2"
        await running.join("came-with-2")
        await running.all_heard()
        await asyncio.to_thread(running.launcher.must, "rollback")
        assert (await running.first_answer()).startswith("version 1,")
        assert await running.asked("/version") == "version 1"
        await running.settled()
        await running.silence()
        running.check()


async def test_version_serves_once_new_users_come_to_it(tmp_path: Path) -> None:
    async with chat(tmp_path) as running:
        assert await running.upgrade(version(tmp_path, "2"), "--hold") == 0
        assert (await running.first_answer()).startswith("version 1,")
        assert await running.asked("/version") == "version 1"
        await asyncio.to_thread(running.launcher.must, "promote")
        assert (await running.first_answer()).startswith("version 2,")
        await running.settled()
        assert await running.asked("/version") == "version 2"
        await running.silence()
        running.check()


async def test_users_stay_when_a_version_that_served_dies_within_the_window(tmp_path: Path) -> None:
    async with chat(tmp_path) as running:
        assert await running.upgrade(version(tmp_path, "2")) == 0
        await running.silence()
        _, new = running.launcher.pids()
        running.launcher.kill_descendant(new)
        assert await running.asked("/version") == "version 1"
        running.check()


async def test_users_stay_when_the_server_is_killed(tmp_path: Path) -> None:
    async with chat(tmp_path) as running:
        await running.silence()  # what is under way in that very moment may be lost
        history = await running.asked("/history")
        running.launcher.kill_descendant(*running.launcher.pids())
        assert await running.asked("/history") == history
        running.check()


async def test_users_are_told_when_the_server_ends_for_good(tmp_path: Path) -> None:
    async with chat(tmp_path) as running:
        await running.silence()
        running.launcher.process.terminate()
        for person in running.people:
            for _ in range(1000):
                if person.connection.closed:
                    break
                await asyncio.sleep(0.01)
            assert person.connection.close_code == aiohttp.WSCloseCode.GOING_AWAY
        assert await asyncio.to_thread(running.launcher.process.wait, 10) == 0
