"""Measures throughput and upgrades of a server under the launcher."""

import hashlib
import json
import math
import statistics
import subprocess
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from bench.processes import (
    Binaries,
    Launcher,
    Resident,
    cpu_seconds,
    resident,
    run_load,
    started,
    wait_until_listening,
)
from tests.functional.launcher_process import free_port

SETS = 8
ROUNDS = 36  # a set
SLICE_SECONDS = 0.3
UPGRADES = 40
UPGRADE_EVERY_SECONDS = 0.25
CONCURRENCY = "8"
SETTLE_SECONDS = 8.0  # for the longest drain, and until the launcher has returned memory

Server = Callable[[int], list[str]]  # the command for a port


@dataclass(frozen=True)
class Slice:
    """A short load on one server. rate: requests a second. cpu: seconds of CPU a request."""

    rate: float
    cpu: float


@dataclass(frozen=True)
class Ratio:
    """The median of the rounds' ratios, with its 95 % confidence interval."""

    median: float
    low: float
    high: float


def ratio(rounds: list[float]) -> Ratio:
    """Takes the interval from order statistics (normal approximation of the binomial), so it
    assumes no distribution."""
    ordered = sorted(rounds)
    half = 1.96 * math.sqrt(len(ordered)) / 2
    low = max(0, math.floor(len(ordered) / 2 - half))
    high = min(len(ordered) - 1, math.ceil(len(ordered) / 2 + half))
    return Ratio(statistics.median(ordered), ordered[low], ordered[high])


def rate_ratio(slices: list[Slice], baseline: list[Slice]) -> Ratio:
    return ratio([b.rate / a.rate for a, b in zip(baseline, slices, strict=True)])


@dataclass(frozen=True)
class Throughput:
    """One new connection a request. Each round measures the three servers one after the other.

    again: a second server without the launcher; its ratio to plain shows the effect of chance.
    """

    plain: list[Slice]
    launcher: list[Slice]
    again: list[Slice]

    @property
    def rate(self) -> Ratio:
        return rate_ratio(self.launcher, self.plain)

    @property
    def rate_chance(self) -> Ratio:
        return rate_ratio(self.again, self.plain)

    @property
    def cpu(self) -> Ratio:
        return ratio([b.cpu / a.cpu for a, b in zip(self.plain, self.launcher, strict=True)])

    @property
    def cpu_chance(self) -> Ratio:
        return ratio([b.cpu / a.cpu for a, b in zip(self.plain, self.again, strict=True)])


@dataclass(frozen=True)
class Upgrades:
    """steady, during: reports of the load without and with upgrades. Lists: milliseconds."""

    steady: dict[str, Any]
    during: dict[str, Any]
    own_start: list[float]
    to_flip: list[float]
    flip: list[float]
    rollback: list[float]
    resident_steady: Resident
    resident_after: Resident


def _under_launcher(binaries: Binaries, sock: Path, port: int) -> list[str]:
    server = [str(binaries.server["v1"]), f"127.0.0.1:{port}"]
    options = ["--socket", str(sock), "--rollback-window", "1h", "--drain", "5s"]
    return [str(binaries.launcher), "run", *options, "--", *server]


def in_turns(
    binaries: Binaries, servers: Sequence[Server], sets: int, rounds: int, *load: str
) -> list[list[Slice]]:
    """The slices of each server: short loads in alternating order. Each set has new processes, in
    another order. load: more options of the clients."""
    measured: list[list[Slice]] = [[] for _ in servers]
    for number in range(sets):
        first = number % len(servers)  # so that no server always has the same place in the order
        with ExitStack() as stack:
            turns = []
            for at in [*range(first, len(servers)), *range(first)]:
                port = free_port()
                turns.append((port, stack.enter_context(started(servers[at](port), port)), at))
            for _ in range(rounds):
                for port, process, at in turns:
                    before = cpu_seconds(process.pid)
                    report = run_load(
                        binaries.load, port, SLICE_SECONDS, "-concurrency", CONCURRENCY, *load
                    )
                    used = cpu_seconds(process.pid) - before
                    measured[at].append(Slice(report["per_s"], used / report["requests"]))
                turns.reverse()
    return measured


def throughput(binaries: Binaries, directory: Path) -> Throughput:
    def plain(port: int) -> list[str]:
        return [str(binaries.server["v1"]), f"127.0.0.1:{port}"]

    def launcher(port: int) -> list[str]:
        return _under_launcher(binaries, directory / f"throughput-{port}.sock", port)

    return Throughput(*in_turns(binaries, (plain, launcher, plain), SETS, ROUNDS))


def own_start(binaries: Binaries, version: str) -> float:
    """Milliseconds from a server's exec to its first accepted connection, without the launcher."""
    port = free_port()
    command = [str(binaries.server[version]), f"127.0.0.1:{port}"]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as process:
        begin = time.monotonic()  # Popen returns when the exec succeeded
        try:
            wait_until_listening(port, poll_seconds=0.0005)
            return (time.monotonic() - begin) * 1000
        finally:
            process.terminate()


def _flip_to(launcher: Launcher, program: Path, number: int) -> float:
    """Milliseconds from the start command until the new process gets all new connections."""
    upgrade = f"bench-{number}"
    sha256 = hashlib.sha256(program.read_bytes()).hexdigest()
    begin = time.monotonic()
    program_file = {"file": str(program), "sha256": sha256}
    status = launcher.call(
        command="start", upgrade=upgrade, revision=sha256[:16], program=program_file
    )
    while status["upgrade"]["state"] == "starting":
        status = launcher.call(command="wait", after=status["sequence"])
    launcher.call(command="weight", upgrade=upgrade, weight=100)
    return (time.monotonic() - begin) * 1000


def upgrades(binaries: Binaries, directory: Path) -> Upgrades:
    """First a load without upgrades, then the same load with upgrades and rollbacks."""
    port, sock = free_port(), directory / "upgrades.sock"
    rate = ("-rate", "1000", "-concurrency", CONCURRENCY)
    starts, to_flip, flips, rollbacks = [], [], [], []
    with started(_under_launcher(binaries, sock, port), port) as process:
        launcher = Launcher(sock)
        steady = run_load(binaries.load, port, 10, *rate)
        resident_steady = resident(process.pid)
        with subprocess.Popen(
            [str(binaries.load), "-url", f"http://127.0.0.1:{port}/", "-duration", "60s", *rate],
            stdout=subprocess.PIPE,
        ) as load:
            due = time.monotonic()
            for number in range(UPGRADES):
                due += UPGRADE_EVERY_SECONDS
                time.sleep(max(0.0, due - time.monotonic()))
                version = "v2" if number % 2 == 0 else "v1"
                starts.append(own_start(binaries, version))
                to_flip.append(_flip_to(launcher, binaries.server[version], number))
                # Every second upgrade is rolled back.
                end = "promote" if number % 2 == 0 else "rollback"
                status = launcher.call(command=end, upgrade=f"bench-{number}")["upgrade"]
                flips.append(status["flipMs"])
                if end == "rollback":
                    rollbacks.append(status["rollbackMs"])
            load.terminate()
            output, _ = load.communicate(timeout=30)
        launcher.close()
        time.sleep(SETTLE_SECONDS)
        resident_after = resident(process.pid)
    during: dict[str, Any] = json.loads(output)
    return Upgrades(
        steady, during, starts, to_flip, flips, rollbacks, resident_steady, resident_after
    )
