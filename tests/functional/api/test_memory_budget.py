"""Clients without a certificate cannot use up the memory of operator or agent."""

import asyncio
import json
import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, suppress
from pathlib import Path

import aiohttp
import pytest
from aiohttp import web

from hotupgrade_api.memory_budget import estimate
from hotupgrade_operator.admission.webhook import MAX_BODY_BYTES, MAX_MEMORY_BYTES, PATH
from hotupgrade_operator.runtime.http_server import Limits, start_server
from tests.functional.agent.agent_process import Pod
from tests.functional.launcher_process import free_port, go_server, until
from tests.functional.network.tls import client_context, is_open
from tests.functional.operator.webhook_client import pod, webhook

BUDGET = 1 << 20
GET = b"GET /healthz HTTP/1.1\r\nHost: test\r\n"
LARGE_HEAD = GET + b"".join(b"X-%d: %s\r\n" % (number, b"\xff" * 8000) for number in range(120))


@asynccontextmanager
async def serving(page: bytes = b"ok") -> AsyncIterator[int]:
    async def answer(request: web.Request) -> web.Response:
        await request.read()
        return web.Response(body=page)

    app, port = web.Application(), free_port()
    app.add_routes([web.route("*", "/healthz", answer)])
    server = await start_server(app, ("127.0.0.1", port), Limits(50, BUDGET), shutdown_timeout=0.1)
    try:
        yield port
    finally:
        await server.cleanup()


def send(port: int, data: bytes, context: ssl.SSLContext | None = None) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", port), 60)
    connection = context.wrap_socket(connection) if context else connection
    with suppress(ConnectionError, ssl.SSLEOFError):
        connection.sendall(data)
    return connection


def keeps(held: list[socket.socket], most: int) -> None:
    """Waits until the server has aborted the others."""
    for connection in held:
        connection.setblocking(False)
    until("connections are aborted", lambda: sum(map(is_open, held)) <= most)


async def test_ordinary_client_gets_every_answer_beyond_the_budget() -> None:
    async with serving() as port, aiohttp.ClientSession(f"http://127.0.0.1:{port}") as session:
        closes = 0
        for _ in range(100):  # three times the budget
            async with session.post("/healthz", data=bytes(10_000)) as answer:
                assert await answer.read() == b"ok"
                closes += answer.headers.get("Connection") == "close"
    assert 10 <= closes <= 50


async def test_connection_that_counts_most_makes_room() -> None:
    async with serving() as port:
        with ExitStack() as stack:
            sizes = (1_000, *[100_000] * 4)
            held = [stack.enter_context(send(port, LARGE_HEAD[:size])) for size in sizes]
            await asyncio.to_thread(keeps, held, 4)
            assert is_open(held[0])


async def test_answer_that_nobody_reads_counts() -> None:
    page = bytes(32 << 20)  # more than the kernel's buffers take
    async with serving(page) as port, aiohttp.ClientSession(f"http://127.0.0.1:{port}") as session:
        async with session.get("/healthz") as unread, session.get("/healthz") as other:
            assert await other.read() == page
            with pytest.raises(aiohttp.ClientError):
                await unread.read()


def review(made: object, missing: int = 0) -> bytes:
    body = json.dumps({"request": {"uid": "r", "namespace": "default", "object": made}}).encode()
    head = f"POST {PATH} HTTP/1.1\r\nHost: test\r\nContent-Length: {len(body) + missing}\r\n\r\n"
    return head.encode() + body


async def test_webhook_keeps_few_unfinished_bodies() -> None:
    unfinished = review("x" * (MAX_BODY_BYTES - 100), missing=1)
    async with webhook() as asked:
        with ExitStack() as stack:
            held = [
                stack.enter_context(
                    await asyncio.to_thread(send, asked.port, unfinished, client_context())
                )
                for _ in range(9)
            ]
            await asyncio.to_thread(keeps, held, 8)
            assert "patch" in await asked.review(pod())


def test_two_hundred_reviews_of_a_large_pod_fit() -> None:
    source = {"secretKeyRef": {"name": "settings", "key": "a-key"}}
    large = pod(env=[{"name": f"A{number}", "valueFrom": source} for number in range(1000)])
    assert 200 * estimate(review(large)) < MAX_MEMORY_BYTES


async def test_webhook_takes_the_largest_pod_but_not_a_million_values() -> None:
    largest = pod(env=[{"name": f"A{number}", "value": "x"} for number in range(50_000)])
    async with webhook() as asked:
        assert "patch" in await asked.review(largest)
        nested = review({**pod(), "x": [[]] * 1_000_000}, missing=1)
        with await asyncio.to_thread(send, asked.port, nested, client_context()) as sent:
            await asyncio.to_thread(keeps, [sent], 0)


def test_agent_keeps_few_large_heads_and_scrapes_leave_its_launcher_free(tmp_path: Path) -> None:
    with Pod(tmp_path, [str(go_server("v1")), f"127.0.0.1:{free_port()}"]) as running:
        until("the agent reaches the launcher", lambda: "launcher" in running.status())
        with ExitStack() as stack:
            held = [stack.enter_context(send(running.metrics_port, LARGE_HEAD)) for _ in range(4)]
            keeps(held, 0)
            scrapes = b"GET /metrics HTTP/1.1\r\nHost: test\r\n\r\n" * 10
            for _ in range(32):
                stack.enter_context(send(running.metrics_port, scrapes))
            assert all("launcher" in running.status() for _ in range(20))
