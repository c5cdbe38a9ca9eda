"""Damaged and incomplete requests are not logged, and compressed ones are not expanded."""

import asyncio
import gzip
import json
import socket
import ssl
from contextlib import suppress
from pathlib import Path

import aiohttp
import pytest

from hotupgrade_operator.admission.webhook import HOLD_PATH, PATH
from hotupgrade_operator.runtime.metrics_server import Readiness, serve
from tests.functional.agent.agent_process import Pod
from tests.functional.launcher_process import free_port, go_server
from tests.functional.network.tls import client_context
from tests.functional.operator.webhook_client import pod, webhook

# What follows the request line and the Host header.
BROKEN = {
    "half of the body": b"Content-Length: 9\r\n\r\n{",
    "half of a chunk": b"Transfer-Encoding: chunked\r\n\r\n9\r\n{",
    "no chunk": b"Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\nxyz\r\n",
    "no gzip": b"Content-Encoding: gzip\r\nContent-Length: 12\r\n\r\nnot compress",
    "no body after 100 Continue": b"Expect: 100-continue\r\nContent-Length: 9\r\n\r\n",
    "no header": b"\x00\r\n\r\n",
}


def send_broken(port: int, target: str, context: ssl.SSLContext | None = None) -> None:
    """Sends each request twice: one client waits a moment for the answer, and one does not."""
    for rest in BROKEN.values():
        for waits in (True, False):
            plain = socket.create_connection(("127.0.0.1", port), 60)
            with context.wrap_socket(plain) if context else plain as connection:
                connection.sendall(f"{target} HTTP/1.1\r\nHost: test\r\n".encode() + rest)
                if waits:
                    connection.settimeout(0.1)
                    with suppress(OSError):
                        connection.recv(1)


@pytest.mark.parametrize("path", [PATH, HOLD_PATH])
async def test_webhook(path: str, caplog: pytest.LogCaptureFixture) -> None:
    async with webhook() as asked:
        await asyncio.to_thread(send_broken, asked.port, f"POST {path}", client_context())
        await asked.review(pod())
    assert caplog.text == ""


@pytest.mark.parametrize("path", [PATH, HOLD_PATH])
async def test_review_that_no_api_server_sends(path: str, caplog: pytest.LogCaptureFixture) -> None:
    labels = {"hotupgrade.io/name": "x" * 300}
    template = {"metadata": {"labels": labels}}
    wrong: list[dict[str, object]] = [
        {"object": {}},
        {"object": {"metadata": 1, "spec": {"template": {"metadata": 1}}}},
        {"object": {**template, "spec": {"template": template}}},
        {"object": {**pod(), "spec": {"template": pod()}}, "namespace": "x" * 300},
    ]
    async with webhook() as asked, aiohttp.ClientSession() as session:
        for each in wrong:
            body = {"request": {"uid": "r", "namespace": "default", **each}}
            url = f"https://127.0.0.1:{asked.port}{path}"
            async with session.post(url, json=body, ssl=False) as answer:
                assert answer.status == 400
    assert caplog.text == ""


async def test_compressed_body_is_not_expanded() -> None:
    review = json.dumps({"request": {"uid": "r", "namespace": "default", "object": pod()}})
    async with webhook() as asked, aiohttp.ClientSession() as session:
        answer = await session.post(
            f"https://127.0.0.1:{asked.port}{PATH}",
            data=gzip.compress(review.encode()),
            headers={"Content-Encoding": "gzip"},
            ssl=False,
        )
        assert answer.status == 400
        assert "cannot read the AdmissionReview" in await answer.text()


async def test_metrics_port_of_the_operator(caplog: pytest.LogCaptureFixture) -> None:
    port = free_port()
    server = await serve("127.0.0.1", port, Readiness())
    try:
        await asyncio.to_thread(send_broken, port, "GET /healthz")
    finally:
        await server.cleanup()
    assert caplog.text == ""


def test_both_ports_of_the_agent(tmp_path: Path) -> None:
    with Pod(tmp_path, [str(go_server("v1")), f"127.0.0.1:{free_port()}"]) as running:
        log = tmp_path / "agent.log"
        before = log.read_text()
        send_broken(running.metrics_port, "GET /healthz")
        send_broken(running.port, "PUT /v1/upgrade", running.as_operator())
        send_broken(running.port, "POST /v1/watch?after=9&wait=60", running.as_operator())
        assert running.reachable()
        assert log.read_text() == before
