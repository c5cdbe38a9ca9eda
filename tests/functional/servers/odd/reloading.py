"""Servers that change what they listen on while they run. The next port is the second one."""

import ctypes
import os
import select
import signal
import socket
import threading
import time
from pathlib import Path

from listeners import joined
from serving import VERSION, accept, behaviour, bound, report, wait_for, wait_for_input


@behaviour
def closes_second_port(port: int, file: Path) -> None:
    """Closes a second port, and reports the epoll events of that port afterwards.

    With DROPPED it does not open the port, as after a reload.
    """
    if os.environ.get("DROPPED"):
        accept(bound(port))
    watched, poll = bound(port + 1), select.epoll()
    watched.listen()
    poll.register(watched, select.EPOLLIN)
    threading.Thread(target=accept, args=(bound(port),)).start()
    wait_for(file)
    watched.close()
    file.unlink()
    wait_for(file)
    report(file.with_name("events"), [event for _ in range(10) for event in poll.poll(0.01)])


@behaviour
def replaces_listener(port: int, file: Path) -> None:
    """Replaces its listener at SIGHUP. Answers with the addresses of all clients so far."""
    asked: list[int] = []
    signal.signal(signal.SIGHUP, lambda *_: asked.append(1))
    listener, came = joined(port), set()
    listener.listen(128)
    report(file, os.getpid())
    while True:
        if asked:
            asked.clear()
            before, listener = listener, joined(port)
            listener.listen(128)
            before.close()
        if select.select([listener], [], [], 0.01)[0]:
            connection, (host, _) = listener.accept()
            came.add(host)
            with connection:
                connection.recv(999)
                connection.sendall(" ".join(sorted(came)).encode())


@behaviour
def ends_first_thread(port: int, _: Path) -> None:
    """Its first thread ends, and another one serves: pthread_exit(3)."""
    listener = bound(port)
    listener.listen(128)
    threading.Thread(target=accept, args=(listener,)).start()
    ctypes.CDLL(None).pthread_exit(None)


@behaviour
def socket_named_after_process(port: int, file: Path) -> None:
    """Opens a Unix socket with its PID in the name, as .NET does."""
    own = socket.socket(socket.AF_UNIX)
    path = file.with_name(f"diagnostic-{os.getpid()}-socket")
    own.bind(str(path))
    own.listen()

    def end(*_: object) -> None:
        path.unlink()
        os._exit(0)

    signal.signal(signal.SIGTERM, end)
    threading.Thread(target=accept, args=(bound(port),), daemon=True).start()
    while True:
        time.sleep(0.2)  # see wait_for_input


@behaviour
def removes_its_path(port: int, file: Path) -> None:
    """Listens on the path FILE, which it removes. As version v2 it has no such socket."""
    known = socket.socket(socket.AF_UNIX)
    if VERSION != "v2":
        known.bind(str(file))
        known.listen()
        file.unlink()
    accept(bound(port))


@behaviour
def keeps_files(port: int, file: Path) -> None:
    """Has a pid file, a datagram socket and a file for a probe, and removes them at its end."""
    own, log, ready = (file.with_name(name) for name in ("server.pid", "log.sock", "ready"))
    for stale in (own, log, ready):
        stale.unlink(missing_ok=True)
    own.write_text(str(os.getpid()))
    ready.touch()
    datagrams = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    datagrams.bind(str(log))

    def end(*_: object) -> None:
        for left in (own, log, ready):
            left.unlink()
        os._exit(0)

    signal.signal(signal.SIGTERM, end)
    threading.Thread(target=accept, args=(bound(port),), daemon=True).start()
    while True:
        wait_for_input(datagrams)
        report(file, datagrams.recv(999).decode() + VERSION)
