"""A UDP server that also binds ports as a client, like a DNS forwarder."""

import contextlib
import os
import select
import socket
import time
from pathlib import Path

from serving import VERSION, behaviour

QUERY_HOST = "127.0.53.1"
FIRST_QUERY_PORT = 10000  # below the kernel's ephemeral range


def datagram_socket(host: str, port: int) -> socket.socket:
    own = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    own.bind((host, port))
    return own


@behaviour
def binds_a_port_for_each_query(port: int, file: Path) -> None:
    """Listens on four addresses. Makes QUERIES queries, writes the file, and then serves."""
    listeners = [datagram_socket(f"127.0.0.{number}", port) for number in range(1, 5)]
    if queries := int(os.environ.get("QUERIES", "0")):
        for source in range(FIRST_QUERY_PORT, FIRST_QUERY_PORT + queries):
            with contextlib.suppress(OSError), datagram_socket(QUERY_HOST, source) as own:
                own.sendto(b"?", (QUERY_HOST, source))
                time.sleep(0.001)
        file.touch()
    while True:
        for listener in select.select(listeners, [], [])[0]:
            data, client = listener.recvfrom(999)
            listener.sendto(f"{VERSION} {data.decode()}".encode(), client)
