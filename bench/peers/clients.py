"""The clients that send requests to a measured server."""

import subprocess
from collections.abc import Sequence
from functools import cache
from typing import Any

from bench.peers import usage
from tests.functional.launcher_process import Load

FULL_CONCURRENCY = 8
EVEN_CONCURRENCY = 64  # a request that is due does not wait for the answer to another one


@cache
def priority() -> tuple[str, ...]:
    """The command that gives clients priority over the servers, as if they had CPUs of their own:
    otherwise their waiting counts as the server's latency. Empty if it is not permitted. sched(7),
    SCHED_FIFO."""
    command = ("chrt", "--fifo", "1")
    allowed = subprocess.run([*command, "true"], capture_output=True, check=False).returncode == 0
    return command if allowed else ()


def even_load(url: str, rate: int, seconds: int = 600) -> Load:
    """So many requests a second."""
    return _load(url, EVEN_CONCURRENCY, "-rate", str(rate), seconds=seconds, under=priority())


def full_load(url: str) -> Load:
    """Requests as fast as they are answered."""
    return _load(url, FULL_CONCURRENCY)


def _load(
    url: str, concurrency: int, *more: str, seconds: int = 600, under: Sequence[str] = ()
) -> Load:
    options = ["-light", "-concurrency", str(concurrency), "-requests", "9000000", *more]
    return Load(url, *options, seconds=seconds, under=under)


def finish(load: Load) -> tuple[dict[str, Any], float]:
    """Its report, and the CPU seconds of the clients: no other process is reaped meanwhile."""
    before = usage.cpu_of_ended()
    report = load.finish()
    return report, usage.cpu_of_ended() - before
