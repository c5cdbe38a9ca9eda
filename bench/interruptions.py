"""How many system calls of an app fail with EINTR between upgrades, while it gets signals.
`python -m bench.interruptions` prints the counts."""

import tempfile
from pathlib import Path

from tests.functional.launcher.kernel.interruptions import ask, request
from tests.functional.launcher.odd import QUICK, upgrade
from tests.functional.launcher_process import (
    LauncherProcess,
    free_port,
    listens,
    odd_server,
    started_bare,
    until,
)

CALLS = ("connect", "unlink", "bind", "setsockopt")
ROUNDS, SETS = 2000, 10
RATE = 100  # signals a second


def row(name: str, port: int) -> str:
    until("the server", lambda: listens("127.0.0.1", port))
    counts = [ask(port, request(CALLS, ROUNDS, RATE))["failed"] for _ in range(SETS)]
    return f"| {name} | {' | '.join(str(sum(each[c] for each in counts)) for c in CALLS)} |"


def section(directory: Path) -> str:
    port = free_port()
    command = odd_server("calls_under_signals", port, directory / "report")
    with started_bare(command):
        rows = [row("without the launcher", port)]
    with LauncherProcess(directory, command, QUICK) as launcher:
        rows.append(row("the first process", port))
        upgrade(launcher)
        rows.append(row("after an upgrade", port))
    table = "\n".join(rows)
    return f"""
## Calls that fail with EINTR

A Python program makes each call {ROUNDS * SETS:,} times without a pause. It gets {RATE} signals a
second, and their handler has no SA_RESTART.

| | {" | ".join(f"`{call}`" for call in CALLS)} |
|---|{"---|" * len(CALLS)}
{table}
"""


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="hotupgrade-bench-") as name:
        print(section(Path(name)))
