"""Measures one fleet: at rest, in an upgrade and in a rollback."""

import asyncio
import tempfile
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

from bench.fleet import rollout, usage
from bench.fleet.api import Api
from bench.fleet.embedded_api import embedded_api
from bench.fleet.fleet import Fleet, Size, fleet
from bench.fleet.kubernetes_server import kubernetes_api
from bench.fleet.rollout import Rollback, Upgrade
from bench.fleet.usage import Usage
from hotupgrade_demo.ports import Ports

SETTLE_SECONDS = 15.0


@dataclass(frozen=True)
class Measured:
    """upgrade: the first one. cpu_seconds: of each one."""

    size: Size
    rest: Usage
    upgrade: Upgrade
    cpu_seconds: tuple[float, ...]
    rollback: Rollback


@asynccontextmanager
async def started(size: Size, *, kubernetes: bool = False) -> AsyncIterator[Fleet]:
    """kubernetes: with a real API server, otherwise with that of the demo."""
    ports = Ports.free()
    with tempfile.TemporaryDirectory(prefix="hotupgrade-fleet-") as name:
        folder = Path(name)
        async with AsyncExitStack() as stack:
            server = kubernetes_api(folder) if kubernetes else embedded_api(folder, ports.api)
            api: Api = await stack.enter_async_context(server)
            yield await stack.enter_async_context(fleet(size, api, ports, folder / "operator.log"))


async def rest(fleet: Fleet, seconds: float) -> Usage:
    await asyncio.sleep(SETTLE_SECONDS)
    before = await usage.total(fleet)
    await asyncio.sleep(seconds)
    return await usage.since(before, fleet)


async def measure(size: Size, rest_seconds: float, upgrades: int, *, kubernetes: bool) -> Measured:
    """Raises TimeoutError if the fleet does not start, and RuntimeError if the operator ends."""
    async with started(size, kubernetes=kubernetes) as running:
        at_rest = await rest(running, rest_seconds)
        done = [await rollout.upgrade(running, f"1.1.{number}") for number in range(upgrades)]
        cpu_seconds = tuple(each.usage.cpu for each in done)
        rollback = await rollout.roll_back(running, "1.2.0")
        return Measured(size, at_rest, done[0], cpu_seconds, rollback)
