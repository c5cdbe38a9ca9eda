"""Sends requests at a limited rate, over new or over kept connections, and counts failures."""

import asyncio
import collections
import re
from dataclasses import dataclass, field

TIMEOUT_SECONDS = 10.0
LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)\r\n")
CLOSE = "Connection: close\r\n"


class Client:
    """A client of HTTP/1.1 that never repeats a request. Libraries do if a kept connection breaks,
    which would hide failures. As a pool does, it keeps its connection until the server closes it or
    asks for that."""

    def __init__(self, host: str, port: int, keeps_connection: bool) -> None:
        self._address = (host, port)
        self._keeps = keeps_connection
        self._open: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def version(self) -> str:
        """The response to GET /. Raises OSError, EOFError, or ValueError without status 200."""
        if self._open is None or self._open[0].at_eof():
            self.close()
            self._open = await asyncio.open_connection(*self._address)
        reader, writer = self._open
        last_header = "" if self._keeps else CLOSE
        reusable = False
        try:
            writer.write(
                f"GET / HTTP/1.1\r\nHost: {self._address[0]}\r\n{last_header}\r\n".encode()
            )
            head = (await reader.readuntil(b"\r\n\r\n")).lower()
            if not (length := LENGTH.search(head)):
                raise ValueError("no Content-Length")
            body = await reader.readexactly(int(length[1]))
            reusable = self._keeps and CLOSE.lower().encode() not in head
        finally:
            if not reusable:
                self.close()
        if (status := head.split()[1].decode()) != "200":
            raise ValueError(f"status {status}")
        return body.decode().strip()

    def close(self) -> None:
        if self._open is not None:
            self._open[1].close()
        self._open = None


@dataclass
class Load:
    """One client for each address, until stop()."""

    addresses: list[tuple[str, int]]
    keeps_connections: bool = False
    pause_seconds: float = 0.01  # of each client, between two requests
    requests: int = 0
    errors: collections.Counter[str] = field(default_factory=collections.Counter)
    versions: collections.Counter[str] = field(default_factory=collections.Counter)

    def start(self) -> None:
        self._tasks = [asyncio.create_task(self._work(*address)) for address in self.addresses]
        self._stopping = False

    async def stop(self) -> None:
        """Waits for open requests: they count, too."""
        self._stopping = True
        await asyncio.gather(*self._tasks)

    @property
    def failed(self) -> int:
        return sum(self.errors.values())

    def __str__(self) -> str:
        kind = "Keep-alive" if self.keeps_connections else "New"
        errors = f" {dict(self.errors)}" if self.errors else ""
        versions = ", ".join(f"{count} by {name}" for name, count in sorted(self.versions.items()))
        counts = f"{self.requests} requests, {self.failed} failed{errors}"
        return f"{kind} connections: {counts}; answered: {versions}"

    async def _work(self, host: str, port: int) -> None:
        client = Client(host, port, self.keeps_connections)
        while not self._stopping:
            self.requests += 1
            try:
                async with asyncio.timeout(TIMEOUT_SECONDS):
                    self.versions[await client.version()] += 1
            except ValueError as error:
                self.errors[str(error)] += 1
            except (OSError, EOFError) as error:
                self.errors[type(error).__name__] += 1
            await asyncio.sleep(self.pause_seconds)
        client.close()


async def request(host: str, port: int) -> str:
    """The response to GET / over a new connection: the version."""
    return await Client(host, port, keeps_connection=False).version()
