"""The machine's PostgreSQL, run as nobody, and a client that shows each message."""

import os
import socket
import ssl
import struct
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Self

from tests.functional.launcher.other_users import AS_NOBODY, NOBODY
from tests.functional.launcher_process import DEADLINE_SECONDS, free_port, until
from tests.functional.network.tls import server_pem

PROTOCOL, SSL_REQUEST = 3 << 16, 80877103
SETTINGS = """
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
fsync = off
jit = off
ssl = on
ssl_cert_file = 'server.pem'
ssl_key_file = 'server.pem'
"""


def command(program: str, *args: object) -> list[str]:
    found = sorted(Path("/usr/lib/postgresql").glob(f"*/bin/{program}"))
    assert found, "PostgreSQL is not installed: run make packages-test"
    return [*AS_NOBODY, str(found[-1]), *map(str, args)]


def run(program: str, *args: object) -> str:
    env = {**os.environ, "LC_ALL": "C", "PGSSLMODE": "disable"}
    return subprocess.check_output(
        command(program, *args), cwd="/", env=env, text=True, timeout=DEADLINE_SECONDS
    )


def create(data: Path) -> None:
    run("initdb", "--no-sync", "--auth=trust", "--username=app", "--wal-segsize=1", data)
    with (data / "postgresql.conf").open("a") as settings:
        settings.write(SETTINGS)
    pem = data / "server.pem"
    pem.write_bytes(server_pem())
    pem.chmod(0o600)
    os.chown(pem, NOBODY, NOBODY)


class Session:
    """Raises ConnectionError if the server refuses or ends it."""

    def __init__(self, port: int, tls: bool = False) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), DEADLINE_SECONDS)
        if tls:
            self.socket.sendall(struct.pack("!II", 8, SSL_REQUEST))
            assert self.socket.recv(1) == b"S"
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            self.socket = context.wrap_socket(self.socket)
        self._input = self.socket.makefile("rb")
        try:
            self.send(b"", struct.pack("!I", PROTOCOL) + b"user\0app\0database\0postgres\0\0")
            self.read_until(b"Z")
        except OSError:
            self.__exit__()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._input.close()
        self.socket.close()

    def send(self, kind: bytes, body: bytes = b"") -> None:
        self.socket.sendall(kind + struct.pack("!I", len(body) + 4) + body)

    def begin(self, query: str) -> None:
        self.send(b"Q", query.encode() + b"\0")

    def read_until(self, last: bytes) -> list[tuple[bytes, bytes]]:
        """The kind and the body of each message."""
        messages: list[tuple[bytes, bytes]] = []
        while not messages or messages[-1][0] != last:
            if len(head := self._input.read(5)) < 5:
                raise ConnectionError("the server has closed the session")
            messages.append((head[:1], self._input.read(struct.unpack("!I", head[1:])[0] - 4)))
            if head[:1] == b"E":
                raise ConnectionError(messages[-1][1])
        return messages

    def rows(self) -> list[str]:
        """Of the query that has begun, which must have one column."""
        return [body[6:].decode() for kind, body in self.read_until(b"Z") if kind == b"D"]

    def query(self, text: str) -> list[str]:
        self.begin(text)
        return self.rows()

    def has_ended(self) -> bool:
        """Waits for the next message, or for the end."""
        try:
            return self._input.read(1) == b""
        except ConnectionError, ssl.SSLError:
            return True


def connect(port: int) -> Session:
    """Waits until the server has started."""

    def session() -> Session | None:
        try:
            return Session(port)
        except ConnectionError:
            return None

    connected: Session = until("the start of PostgreSQL", session)
    return connected


@contextmanager
def replica(data: Path, primary: int) -> Iterator[Session]:
    """A session on an asynchronous replica, which streams over TLS."""
    source, port = f"host=127.0.0.1 port={primary} user=app", free_port()
    run("pg_basebackup", "--no-sync", "--checkpoint=fast", "--dbname", source, "--pgdata", data)
    (data / "standby.signal").touch()
    follows = f"--primary_conninfo={source} sslmode=require sslcert=none sslrootcert=none"
    with subprocess.Popen(command("postgres", "-D", data, "-p", port, follows), cwd="/") as server:
        try:
            with connect(port) as session:
                status = "SELECT status FROM pg_stat_wal_receiver"
                until("streaming", lambda: session.query(status) == ["streaming"])
                yield session
        finally:
            server.terminate()
