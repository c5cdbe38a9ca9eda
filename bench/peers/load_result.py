"""What clients measured in one part of a round, and which requests count for latency."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

MARGIN_SECONDS = 0.2  # steal time is read every 0.1 s, and delayed requests queue


@dataclass(frozen=True)
class LoadResult:
    """requests: all of them.

    due: requests within the measured time, and all failed ones. counted: those of them that count
    for latency. slowest: milliseconds of the slowest fiftieth of these, slowest first. p999_of_due:
    milliseconds, with the requests that do not count.
    """

    requests: int
    failed: int
    due: int
    counted: int
    slowest: tuple[float, ...]
    p999_of_due: float = math.nan


NO_LOAD = LoadResult(0, 0, 0, 0, ())


def load_result(report: dict[str, Any], bounds: Sequence[float]) -> LoadResult:
    """Evaluates a report of tests/functional/load -light.

    bounds: Unix seconds that divide the measured time into spans. Requests of a span count for
    latency only if the host took no CPU time from this machine in it. A span lasts from one upgrade
    to the next, so an upgrade counts with all its effects, or not at all.
    """
    stolen_at = [moment / 1000 for moment in report["taken"] or ()]
    undisturbed = [
        (begin, end)
        for begin, end in pairwise(bounds)
        if not any(begin - MARGIN_SECONDS <= at <= end + MARGIN_SECONDS for at in stolen_at)
    ]
    latencies = [math.inf] * report["failed"]
    first, last = (bounds[0], bounds[-1]) if bounds else (math.inf, math.inf)
    due, spans = list(latencies), iter(undisturbed)
    begin, end = next(spans, (math.inf, math.inf))
    for due_ms, micros in sorted(report["answers"] or ()):
        if first <= due_ms / 1000 < last:
            due.append(micros / 1000)
        while due_ms / 1000 >= end:
            begin, end = next(spans, (math.inf, math.inf))
        if due_ms / 1000 >= begin:
            latencies.append(micros / 1000)
    slowest = sorted(latencies, reverse=True)[: len(latencies) // 50 + 1]
    of_due = sorted(due, reverse=True)[len(due) // 1000] if due else math.nan
    counts = (report["requests"], report["failed"], len(due), len(latencies))
    return LoadResult(*counts, tuple(slowest), of_due)


def p999(parts: Iterable[LoadResult]) -> float:
    """Milliseconds, of all counted requests together; nan if there are none. A failed request is
    slower than all others. Exact for up to twenty parts of similar length."""
    parts = tuple(parts)
    slowest = sorted((latency for part in parts for latency in part.slowest), reverse=True)
    return slowest[sum(part.counted for part in parts) // 1000] if slowest else math.nan
