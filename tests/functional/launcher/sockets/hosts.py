"""Two connected network namespaces, for clients that a server must see as remote."""

import ctypes
import http.client
import os
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

CLONE_NEWNET = 0x40000000  # linux/sched.h
SERVER_IPS = ("10.77.0.1", "fd77::1")
CLIENT_IPS = ("10.77.0.2", "fd77::2")


def ip(words: str) -> None:
    subprocess.run(["ip", *words.split()], check=True)


@dataclass(frozen=True)
class Hosts:
    server: str
    client: str

    @property
    def on_server(self) -> list[str]:
        """The words before a command that is to run there."""
        return ["ip", "netns", "exec", self.server]

    def socket_at(self, source: str) -> socket.socket:
        """A bound socket on the host that has this address."""
        host = self.client if source in CLIENT_IPS else self.server

        def inside() -> socket.socket:
            namespace = os.open(f"/run/netns/{host}", os.O_RDONLY)
            assert ctypes.CDLL(None).setns(namespace, CLONE_NEWNET) == 0  # of this thread
            os.close(namespace)
            return socket.socket(socket.AF_INET6 if ":" in source else socket.AF_INET)

        with ThreadPoolExecutor(1) as thread:
            made = thread.submit(inside).result()
        made.settimeout(20)
        made.bind((source, 0))
        return made


class Client(http.client.HTTPConnection):
    """Keeps its connection until it is asked to reconnect, and repeats no request."""

    def __init__(self, hosts: Hosts, source: str, port: int) -> None:
        super().__init__(SERVER_IPS[":" in source], port)
        self.hosts, self.source, self.version = hosts, source, ""

    def connect(self) -> None:
        self.sock = self.hosts.socket_at(self.source)
        self.sock.connect((self.host, self.port))

    def ask(self, path: str = "/", **headers: str) -> str:
        """Returns the version. The server must have seen the client's address, and the port of a
        remote one."""
        self.request("GET", path, headers=headers)
        port = str(self.sock.getsockname()[1])
        with self.getresponse() as response:
            host, *ports = response.headers["Client"].split()
            assert host == self.source
            assert ports == [port, port] or self.source not in CLIENT_IPS
            self.version = response.headers["Version"]
        return self.version
