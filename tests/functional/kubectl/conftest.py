"""A cluster with one HotUpgrade, and the plugin's configuration for it."""

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from hotupgrade_demo.api_server import ApiServer
from hotupgrade_demo.kinds import kind_of
from tests.functional.kubectl.plugin import KUBECONFIG, SPEC, Front, Object, Plugin
from tests.functional.launcher_process import free_port
from tests.functional.operator.operator_parts import until


@pytest.fixture
def front() -> Front:
    return Front()


@pytest.fixture
async def plugin(front: Front, tmp_path: Path) -> AsyncIterator[Plugin]:
    server, port = ApiServer(front.admit), free_port()
    await server.start("127.0.0.1", port)
    kubeconfig = tmp_path / "kubeconfig"
    kubeconfig.write_text(KUBECONFIG.format(port=port))
    workload: Object = {"metadata": {"name": "web"}, "spec": {"replicas": 3}}
    await server.put(kind_of("deployments"), "shop", workload)
    await server.put(kind_of("hotupgrades"), "shop", {"metadata": {"name": "web"}, "spec": SPEC})
    yield Plugin(server, kubeconfig)
    await server.stop()


@pytest.fixture
async def operated(plugin: Plugin, tmp_path: Path) -> AsyncIterator[Plugin]:
    """The same, with an operator that has seen the spec."""
    environment = {
        **os.environ,
        "KUBECONFIG": str(plugin.kubeconfig),
        "HOTUPGRADE_OPERATOR_BIND_ADDRESS": "127.0.0.1",
        "HOTUPGRADE_OPERATOR_FOLLOW_IMAGES": "true",
        "HOTUPGRADE_OPERATOR_METRICS_PORT": str(free_port()),
    }
    with (tmp_path / "operator.log").open("wb") as log:
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "hotupgrade_operator.main"),
            env=environment,
            stdout=log,
            stderr=log,
        )
        try:
            await until(lambda: plugin.status.get("observedGeneration") == 1)
            yield plugin
        finally:
            process.terminate()
            await process.wait()
