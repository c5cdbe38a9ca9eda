"""Opens new connections at an even rate, and records which version answered each.

They are a process of their own, which can run in the network of a pod, behind its sidecar.
"""

import http.client
import os
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress

RATE = 40  # requests a second
TIMEOUT_SECONDS = 10.0
MOST_SECONDS = 1800.0
MOST_AT_ONCE = 32
STREAMS = 24

Answers = list[tuple[float, str]]  # when each request ended, and its version; empty: it failed


def ask(address: str) -> str:
    """The version that answers; empty if none does."""
    try:
        with closing(http.client.HTTPConnection(address, timeout=TIMEOUT_SECONDS)) as connection:
            connection.request("GET", "/")
            answer = connection.getresponse()
            return answer.read().decode().strip() if answer.status == http.client.OK else ""
    except OSError, http.client.HTTPException:
        return ""


@contextmanager
def requests(address: str, enter: Sequence[str] = ()) -> Iterator[Answers]:
    """Until the block ends. The times are those of time.time(). enter: a command that runs its
    arguments in another network."""
    answers: Answers = []
    command = [*enter, sys.executable, "-m", __name__, address]
    with (
        subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process,
        ThreadPoolExecutor(1) as reader,
    ):
        lines = (line.rstrip("\n").partition(" ") for line in process.stdout or ())
        reader.submit(answers.extend, ((float(at), version) for at, _, version in lines))
        try:
            yield answers
        finally:
            process.terminate()


def _send(address: str) -> None:
    printing = threading.Lock()

    def one() -> None:
        version = ask(address)
        with printing:
            # One write: a line that SIGTERM has cut after the time would count as a failure.
            os.write(sys.stdout.fileno(), f"{time.time()} {version}\n".encode())

    with ThreadPoolExecutor(MOST_AT_ONCE) as pool:
        for _ in range(int(MOST_SECONDS * RATE)):
            time.sleep(1 / RATE - time.monotonic() % (1 / RATE))
            pool.submit(one)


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


if __name__ == "__main__":
    _send(sys.argv[1])
