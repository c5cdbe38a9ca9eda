"""The operator's plain port."""

import asyncio
import threading
from collections.abc import Iterator

import aiohttp
from prometheus_client import Metric
from prometheus_client.registry import Collector

from hotupgrade_operator.runtime import metrics
from hotupgrade_operator.runtime.metrics_server import Readiness, serve
from tests.functional.launcher_process import free_port


class Slow(Collector):
    """As if there were many HotUpgrades."""

    def __init__(self) -> None:
        self.begun, self.go_on = threading.Event(), threading.Event()

    def describe(self) -> list[Metric]:
        return []

    def collect(self) -> Iterator[Metric]:
        self.begun.set()
        self.go_on.wait(60)
        yield from ()


async def test_nobody_waits_for_a_long_page_of_metrics() -> None:
    slow, port = Slow(), free_port()
    metrics.REGISTRY.register(slow)
    server = await serve("127.0.0.1", port, Readiness())
    try:
        async with aiohttp.ClientSession(f"http://127.0.0.1:{port}") as session:
            async with asyncio.TaskGroup() as group:
                page = group.create_task(session.get("/metrics"))
                await asyncio.to_thread(slow.begun.wait, 60)
                async with session.get("/healthz") as answer:
                    assert (answer.status, page.done()) == (200, False)
                slow.go_on.set()
            assert "hotupgrade_operator_leader" in await page.result().text()
    finally:
        slow.go_on.set()
        metrics.REGISTRY.unregister(slow)
        await server.cleanup()
