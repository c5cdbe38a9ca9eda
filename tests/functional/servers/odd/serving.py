"""Common code of these servers: they answer each HTTP request with VERSION, and close."""

import json
import os
import select
import socket
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

Behaviour = Callable[[int, Path], None]  # port and FILE
BEHAVIOURS: dict[str, Behaviour] = {}  # by name
VERSION = os.environ.get("VERSION", "v1")
HOST = "127.0.0.1"
ANSWER = (
    f"HTTP/1.1 200 OK\r\nContent-Length: {len(VERSION) + 1}\r\nConnection: close\r\n\r\n{VERSION}\n"
)


def behaviour(serve: Behaviour) -> Behaviour:
    """Makes the function available on the command line."""
    BEHAVIOURS[serve.__name__] = serve
    return serve


def bound(port: int, host: str = HOST) -> socket.socket:
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    listener = socket.socket(family)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    if family == socket.AF_INET6:
        listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
    listener.bind((host, port))
    return listener


def answer(connection: socket.socket) -> None:
    with connection:
        request = connection.recv(65536)
        if b"GET /slow" in request:
            time.sleep(2)
        connection.sendall(ANSWER.encode())


def accept(listener: socket.socket) -> None:
    listener.listen(128)
    accept_from(listener)


def accept_from(listener: socket.socket) -> None:
    while True:
        connection, _ = listener.accept()
        threading.Thread(target=answer, args=(connection,)).start()


def wait_for_input(own: socket.socket) -> None:
    """Python runs a signal's handler only between calls. If the signal arrives just before a call
    blocks, the handler would not run until the next client comes. So each wait is short."""
    while not select.select([own], [], [], 0.2)[0]:
        pass


def accept_and_handle_signals(
    listener: socket.socket, serve: Callable[[socket.socket], None] = answer
) -> None:
    listener.listen(128)
    while True:
        wait_for_input(listener)
        threading.Thread(target=serve, args=(listener.accept()[0],)).start()


def wait_for(file: Path) -> None:
    for _ in range(3000):
        if file.exists():
            return
        time.sleep(0.01)
    sys.exit(f"timeout: {file} does not exist")


def report(file: Path, value: object) -> None:
    # While an upgrade lasts, two processes report.
    partial = file.with_name(f"{file.name}.{os.getpid()}")
    partial.write_text(json.dumps(value))
    partial.rename(file)
