"""A TCP relay that can lose its connections without telling either end, as a NAT gateway or a load
balancer does."""

import asyncio
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field

CHUNK_BYTES = 1 << 16


@dataclass(eq=False)
class Connection:
    """watched: the path of its watch, if the relay can read HTTP and has seen one."""

    ends: tuple[asyncio.StreamWriter, asyncio.StreamWriter]
    watched: str = ""
    is_lost: bool = False

    def cut(self) -> None:
        for each in self.ends:
            if not each.is_closing():
                each.transport.abort()


@dataclass
class Relay:
    """connections: those that their client has not closed."""

    target: tuple[str, int]
    port: int = 0
    connections: set[Connection] = field(default_factory=set)

    def watches(self) -> list[Connection]:
        return [each for each in self.connections if each.watched]

    async def serve(self, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        answers, server = await asyncio.open_connection(*self.target)
        connection = Connection((client, server))
        self.connections.add(connection)
        back = asyncio.create_task(_copy(answers, client, connection))
        try:
            await _copy(requests, server, connection)
        finally:
            back.cancel()
            connection.cut()
            self.connections.discard(connection)


async def _copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter, of: Connection) -> None:
    with suppress(OSError):
        while chunk := await source.read(CHUNK_BYTES):
            if chunk.startswith(b"GET "):
                path, _, query = chunk.split(b" ")[1].decode().partition("?")
                of.watched = path if "watch=true" in query.lower() else ""
            if not of.is_lost:
                sink.write(chunk)
    if not of.is_lost:
        sink.close()


@asynccontextmanager
async def relay_to(host: str, port: int, tls: ssl.SSLContext | None = None) -> AsyncIterator[Relay]:
    """It listens on 127.0.0.1. tls: for its clients."""
    made = Relay((host, port))
    server = await asyncio.start_server(made.serve, "127.0.0.1", 0, ssl=tls)
    made.port = server.sockets[0].getsockname()[1]
    try:
        yield made
    finally:
        server.close()
        for each in made.connections:
            each.cut()
