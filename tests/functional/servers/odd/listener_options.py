"""Servers that set socket options on their listener."""

import contextlib
import ctypes
import os
import socket
import struct
from pathlib import Path

from serving import HOST, VERSION, accept, accept_from, behaviour, bound, report

LINGER = struct.pack("ii", 1, 7)
BEFORE_BIND: list[tuple[str, int, int | bytes]] = [
    ("SOL_SOCKET", socket.SO_RCVBUF, 50000),
    ("SOL_SOCKET", socket.SO_SNDBUF, 60000),
    ("SOL_SOCKET", socket.SO_MARK, 3),
    ("IPPROTO_IP", 15, 1),  # IP_FREEBIND
    ("IPPROTO_IP", socket.IP_TRANSPARENT, 1),
    ("IPPROTO_IP", 21, 3),  # IP_MINTTL
    ("IPPROTO_TCP", socket.TCP_DEFER_ACCEPT, 3),
    ("IPPROTO_TCP", socket.TCP_FASTOPEN, 16),
    ("IPPROTO_TCP", socket.TCP_MAXSEG, 1200),
    ("IPPROTO_TCP", socket.TCP_CONGESTION, b"reno"),
    ("IPPROTO_IP", socket.IP_TOS, 0x10),
    ("SOL_SOCKET", socket.SO_PRIORITY, 4),
    ("SOL_SOCKET", socket.SO_KEEPALIVE, 1),
    ("SOL_SOCKET", socket.SO_LINGER, LINGER),
    ("SOL_SOCKET", socket.SO_OOBINLINE, 1),
    ("SOL_SOCKET", socket.SO_RCVLOWAT, 2),
    ("SOL_SOCKET", socket.SO_SNDTIMEO, struct.pack("qq", 9, 0)),
    ("IPPROTO_TCP", socket.TCP_NODELAY, 1),
    ("IPPROTO_TCP", socket.TCP_KEEPIDLE, 77),
    ("IPPROTO_TCP", socket.TCP_KEEPINTVL, 7),
    ("IPPROTO_TCP", socket.TCP_KEEPCNT, 5),
    ("IPPROTO_TCP", socket.TCP_USER_TIMEOUT, 12000),
    ("IPPROTO_TCP", socket.TCP_SYNCNT, 3),
    ("IPPROTO_TCP", socket.TCP_LINGER2, 11),
    ("IPPROTO_TCP", 25, 16384),  # TCP_NOTSENT_LOWAT
]
IPV6: list[tuple[str, int, int | bytes]] = [
    ("IPPROTO_IPV6", 78, 1),  # IPV6_FREEBIND
    ("IPPROTO_IPV6", 73, 3),  # IPV6_MINHOPCOUNT
    ("IPPROTO_IPV6", socket.IPV6_TCLASS, 0x10),
    ("IPPROTO_IPV6", socket.IPV6_UNICAST_HOPS, 33),
]
AFTER_BIND: list[tuple[str, int, int | bytes]] = [
    ("IPPROTO_TCP", socket.TCP_WINDOW_CLAMP, 70000),
    ("IPPROTO_IP", socket.IP_TTL, 44),
]
AFTER_LISTEN: list[tuple[str, int, int | bytes]] = [
    ("IPPROTO_TCP", socket.TCP_QUICKACK, 0),
    ("IPPROTO_TCP", socket.TCP_DEFER_ACCEPT, 5),
    ("SOL_SOCKET", socket.SO_SNDBUF, 70000),
]
READ_TOO = [("SOL_SOCKET", socket.SO_REUSEADDR), ("SOL_SOCKET", socket.SO_RCVTIMEO)]
READ_ON_IPV6 = [("IPPROTO_IPV6", socket.IPV6_V6ONLY)]


@behaviour
def sets_options(port: int, file: Path) -> None:
    """Sets many options, and reports their final values and the descriptor's flags. HOST6: listens
    on ::1. PLAIN: sets no option."""
    six, plain = "HOST6" in os.environ, "PLAIN" in os.environ
    listener = socket.socket(socket.AF_INET6 if six else socket.AF_INET)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    if six:
        listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)

    def put(wanted: list[tuple[str, int, int | bytes]]) -> None:
        for level, name, value in [] if plain else wanted:
            with contextlib.suppress(PermissionError):  # some require root
                listener.setsockopt(getattr(socket, level), name, value)

    put(BEFORE_BIND + (IPV6 if six else []))
    listener.bind(("::1" if six else HOST, port))
    put(AFTER_BIND)
    listener.listen(128)
    put(AFTER_LISTEN)
    wanted = BEFORE_BIND + (IPV6 if six else []) + AFTER_BIND + AFTER_LISTEN
    names = {(level, name) for level, name, _ in wanted} | set(READ_TOO)
    names |= set(READ_ON_IPV6 if six else [])
    found: dict[str, object] = {
        f"{level} {name}": listener.getsockopt(getattr(socket, level), name, 16).hex()
        for level, name in sorted(names)
    }
    found["inheritable"] = listener.get_inheritable()
    found["blocking"] = os.get_blocking(listener.fileno())
    found["name"] = listener.getsockname()[:2]
    report(file, found)
    accept(listener)


@behaviour
def one_interface(port: int, file: Path) -> None:
    """Listens only on the loopback interface, and reports its listener's interface."""
    listener = socket.socket()
    listener.setsockopt(socket.SOL_SOCKET, 62, socket.if_nametoindex("lo"))  # SO_BINDTOIFINDEX
    listener.bind(("0.0.0.0", port))
    listener.listen(128)
    report(file, listener.getsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, 16).decode())
    accept(listener)


def attach_filter(listener: socket.socket, most_bytes: int) -> None:
    """Of a packet, so many bytes are accepted."""
    code = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, most_bytes))  # BPF_RET
    program = struct.pack("HxxxxxxP", 1, ctypes.addressof(code))
    listener.setsockopt(socket.SOL_SOCKET, 26, program)  # SO_ATTACH_FILTER


@behaviour
def refuses_all_as_v1(port: int, _: Path) -> None:
    """As version v1, attaches a filter to its listener that drops everything."""
    listener = bound(port)
    listener.listen(128)
    if VERSION == "v1":
        attach_filter(listener, 0)
    accept_from(listener)


@behaviour
def locks_its_filter(port: int, file: Path) -> None:
    listener = bound(port)
    listener.listen(128)
    listener.setsockopt(socket.SOL_SOCKET, 44, 1)  # SO_LOCK_FILTER
    report(file, VERSION)
    accept_from(listener)


@behaviour
def selects_its_interface_late(port: int, file: Path) -> None:
    listener = bound(port)
    listener.listen(128)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lo")
    report(file, VERSION)
    accept_from(listener)


@behaviour
def attaches_filter(port: int, file: Path) -> None:
    """Attaches a filter that accepts everything. A filter cannot be copied to another socket."""
    listener = socket.socket()
    attach_filter(listener, 0xFFFF)
    listener.bind((HOST, port))
    listener.listen(128)
    listener.setsockopt(socket.SOL_SOCKET, 27, 0)  # SO_DETACH_FILTER: ENOENT where there is none
    report(file, VERSION)
    accept(listener)
