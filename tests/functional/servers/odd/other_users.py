"""Servers that become another user after their start."""

import os
import signal
import socket
import sys
import threading
from pathlib import Path

from serving import (
    HOST,
    VERSION,
    accept,
    accept_and_handle_signals,
    accept_from,
    behaviour,
    bound,
    report,
)


@behaviour
def becomes_nobody(port: int, file: Path) -> None:
    """Changes its user after bind, like servers that need root for their port."""
    listener = bound(port)
    become_nobody()
    report(file, os.getuid())
    accept(listener)


@behaviour
def resolves_names_as_nobody(port: int, file: Path) -> None:
    """Resolves a name after it has changed its user. That binds a netlink socket, and the resolver
    binds a port."""
    listener = bound(port)
    become_nobody()
    socket.getaddrinfo("localhost", port, flags=socket.AI_ADDRCONFIG)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as resolver:
        resolver.bind((HOST, 0))
    report(file, VERSION)
    accept(listener)


@behaviour
def listens_as_nobody(port: int, file: Path) -> None:
    """Opens the next port after it has changed its user."""
    threading.Thread(target=accept, args=(bound(port),)).start()
    become_nobody()
    later = bound(port + 1)
    later.listen()
    report(file, os.getuid())
    accept_from(later)


@behaviour
def removes_path_as_nobody(_: int, file: Path) -> None:
    """Removes its socket FILE.sock at its end, after it has changed its user."""
    path, listener = file.with_suffix(".sock"), socket.socket(socket.AF_UNIX)

    def stop(*_: object) -> None:
        path.unlink()
        sys.exit()

    signal.signal(signal.SIGTERM, stop)
    path.unlink(missing_ok=True)
    listener.bind(str(path))
    path.chmod(0o777)
    become_nobody()
    accept_and_handle_signals(listener)


def become_nobody() -> None:
    os.setgroups([])
    os.setgid(65534)
    os.setuid(65534)
