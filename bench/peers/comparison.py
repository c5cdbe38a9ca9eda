"""Compares two ways to replace the same server, under the same load."""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from bench.peers.load_result import p999
from bench.peers.rounds import UPGRADE_INTERVAL_SECONDS, Round, measure_round
from bench.peers.way import Way

MIN_ROUNDS = 10  # the two ways take turns, because the machine's speed varies
MAX_ROUNDS = 25  # if the host disturbs them
ENOUGH_SECONDS = 50.0  # of undisturbed upgrades at the even rate
P999_MIN_REQUESTS = 1000


@dataclass(frozen=True)
class Side:
    """All rounds of one way on one server."""

    rounds: tuple[Round, ...]

    @property
    def requests(self) -> int:
        """During upgrades."""
        return sum(one.during.requests + one.full.requests for one in self.rounds)

    @property
    def failed(self) -> int:
        """Of these requests."""
        return sum(one.during.failed + one.full.failed for one in self.rounds)

    @property
    def undisturbed(self) -> float:
        """The share of requests during upgrades, at the even rate, that count for latency."""
        parts = [one.during for one in self.rounds]
        return sum(part.counted for part in parts) / max(1, sum(part.due for part in parts))

    def p999(self, part_name: str) -> tuple[float, tuple[float, ...]]:
        """Milliseconds: of all rounds together, and of each round with enough requests."""
        parts = [getattr(one, part_name) for one in self.rounds]
        enough = [part for part in parts if part.counted >= P999_MIN_REQUESTS]
        return p999(parts), tuple(p999([part]) for part in enough)

    def upgrade_seconds(self) -> list[float]:
        return [seconds for one in self.rounds for seconds in one.upgrade_seconds]


@dataclass(frozen=True)
class Pair:
    """A server, the name of the other way, and what creates each way for a folder and a port.

    rate: requests a second that both ways answer with ease.
    """

    server: str
    way: str
    rate: int
    theirs: Callable[[Path, int], Way]
    ours: Callable[[Path, int], Way]

    def has_name(self, name: str) -> bool:
        """Whether the server's name begins with it, or it is the way's."""
        return self.server.lower().startswith(name.lower()) or self.way.lower() == name.lower()


def compare(pair: Pair, rounds: int | None, log: Callable[[str], None]) -> tuple[Side, Side]:
    """Measures both ways in turn, with equally frequent upgrades, for so many rounds. With None,
    until enough of it is undisturbed or there were MAX_ROUNDS. Each way starts every second round,
    because the first one affects the machine for the second."""
    theirs: list[Round] = []
    ours: list[Round] = []

    def measure_theirs() -> None:
        theirs.append(measure_round(pair.theirs, pair.rate, UPGRADE_INTERVAL_SECONDS))

    def measure_ours() -> None:
        interval = max(UPGRADE_INTERVAL_SECONDS, theirs[-1].interval)
        ours.append(measure_round(pair.ours, pair.rate, interval))

    for number in range(1, (rounds or MAX_ROUNDS) + 1):
        turns = (measure_theirs, measure_ours) if number % 2 else (measure_ours, measure_theirs)
        for measure in turns:
            measure()
        log(
            f"{pair.server}, {pair.way}: round {number}: {_summary(theirs[-1])}; "
            f"ours: {_summary(ours[-1])}"
        )
        counted = min(sum(one.during.counted for one in way) for way in (theirs, ours))
        if not rounds and number >= MIN_ROUNDS and counted >= ENOUGH_SECONDS * pair.rate:
            break
    return Side(tuple(theirs)), Side(tuple(ours))


def _summary(one: Round) -> str:
    part = one.during
    return (
        f"{one.full.failed} failed, p99.9 {p999([part]):.1f} ms "
        f"({part.counted / max(1, part.due):.0%} undisturbed)"
    )
