"""The operator as a process of its own, against the embedded API server."""

import asyncio
import base64
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import IO

import aiohttp
from aiohttp import web

from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.manifests import KUBECONFIG, OPERATOR
from hotupgrade_operator.runtime.settings import PREFIX
from tests.functional.launcher_process import free_port
from tests.functional.operator.operator_parts import Trouble
from tests.functional.operator.webhook_client import Asked

LEASE = "hotupgrade-operator"


class Operator:
    """A process of it that holds the Lease."""

    def __init__(self, server: ApiServer, ports: dict[str, int]) -> None:
        self.server = server
        self.ports = ports
        self.leads = self.ready = False

    @property
    def lease(self) -> dict[str, object]:
        return self.server.get("leases", "system", LEASE) or {}

    @property
    def renewed(self) -> object:
        spec = self.lease["spec"]
        assert isinstance(spec, dict)
        return spec["renewTime"]

    def webhook(self) -> Asked:
        secret = self.server.get("secrets", "system", "hotupgrade-ca")
        assert secret is not None
        bundle = base64.b64decode(secret["data"]["bundle.crt"])
        return Asked(self.server, self.ports["WEBHOOK_PORT"], bundle)

    async def look(self) -> None:
        """Until cancelled: what its plain port says."""
        url = f"http://127.0.0.1:{self.ports['METRICS_PORT']}"
        async with aiohttp.ClientSession(base_url=url) as session:
            while True:
                try:
                    async with session.get("/readyz") as answer:
                        self.ready = answer.status == 200
                    async with session.get("/metrics") as answer:
                        self.leads = "hotupgrade_operator_leader 1.0" in await answer.text()
                except aiohttp.ClientError:
                    self.ready = self.leads = False
                await asyncio.sleep(0.05)


@asynccontextmanager
async def operator(
    folder: Path,
    trouble: Trouble | None = None,
    log: IO[bytes] | None = None,
    module: tuple[str, ...] = ("hotupgrade_operator.main",),
    **more: str,
) -> AsyncIterator[tuple[Operator, asyncio.subprocess.Process]]:
    server, port = ApiServer(admission=web.middleware(trouble or Trouble())), free_port()
    ports = {"WEBHOOK_PORT": free_port(), "METRICS_PORT": free_port()}
    await server.start("127.0.0.1", port)
    (folder / "kubeconfig").write_text(KUBECONFIG.format(port=port, token=OPERATOR))
    variables = {
        "NAMESPACE": "system",
        "POD_NAME": "operator-0",
        "AGENT_IMAGE": "agent:1",
        "BIND_ADDRESS": "127.0.0.1",
        **{name: str(number) for name, number in ports.items()},
        **more,
    }
    env = {**os.environ, "KUBECONFIG": str(folder / "kubeconfig")}
    env |= {PREFIX + name: value for name, value in variables.items()}
    command = (sys.executable, "-m", *module)
    process = await asyncio.create_subprocess_exec(*command, env=env, stderr=log)
    found = Operator(server, ports)
    looks = asyncio.create_task(found.look())
    try:
        yield found, process
    finally:
        looks.cancel()
        if process.returncode is None:
            process.kill()
        await process.wait()
        await server.stop()
