"""Servers with several listeners, or with listeners on unusual addresses."""

import contextlib
import ctypes
import errno
import os
import select
import socket
import struct
import threading
import time
from collections.abc import Iterable
from pathlib import Path

from serving import HOST, accept, answer, behaviour, bound, report, wait_for


@behaviour
def plain(port: int, _: Path) -> None:
    accept(bound(port))


@behaviour
def binds_second_port_later(port: int, file: Path) -> None:
    """Opens the next port too, once FILE exists."""
    threading.Thread(target=accept, args=(bound(port),)).start()
    wait_for(file)
    accept(bound(port + 1))


@behaviour
def many_ports(port: int, file: Path) -> None:
    """Listens on COUNT ports, beginning with PORT."""
    accept_from_all((bound(port + n) for n in range(int(os.environ["COUNT"]))), file)


@behaviour
def many_listeners_on_one_port(port: int, file: Path) -> None:
    """COUNT listeners on one port: Envoy opens one for each hardware thread, nginx one a worker."""
    accept_from_all((joined(port) for _ in range(int(os.environ["COUNT"]))), file)


def joined(port: int) -> socket.socket:
    """One more listener on a port that is shared by SO_REUSEPORT."""
    listener = socket.socket()
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
    listener.bind((HOST, port))
    return listener


def accept_from_all(opened: Iterable[socket.socket], file: Path) -> None:
    """With one thread, because a blocked accept would use a descriptor."""
    poll, listeners = select.poll(), {}
    for listener in opened:
        listener.listen(128)
        listener.setblocking(False)
        listeners[listener.fileno()] = listener
        poll.register(listener, select.POLLIN)
    report(file, os.getpid())
    while True:
        for descriptor, _ in poll.poll():
            with contextlib.suppress(BlockingIOError):
                connection = listeners[descriptor].accept()[0]
                connection.setblocking(True)
                answer(connection)


@behaviour
def port_of_the_kernels_choice(port: int, file: Path) -> None:
    """Listens also on a port of ADDRESS that the kernel chooses, as for calls among its own
    processes. Before that it tries whether the host has IPv6, as urllib3 does."""
    bound(0, "::1").close()
    host = os.environ["ADDRESS"]
    with bound(0, host) as picked:
        own = picked.getsockname()[1]
    threading.Thread(target=accept, args=(bound(own, host),)).start()
    report(file, own)
    accept(bound(port))


@behaviour
def both_wildcard_addresses(port: int, _: Path) -> None:
    """Two listeners on one port, one for IPv4 and one for IPv6."""
    threading.Thread(target=accept, args=(bound(port, "0.0.0.0"),)).start()
    accept(bound(port, "::"))


@behaviour
def listens_on_address(port: int, _: Path) -> None:
    """Listens on ADDRESS with SO_REUSEPORT; [::] includes IPv4."""
    host = os.environ["ADDRESS"]
    listener = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    if ":" in host:
        listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
    listener.bind((host, port))
    accept(listener)


@behaviour
def second_port(port: int, file: Path) -> None:
    """A second listener on the next port, as for metrics; the server goes on if that is in use."""
    try:
        listener = bound(port + 1)
        listener.listen(128)
        threading.Thread(target=accept, args=(listener,)).start()
        report(file, "")
    except OSError as error:
        report(file, errno.errorcode.get(error.errno or 0, ""))
    accept(bound(port))


@behaviour
def several_addresses(port: int, _: Path) -> None:
    """One port on several addresses of both families."""
    for host in ("127.0.0.1", "127.0.0.2", "::1"):
        threading.Thread(target=accept, args=(bound(port, host),)).start()


@behaviour
def attaches_reuseport_program(port: int, _: Path) -> None:
    """Two listeners with SO_REUSEPORT, and a program that picks the fourth of their group."""
    listeners = []
    for _number in range(2):
        listener = joined(port)
        threading.Thread(target=accept, args=(listener,)).start()
        listeners.append(listener)
    code = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 3))  # BPF_RET | BPF_K
    program = struct.pack("HxxxxxxP", 1, ctypes.addressof(code))
    for _attempt in range(1000):
        time.sleep(0.01)
        if all(one.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN) for one in listeners):
            break
    listeners[1].setsockopt(socket.SOL_SOCKET, 51, program)  # SO_ATTACH_REUSEPORT_CBPF
