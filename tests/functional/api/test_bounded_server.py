"""What strangers can take of a server, with TLS and without."""

import asyncio
import gc
import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager

import pytest
from aiohttp import web
from aiohttp.http import HttpProcessingError

from hotupgrade_agent.certificate import server_context
from hotupgrade_api.bounded_server import COLLECT_AFTER, READ_BYTES, BoundedServer
from hotupgrade_api.server_options import server_options
from hotupgrade_operator.runtime.memory import GC_THRESHOLD
from tests.functional.launcher_process import free_port
from tests.functional.network.tls import PEM, client_context

MOST = 4


class Echo(asyncio.Protocol):
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        self._transport.write(data)


def own_context() -> ssl.SSLContext:
    """As the agent's: who shows this very certificate is let in."""
    return server_context(PEM, PEM[PEM.index(b"-----BEGIN CERTIFICATE") :].decode())


@asynccontextmanager
async def serving(context: ssl.SSLContext | None, seconds: float = 60) -> AsyncIterator[int]:
    """Its port, on loopback."""
    server, port = BoundedServer(Echo, context, MOST, seconds), free_port()
    await server.start("127.0.0.1", port)
    try:
        yield port
    finally:
        server.close()


async def said(port: int, context: ssl.SSLContext | None) -> bytes:
    """What a new client hears of its own words."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context)
    writer.write(b"hello")
    try:
        return await reader.read(5)
    finally:
        writer.close()


async def ended(reader: asyncio.StreamReader) -> bool:
    """Once the server has cut the connection off."""
    try:
        return await reader.read() == b""
    except ConnectionResetError:
        return True


@pytest.mark.parametrize("secure", [True, False])
async def test_the_oldest_connection_of_a_stranger_makes_room(secure: bool) -> None:
    async with asyncio.timeout(30), serving(own_context() if secure else None) as port:
        idle = [await asyncio.open_connection("127.0.0.1", port) for _ in range(3 * MOST)]
        assert all([await ended(reader) for reader, _ in idle[: 2 * MOST]])
        assert await said(port, client_context() if secure else None) == b"hello"
        assert [reader.at_eof() for reader, _ in idle[-MOST + 1 :]] == [False] * (MOST - 1)
        for _, writer in idle:
            writer.close()


async def test_who_has_shown_his_certificate_makes_no_room() -> None:
    async with asyncio.timeout(30), serving(own_context()) as port:
        known = [
            await asyncio.open_connection("127.0.0.1", port, ssl=client_context())
            for _ in range(2 * MOST)
        ]
        for reader, writer in known:
            writer.write(b"hello")
            assert await reader.read(5) == b"hello"
            writer.close()


@pytest.mark.parametrize("first", [b"", b"\x16\x03\x01\x40\x00" + b"\x01\x00\x3f\xfc" + bytes(99)])
async def test_tls_has_to_be_set_up_in_time(first: bytes) -> None:
    async with asyncio.timeout(30), serving(own_context(), seconds=0.2) as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(first)
        assert await ended(reader)
        writer.close()


async def test_a_handshake_without_end_is_cut_off() -> None:
    """A ClientHello of 16 MB, as its length says, in records of 16 kB each."""
    async with asyncio.timeout(30), serving(own_context()) as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"\x16\x03\x01\x40\x00" + b"\x01\xff\xff\xff" + bytes((16 << 10) - 4))
        assert await ended(reader)
        writer.close()


def request_handlers():
    return sum(isinstance(each, web.RequestHandler) for each in gc.get_objects())


async def test_requests_that_are_none_fill_neither_the_memory_nor_the_log(
    caplog: pytest.LogCaptureFixture,
) -> None:
    """With a garbage collector as rare as the operator's."""
    runner, rarely = (
        web.AppRunner(web.Application(), **server_options(HttpProcessingError)),
        gc.get_threshold(),
    )
    await runner.setup()
    assert runner.server is not None
    server, port = BoundedServer(runner.server, None, MOST), free_port()
    await server.start("127.0.0.1", port)
    gc.collect()
    of_other_tests = request_handlers()
    gc.set_threshold(GC_THRESHOLD)
    try:
        for _ in range(3 * COLLECT_AFTER):
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            writer.write(bytes(2 * READ_BYTES))
            await ended(reader)
            writer.close()
        left = request_handlers() - of_other_tests
    finally:
        gc.set_threshold(*rarely)
        server.close()
        await runner.cleanup()
    assert left <= COLLECT_AFTER + MOST
    assert not caplog.records


async def test_a_closed_port_can_be_taken_again_at_once() -> None:
    server, port = BoundedServer(Echo, None, MOST), free_port()
    for _ in range(20):
        await server.start("127.0.0.1", port)
        assert await said(port, None) == b"hello"
        server.close()
    with pytest.raises(ConnectionRefusedError):
        await said(port, None)


async def test_every_address_is_served() -> None:
    server, port = BoundedServer(Echo, None, MOST), free_port()
    await server.start(None, port)
    assert await said(port, None) == b"hello"
    server.close()


async def test_a_port_that_is_taken_is_an_error() -> None:
    async with serving(None) as port:
        with pytest.raises(OSError, match="in use"):
            await BoundedServer(Echo, None, MOST).start("127.0.0.1", port)


async def test_burst_beyond_the_limit_is_answered() -> None:
    server, port = BoundedServer(Echo, None, most_unverified=32), free_port()
    await server.start("127.0.0.1", port)
    with ExitStack() as stack:
        stack.callback(server.close)
        address = ("127.0.0.1", port)
        clients = [stack.enter_context(socket.create_connection(address, 60)) for _ in range(40)]
        for client in clients:  # the event loop has not run yet
            client.sendall(b"x")
        answers = await asyncio.to_thread(lambda: [client.recv(1) for client in clients])
    assert answers == [b"x"] * 40
