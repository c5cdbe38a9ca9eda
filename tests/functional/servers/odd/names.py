"""Servers on Unix paths, or with addresses that the kernel chose."""

import errno
import os
import socket
import sys
import threading
import uuid
from pathlib import Path

from serving import HOST, VERSION, accept, accept_from, behaviour, bound, report, wait_for


@behaviour
def other_sockets(port: int, file: Path) -> None:
    """Has sockets that need no hand-over: ephemeral ports. It also serves TCP and a Unix socket."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as first:
        first.bind((HOST, 0))
        ephemeral = first.getsockname()
    datagrams = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    datagrams.bind(ephemeral)
    any_port = bound(0)
    any_port.listen()
    local = socket.socket(socket.AF_UNIX)
    local.bind(str(file) + ".sock")
    local.listen()
    with socket.socket(socket.AF_UNIX) as peer:
        peer.connect(str(file) + ".sock")
    with socket.socket() as peer:
        peer.connect(any_port.getsockname())
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as peer:
        peer.sendto(b"x", ephemeral)
    received = datagrams.recvfrom(16)[0].decode()
    datagrams.close()  # two processes cannot both hold it
    report(file, {"udp": received, "port": any_port.getsockname()[1]})
    accept(bound(port))


@behaviour
def binds_path(_: int, file: Path) -> None:
    """Binds the path in its last argument without changes, and exits if that is in use."""
    listener = socket.socket(socket.AF_UNIX)
    try:
        listener.bind(sys.argv[4])
    except OSError as error:
        sys.exit(9 if error.errno == errno.EADDRINUSE else 1)
    listener.listen(128)
    report(file, listener.getsockname())
    accept(listener)


@behaviour
def renames_path(_: int, file: Path) -> None:
    """Binds a temporary name and renames it to the path of the clients, as HAProxy does."""
    listener, own = socket.socket(socket.AF_UNIX), file.with_name(f"{file.name}.{os.getpid()}.tmp")
    listener.bind(str(own))
    listener.listen(128)
    own.rename(file)
    accept_from(listener)


@behaviour
def random_paths(port: int, file: Path) -> None:
    """Has two Unix sockets beside FILE that are named by UUIDs: for streams and for datagrams."""
    os.chdir(file.parent)  # the whole path may be too long
    streams = socket.socket(socket.AF_UNIX)
    datagrams = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    for own in (streams, datagrams):
        own.bind(f"{uuid.uuid4()}.sock")
    streams.listen()
    accept(bound(port))


@behaviour
def connects_from_chosen_port(port: int, file: Path) -> None:
    """Once FILE exists, connects from a source port that it chooses, and closes the connection."""
    peer = bound(port + 1)
    peer.listen()
    threading.Thread(target=accept, args=(bound(port),)).start()
    if VERSION != "v1":
        return
    wait_for(file)
    client = bound(port + 2)
    client.connect((HOST, port + 1))
    connection = peer.accept()[0]
    client.sendall(b"x")
    client.close()
    received = b""
    while data := connection.recv(16):  # the end comes only when no process holds the connection
        received += data
    report(file, received.decode())
