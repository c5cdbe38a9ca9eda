"""Renders the report from measured figures."""

import math
import os
import statistics
from collections.abc import Sequence

from bench.peers import clients, comparison
from bench.peers.comparison import Pair, Side
from bench.peers.rounds import (
    EVEN_SECONDS,
    SETTLE_SECONDS,
    STEADY_SECONDS,
    UPGRADE_INTERVAL_SECONDS,
    UPGRADES,
    WARMUP_SECONDS,
)

OURS = "**hotupgrade**"
STOPPED = "stopped at upgrade"
PARTS = ("steady", "during", "full")

HEAD = """\
# Comparison with other ways to replace a server

`make bench-peers` writes this page. It measured these figures {when}, on
{cores} cores. `make bench-peers ONLY="nginx envoy"` measures only some servers, and
`ONLY="--rounds 3"` sets the number of rounds.

Each pair of rows compares the same server, configuration and load. "An upgrade" is the median time
from the command to the end of the old process. For hotupgrade, it ends when the upgrade is
promoted; the old process then has one more second for unread requests. The two times end at
different events, so they do not show which way is faster.

The rows of hotupgrade are of the launcher alone. In a pod, the agent adds its memory.

## How it is measured

- **Load.** Each request uses a new connection. The two ways take turns, for {rounds} rounds or more,
  and each starts half of the rounds.
- **One round.** The server starts and gets an even rate of requests: {warm} s that do not count,
  {steady} s without upgrades, of which the first does not count, and {even:.0f} s with upgrades. Then
  {concurrency} clients send requests as fast as they get answers (full load), during {upgrades} more
  upgrades.
- **Upgrades.** There is one every {pace} s at most. hotupgrade upgrades as often as the other way.
- **Machine.** Everything runs in its own PID namespace, as in a container, with autogroup 0. The
  clients use the same CPUs as the server. At the even rate they have priority, if this is allowed.
- **Failed** connections were refused, reset, incomplete, or not answered within 10 s.
- **p99.9** is the median of all rounds with at least a thousand requests, with the best and the
  worst round. "All" is the p99.9 of all requests together, which one bad moment can determine. A
  failed request counts as slower than all others. At full load, a way that answers fewer requests
  waits less for a CPU.
- **Interference.** An upgrade, with all requests until the next one, counts only if the host took no
  CPU time from this machine in the meantime; see proc_stat(5). The rounds continue until
  {enough:.0f} s at the even rate count for each way, or until there were {most}. The last column has the
  number of rounds, and how much counts.
- **CPU** is that of all processes except the clients, for 1,000 requests, including starts and
  upgrades.
- **Memory** is the proportional set size of all processes, before the first upgrade and {settle} s
  after the last.

## Results

| server, and way | upgrades, one every | failed / connections | per million | requests a second | p99.9 steady, ms | p99.9 during, ms | p99.9 during, at full load, ms | CPU, ms | memory, MiB | an upgrade, ms | rounds |
|---|---|---|---|---|---|---|---|---|---|---|---|
"""  # noqa: E501  (a table's head is one line)

INTERFERENCE = """\
## With interference

On a busy host, few upgrades count. This is the p99.9 of each round with all its requests, in ms.

| server, and way | steady | during | during, at full load |
|---|---|---|---|
"""


def render(results: list[tuple[Pair, Side, Side]], when: str) -> str:
    head = HEAD.format(
        when=when,
        cores=os.cpu_count(),
        concurrency=clients.FULL_CONCURRENCY,
        warm=WARMUP_SECONDS,
        steady=STEADY_SECONDS,
        upgrades=UPGRADES,
        pace=UPGRADE_INTERVAL_SECONDS,
        rounds=min(len(ours.rounds) for _, _, ours in results),
        enough=comparison.ENOUGH_SECONDS,
        most=comparison.MAX_ROUNDS,
        even=EVEN_SECONDS,
        settle=f"{SETTLE_SECONDS:.0f}",
    )
    rows = [row for result in results for row in _rows(*result)]
    parts = [head + "\n".join(rows), _totals(rows), *_stops(results), _with_interference(results)]
    return "\n\n".join(parts) + "\n"


def _with_interference(results: list[tuple[Pair, Side, Side]]) -> str:
    def cell(side: Side, part: str) -> str:
        figures = [getattr(one, part).p999_of_due for one in side.rounds]
        known = [figure for figure in figures if not math.isnan(figure)]
        return _median_and_range(known) if known else "-"

    return INTERFERENCE + "\n".join(
        f"| {name} | {' | '.join(cell(side, part) for part in PARTS)} |"
        for pair, theirs, ours in results
        for name, side in ((_name(pair), theirs), (f"{pair.server}: {OURS}", ours))
    )


def _name(pair: Pair) -> str:
    return f"{pair.server}: {pair.way}"


def _rows(pair: Pair, theirs: Side, ours: Side) -> list[str]:
    return [_row(_name(pair), pair.rate, theirs), _row(f"{pair.server}: {OURS}", pair.rate, ours)]


def _stops(results: list[tuple[Pair, Side, Side]]) -> list[str]:
    return [
        f"{pair.server}, {pair.way if side is theirs else 'hotupgrade'}: {STOPPED} "
        f"{len(one.upgrade_seconds) + 1} of round {number}: {one.error}"
        for pair, theirs, ours in results
        for side in (theirs, ours)
        for number, one in enumerate(side.rounds, 1)
        if one.error
    ]


def _row(name: str, rate: int, side: Side) -> str:
    failed, requests, rounds = side.failed, side.requests, side.rounds
    upgrade_seconds = side.upgrade_seconds()
    memory = [statistics.median(one.memory[when] for one in rounds) for when in (0, 1)]
    cells = [
        name,
        f"{len(upgrade_seconds)}, {statistics.median(one.interval for one in rounds):.1f} s",
        f"{failed} / {requests}",
        f"{failed * 1e6 / max(1, requests):.0f}",
        str(rate),
        *(_latency(*side.p999(part)) for part in PARTS),
        f"{statistics.median(one.cpu_per_1000 for one in rounds):.0f}",
        " to ".join(f"{size / (1 << 20):.0f}" for size in memory),
        f"{statistics.median(upgrade_seconds) * 1000:.0f}" if upgrade_seconds else "-",
        f"{len(rounds)}, {side.undisturbed:.0%}",
    ]
    return f"| {' | '.join(cells)} |"


def _latency(all_rounds: float, rounds: Sequence[float]) -> str:
    if math.isnan(all_rounds):
        return "-"
    if not rounds:
        return f"all {all_rounds:.1f}"
    return f"{_median_and_range(rounds)}, all {all_rounds:.1f}"


def _median_and_range(rounds: Sequence[float]) -> str:
    return f"{statistics.median(rounds):.1f} ({min(rounds):.1f} to {max(rounds):.1f})"


def _totals(rows: list[str]) -> str:
    """Sums up the third column."""

    def total(ours: bool) -> str:
        cells = [row.split(" | ")[2].split(" / ") for row in rows if (OURS in row) is ours]
        failed, requests = (sum(map(int, column)) for column in zip(*cells, strict=True))
        return f"{failed} of {requests}"

    return f"Failed in all: {total(True)} with hotupgrade, {total(False)} in the other ways."
