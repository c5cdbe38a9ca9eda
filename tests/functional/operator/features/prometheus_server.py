"""A small server that speaks Prometheus' query API: it answers as the test says, and keeps what it
was asked. It is also a webhook."""

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any

from aiohttp import web

from tests.functional.launcher_process import free_port


def vector(*samples: str) -> bytes:
    series = [{"metric": {"n": str(n)}, "value": [0, text]} for n, text in enumerate(samples)]
    return success("vector", series)


def success(kind: str, result: Any) -> bytes:
    body = {"status": "success", "data": {"resultType": kind, "result": result}}
    return json.dumps(body).encode()


@dataclass
class PrometheusServer:
    port: int
    status: int = 200
    body: bytes = field(default_factory=vector)
    headers: dict[str, str] = field(default_factory=dict)
    asked: list[dict[str, str]] = field(default_factory=list)
    headers_seen: list[dict[str, str]] = field(default_factory=list)
    called: list[Any] = field(default_factory=list)  # the requests to its webhook
    verdict: tuple[int, Any] = (200, {})  # the answer to them
    known: tuple[str, ...] = ()  # the only parameters that it accepts; empty: all

    @property
    def address(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    async def _query(self, request: web.Request) -> web.Response:
        self.asked.append({key: str(value) for key, value in (await request.post()).items()})
        self.headers_seen.append(dict(request.headers))
        if self.known and (unknown := min(self.asked[-1].keys() - self.known, default="")):
            error = {"code": 400, "message": f'Unknown name "{unknown}"'}
            return web.json_response({"error": error}, status=400)
        return web.Response(body=self.body, status=self.status, headers=self.headers)

    async def _webhook(self, request: web.Request) -> web.Response:
        self.called.append(await request.json())
        return web.json_response(self.verdict[1], status=self.verdict[0], headers=self.headers)


@asynccontextmanager
async def prometheus_server() -> AsyncIterator[PrometheusServer]:
    server = PrometheusServer(free_port())
    app = web.Application()
    app.router.add_post("/api/v1/query", server._query)
    app.router.add_post("/prefix/api/v1/query", server._query)
    app.router.add_post("/webhook", server._webhook)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", server.port).start()
    yield server
    await runner.cleanup()
