"""Whether the operator reaches the API server directly, or through the proxy of its environment."""

import asyncio
import os
import sys
from pathlib import Path

import pytest

from hotupgrade_demo.manifests import KUBECONFIG, OPERATOR
from tests.functional.launcher_process import free_port
from tests.functional.operator.operator_parts import Trouble, embedded_api

# In a process of its own: it changes the environment, and the default of every client.
PROGRAM = """
import asyncio
from contextlib import suppress
from aiohttp import ClientProxyConnectionError
from kubernetes.aio import client
from hotupgrade_operator.clients.api.configuration import load_configuration

async def main():
    await load_configuration()
    async with client.ApiClient() as api:
        with suppress(ClientProxyConnectionError):
            await client.CoreV1Api(api).list_namespaced_secret("system")

asyncio.run(main())
"""


@pytest.mark.parametrize(("network", "direct"), [("127.0.0.0/8", 1), ("10.0.0.0/8", 0)])
async def test_network_in_no_proxy_is_reached_directly(
    network: str, direct: int, tmp_path: Path
) -> None:
    trouble, path = Trouble(), tmp_path / "kubeconfig"
    env = {
        name: value
        for name, value in os.environ.items()
        if not name.lower().endswith("_proxy") and name != "KUBERNETES_SERVICE_HOST"
    }
    async with embedded_api(trouble) as (_, api):
        port = api.configuration.host.rpartition(":")[2]
        path.write_text(KUBECONFIG.format(port=port, token=OPERATOR))
        closed = f"http://127.0.0.1:{free_port()}"
        env |= {"KUBECONFIG": str(path), "HTTP_PROXY": closed, "NO_PROXY": f".svc,{network}"}
        process = await asyncio.create_subprocess_exec(sys.executable, "-c", PROGRAM, env=env)
        assert await process.wait() == 0
    assert trouble.asked["secrets"] == direct
