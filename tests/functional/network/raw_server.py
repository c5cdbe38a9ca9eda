"""An HTTP server that sends the bytes that a test gives it, and records the requests."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field

OK = b"HTTP/1.1 200 OK\r\n"


def answer(body: bytes, *headers: str, status: str = "200 OK") -> bytes:
    """With its length."""
    lines = [f"HTTP/1.1 {status}", f"Content-Length: {len(body)}", *headers, "", ""]
    return "\r\n".join(lines).encode() + body


@dataclass
class RawServer:
    url: str = ""
    asked: list[bytes] = field(default_factory=list)  # heads of requests
    sent: int = 0  # bytes that peers took

    @property
    def targets(self) -> list[str]:
        return [head.split(b" ")[1].decode() for head in self.asked]

    def headers(self, name: str) -> list[str]:
        """The value in each request; empty where it has none."""
        found = []
        for head in self.asked:
            lines = [line.partition(b": ") for line in head.split(b"\r\n")[1:]]
            found.append(next((v.decode() for n, _, v in lines if n.decode() == name), ""))
        return found


@asynccontextmanager
async def serving(
    answering: Callable[[bytes], bytes | Iterable[bytes]],
) -> AsyncIterator[RawServer]:
    """answering: what follows the head of a request, at once or piece by piece."""
    found = RawServer()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError, asyncio.IncompleteReadError):
            head = await reader.readuntil(b"\r\n\r\n")
            found.asked.append(head)
            said = answering(head)
            for piece in [said] if isinstance(said, bytes) else said:
                writer.write(piece)
                await writer.drain()
                found.sent += len(piece)
        writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    async with server:
        found.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        yield found
