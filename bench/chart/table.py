"""The figures of one chart, as a row of a Markdown table."""

import itertools
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

from bench.release_picture import Connection, longest_gap

HEAD = (
    "| Chart | Own restart, s | Gap, s: with / without | Failed connections: with / without "
    "| Pods stayed | `helm upgrade --wait`, s: with / without |\n"
    "|---|---|---|---|---|---|\n"
)
ROLLBACK_HEAD = (
    "| Chart | Outage, s: with / without | Ratio | Failed connections: with / without "
    "| `helm rollback --wait` succeeds: with / without |\n"
    "|---|---|---|---|---|\n"
)
MISSING = "not measured"


@dataclass(frozen=True)
class Restart:
    stop_seconds: float
    start_seconds: float


@dataclass(frozen=True)
class Release:
    gap_seconds: float
    failed: int
    connections: int
    pods_stayed: bool
    helm_seconds: float
    helm_succeeded: bool = True


def release_figures(
    connections: Sequence[Connection], pods_stayed: bool, helm_seconds: float
) -> Release:
    """Raises ValueError unless the first and the last connection were answered. Otherwise the
    longest time between two answers could miss the outage."""
    ordered = sorted(connections, key=lambda each: each.began)
    if len(ordered) < 2:
        raise ValueError("the client reported fewer than two connections")
    for which, each in (("first", ordered[0]), ("last", ordered[-1])):
        if each.failure:
            raise ValueError(f"the client's {which} connection failed: {each.failure}")
    failed = sum(bool(each.failure) for each in ordered)
    return Release(longest_gap(ordered).seconds, failed, len(ordered), pods_stayed, helm_seconds)


def longest_pause(connections: Sequence[Connection]) -> float:
    """The most seconds in which the client began no connection."""
    times = sorted(each.began for each in connections)
    return max((later - earlier for earlier, later in itertools.pairwise(times)), default=0.0)


def row(name: str, own: Restart | None, hot: Release | None, plain: Release | None) -> str:
    """None: that way failed."""
    both = partial(_both, hot, plain)
    return _line(
        name,
        f"{own.stop_seconds + own.start_seconds:.1f}" if own else MISSING,
        both(lambda each: f"{each.gap_seconds:.1f}"),
        both(lambda each: str(each.failed)),
        ("yes" if hot.pods_stayed else "no") if hot else MISSING,
        both(lambda each: f"{each.helm_seconds:.0f}"),
    )


def rollback_row(name: str, hot: Release | None, plain: Release | None) -> str:
    """For a broken release. None: that way failed."""
    both = partial(_both, hot, plain)
    return _line(
        name,
        both(lambda each: f"{each.gap_seconds:.1f}"),
        f"{hot.gap_seconds / plain.gap_seconds:.2f}" if hot and plain else MISSING,
        both(lambda each: str(each.failed)),
        both(lambda each: "yes" if each.helm_succeeded else "no"),
    )


def _both(hot: Release | None, plain: Release | None, cell: Callable[[Release], str]) -> str:
    return " / ".join(cell(each) if each else MISSING for each in (hot, plain))


def _line(name: str, *cells: str) -> str:
    escaped = name.replace("|", r"\|")
    return f"| {' | '.join((escaped, *cells))} |\n"
