"""Opens new connections at an even rate, and records which version answered each."""

import http.client
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress

RATE = 40  # requests a second
TIMEOUT_SECONDS = 10.0
MOST_SECONDS = 600.0
MOST_AT_ONCE = 32
STREAMS = 24

Answers = list[tuple[float, str]]  # when each request ended, and its version; empty: it failed


def ask(address: str) -> str:
    """The version that answers; empty if none does."""
    try:
        with closing(http.client.HTTPConnection(address, timeout=TIMEOUT_SECONDS)) as connection:
            connection.request("GET", "/")
            return connection.getresponse().read().decode().strip()
    except (OSError, http.client.HTTPException):
        return ""


@contextmanager
def requests(address: str) -> Iterator[Answers]:
    """Until the block ends. The times are those of time.monotonic()."""
    answers: Answers = []
    stop = threading.Event()

    def one() -> None:
        version = ask(address)
        answers.append((time.monotonic(), version))

    def send() -> None:
        end = time.monotonic() + MOST_SECONDS
        while not stop.wait(1 / RATE) and time.monotonic() < end:
            pool.submit(one)

    with ThreadPoolExecutor(MOST_AT_ONCE + 1) as pool:
        sender = pool.submit(send)
        try:
            yield answers
        finally:
            stop.set()
            sender.result()


@contextmanager
def streams(address: str) -> Iterator[None]:
    """Keeps STREAMS answers open until the block ends. One that is cut is asked for again."""
    stop, end = threading.Event(), time.monotonic() + MOST_SECONDS

    def read() -> None:
        while not stop.wait(0.1) and time.monotonic() < end:
            connection = http.client.HTTPConnection(address, timeout=TIMEOUT_SECONDS)
            with suppress(OSError, http.client.HTTPException), closing(connection):
                connection.request("GET", "/stream")
                answer = connection.getresponse()
                while answer.readline() and not stop.is_set() and time.monotonic() < end:
                    pass

    with ThreadPoolExecutor(STREAMS) as pool:
        for _ in range(STREAMS):
            pool.submit(read)
        try:
            yield
        finally:
            stop.set()
