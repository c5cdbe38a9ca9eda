"""Requests to the server in servers/odd/interrupted.py."""

import json
import socket
from collections.abc import Sequence
from typing import Any

from tests.functional.launcher_process import DEADLINE_SECONDS


def request(calls: Sequence[str], rounds: int, rate: int, threads: int = 0) -> str:
    """rate: signals a second. With 0 threads, the main one makes the calls."""
    return json.dumps({"calls": calls, "rounds": rounds, "rate": rate, "threads": threads})


def ask(port: int, line: str) -> dict[str, Any]:
    """The server's version, and how many calls of each kind have failed with EINTR."""
    with socket.create_connection(("127.0.0.1", port), DEADLINE_SECONDS) as connection:
        connection.sendall(f"{line}\n".encode())
        with connection.makefile() as answer:
            return dict(json.load(answer))
