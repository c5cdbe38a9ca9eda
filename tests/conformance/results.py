"""The types of the measurements. The load's report is decoded into LoadReport."""

from enum import StrEnum

import msgspec

from tests.conformance.server import Kind


class Counts(msgspec.Struct, frozen=True):
    """The counts of one kind. answers: answered exchanges. failed: failures by the error's name."""

    connections: int
    answers: int
    failed: dict[str, int]

    @property
    def failures(self) -> int:
        return sum(self.failed.values())


class Event(msgspec.Struct, frozen=True):
    """A connection that the client did not end. at: Unix time. age: seconds of the connection."""

    kind: Kind
    what: str
    at: float
    age: float


class LoadReport(msgspec.Struct, frozen=True):
    kinds: dict[Kind, Counts]
    events: tuple[Event, ...]
    dropped: int

    @property
    def failures(self) -> int:
        return sum(seen.failures for seen in self.kinds.values())

    def count(self, kind: Kind, what: str) -> int:
        return sum(event.kind == kind and event.what == what for event in self.events)


class StopBehaviour(StrEnum):
    """What a server does to connections of a kind after its stop signal."""

    FINISHES = "finishes"  # sends the whole response
    CUTS = "cuts"
    CLOSES = "closes"  # closes keep-alive connections, while idle or at their next request
    HOLDS = "holds"  # keeps them until it is killed


class StoppedAlone(msgspec.Struct, frozen=True):
    """How a server stops without the launcher.

    seconds: from the signal until the last connection of each kind ended. ended: from the signal
    until the process ended, None if it was killed.
    """

    behaviours: dict[Kind, StopBehaviour]
    seconds: dict[Kind, float]
    ended: float | None


class Upgraded(msgspec.Struct, frozen=True):
    """Upgrades under load.

    launcher_reason: why the launcher cannot upgrade the server, or empty.
    error: of the first failed upgrade, or empty.
    """

    upgrades: int
    ordinary: LoadReport
    lame_duck: LoadReport
    launcher_reason: str = ""
    error: str = ""


class Result(msgspec.Struct, frozen=True):
    server: str
    what: str
    stop_signal: str
    alone: StoppedAlone | None
    upgraded: Upgraded | None
    violations: tuple[str, ...]
