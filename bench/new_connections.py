"""Opens connections at a fixed rate during a release, also while others wait."""

import statistics
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event

from bench.release_picture import Connection, longest_gap

MOST_CONNECTIONS, MOST_WAITING = 8000, 90  # PostgreSQL takes 100
REST_SECONDS, TIMEOUT_SECONDS = 2.0, 30


@contextmanager
def connections(request: Callable[[], object], per_second: int) -> Iterator[list[Connection]]:
    """request: opens one, and raises an error if it gets no right answer."""
    results, stop = list[Connection](), Event()

    def ask(began: float) -> None:
        failure = ""
        try:
            request()
        except Exception as error:  # noqa: BLE001  (each library has several)
            failure = repr(error.__cause__ or error)
        results.append(Connection(began, time.monotonic(), failure))

    def repeat() -> None:
        for _ in range(MOST_CONNECTIONS):
            pool.submit(ask, time.monotonic())
            if stop.wait(1 / per_second):
                return

    with ThreadPoolExecutor(MOST_WAITING) as pool:
        running = pool.submit(repeat)
        try:
            time.sleep(REST_SECONDS)
            yield results
            time.sleep(REST_SECONDS)
        finally:
            stop.set()
            running.result()


def gaps(releases: Iterable[Sequence[Connection]]) -> str:
    """Their median and range, in seconds."""
    seconds = [longest_gap(each).seconds for each in releases]
    return f"{statistics.median(seconds):.2f} ({min(seconds):.2f} to {max(seconds):.2f})"


def failures(releases: Iterable[Sequence[Connection]]) -> list[str]:
    return [each.failure for release in releases for each in release if each.failure]
