"""Servers that handle, ignore or die of their signals."""

import contextlib
import os
import signal
import socket
import sys
import time
from pathlib import Path

from serving import (
    ANSWER,
    HOST,
    VERSION,
    accept,
    accept_and_handle_signals,
    answer,
    behaviour,
    bound,
    report,
)


@behaviour
def ignores_stop_signal(port: int, _: Path) -> None:
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    accept(bound(port))


@behaviour
def keeps_default_signals(port: int, _: Path) -> None:
    """Has no signal handlers, like most servers in C, and answers in two parts."""
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them
        signal.signal(number, signal.SIG_DFL)
    listener = bound(port)
    listener.listen(128)
    while True:
        connection, _ = listener.accept()
        with connection, contextlib.suppress(OSError):
            connection.recv(65536)
            connection.sendall(ANSWER[:10].encode())
            time.sleep(0.1)
            connection.sendall(ANSWER[10:].encode())


@behaviour
def answers_datagrams_over_a_broken_pipe(port: int, _: Path) -> None:
    """A UDP server without signal handlers that lost whom it writes to."""
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as own:
        own.bind((HOST, port))
        reader, writer = os.pipe()
        os.close(reader)
        while True:
            data, client = own.recvfrom(999)
            with contextlib.suppress(BrokenPipeError):
                os.write(writer, data)
            own.sendto(f"{VERSION} {data.decode()}".encode(), client)


@behaviour
def aborts_as_v2(port: int, _: Path) -> None:
    """As version v2, aborts at the first request and leaves a large core file."""
    memory, listener = os.urandom(1 << 20) * 200, bound(port)
    listener.listen(128)
    while True:
        connection, _ = listener.accept()
        if VERSION == "v2" and connection.recv(1) and memory:
            os.abort()
        answer(connection)


@behaviour
def finishes_requests(port: int, file: Path) -> None:
    """Finishes its requests at its stop signal, and dies of a second one, as with Node's `once` and
    Go's signal.NotifyContext."""

    def stop(*_: object) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        report(file, os.getpid())
        sys.exit()  # waits for the threads that answer

    signal.signal(signal.SIGTERM, stop)
    accept_and_handle_signals(bound(port))


@behaviour
def reports_niceness(port: int, file: Path) -> None:
    """Reports its niceness at its stop signal."""

    def stop(*_: object) -> None:
        report(file, os.getpriority(os.PRIO_PROCESS, 0))
        os._exit(0)

    signal.signal(signal.SIGTERM, stop)
    accept_and_handle_signals(bound(port))


@behaviour
def closes_listener_at_stop(port: int, _: Path) -> None:
    """Closes its listener at its stop signal, and ends after its requests."""
    listener = bound(port)

    def stop(*_: object) -> None:
        listener.close()
        sys.exit()

    signal.signal(signal.SIGTERM, stop)
    accept_and_handle_signals(listener)
