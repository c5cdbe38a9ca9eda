"""The agent's HTTP server, with any request."""

import asyncio
import re
import socket
import struct
from collections.abc import AsyncIterator
from http import HTTPStatus

import pytest

from hotupgrade_agent.http.serve import Answer, Connection, Request, Service, routed

GET = b"GET /echo HTTP/1.1\r\nHost: test\r\n"
LAST = GET + b"Connection: close\r\n\r\n"


class Served:
    port = 0

    def __init__(self) -> None:
        self.waits, self.ended = asyncio.Event(), asyncio.Event()

    async def echo(self, request: Request) -> Answer:
        return Answer(HTTPStatus.OK, f"{request.head.query} {await request.body!r}".encode())

    async def early(self, _: Request) -> Answer:
        return Answer(HTTPStatus.NO_CONTENT)

    async def fail(self, _: Request) -> Answer:
        raise OSError("the disk is full")

    async def wait(self, _: Request) -> Answer:
        self.waits.set()
        try:
            return await asyncio.Future[Answer]()
        finally:
            self.ended.set()

    async def exchange(self, sent: bytes) -> bytes:
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
        writer.write(sent)
        writer.write_eof()
        async with asyncio.timeout(60):
            received = await reader.read()
        writer.close()
        return received


@pytest.fixture
async def served() -> AsyncIterator[Served]:
    made = Served()
    routes = {f"GET /{each.__name__}": each for each in (made.echo, made.early, made.fail)}
    service = Service(routed({**routes, "GET /wait": made.wait}), 10, 60, cancels=True)
    loop = asyncio.get_running_loop()
    async with await loop.create_server(lambda: Connection(service), "127.0.0.1", 0) as server:
        made.port = server.sockets[0].getsockname()[1]
        yield made


@pytest.mark.parametrize(
    ("sent", "statuses"),
    [
        ((GET + b"\r\n") * 2 + LAST + LAST, [200, 200, 200]),
        (b"GET /echo HTTP/1.0\r\n\r\n" + LAST, [200]),
        (b"GET /early HTTP/1.1\r\nContent-Length: 3\r\n\r\nGET" + LAST, [204, 200]),
        (b"GET /other HTTP/1.1\r\n\r\nPUT /echo HTTP/1.1\r\n\r\n" + LAST, [404, 405, 200]),
        (b"GET /fail HTTP/1.1\r\n\r\n" + LAST, [500, 200]),
        (b"\x16\x03\x01\r\n\r\n" + LAST, [400]),
        (b"GET //[ HTTP/1.1\r\n\r\n" + LAST, [400]),
        (GET + b"A: b\r\n" * 200 + b"\r\n" + LAST, [400]),
        (GET + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\n" + LAST, [400]),
        (GET + b"Content-Length: -1\r\n\r\n" + LAST, [400]),
        (GET + b"Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n" + LAST, [411]),
        (GET + b"Content-Length: 11\r\n\r\n" + LAST, [413]),
        (GET + b"A: " + b"b" * 40_000 + b"\r\n\r\n" + LAST, [431]),
        (GET, []),
    ],
    ids=lambda value: repr(value)[:50],
)
async def test_requests_are_answered_in_order_until_one_is_the_last_or_is_wrong(
    served: Served, sent: bytes, statuses: list[int]
) -> None:
    found = re.findall(rb"HTTP/1.1 (\d+) ", await served.exchange(sent))
    assert [int(each) for each in found] == statuses


async def test_handler_gets_query_and_body(served: Served) -> None:
    sent = b"GET /echo?a=b%2Cc&d= HTTP/1.1\r\ncontent-length: 2\r\n\r\n{}"
    assert (await served.exchange(sent)).endswith(b"\r\n\r\n{'a': 'b,c', 'd': ''} b'{}'")
    assert (await served.exchange(sent[:-1])).endswith(b" None")
    assert (await served.exchange(sent.replace(b"GET", b"HEAD"))).endswith(b"27\r\n\r\n")


async def test_handler_ends_with_its_connection(served: Served) -> None:
    _, writer = await asyncio.open_connection("127.0.0.1", served.port)
    writer.write(b"GET /wait HTTP/1.1\r\n\r\n")
    async with asyncio.timeout(60):
        await served.waits.wait()
        reset = struct.pack("ii", 1, 0)
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, reset)
        writer.close()
        await served.ended.wait()
