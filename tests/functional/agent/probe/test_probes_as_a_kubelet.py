"""Every answer that a kubelet takes for healthy the agent takes for healthy, and no other: both ask
the same server, the kubelet's part being played by the HTTP client that it is made with."""

import asyncio
import json

import pytest

from hotupgrade_agent.probe.probe import probe
from hotupgrade_api.health import Health, HttpGet
from hotupgrade_api.launcher_status import ProcessGeneration, ProcessState, SocketStatus
from tests.functional.launcher_process import ROOT, go_build

# The tests of the launcher's probers read the same file.
CASES = json.loads((ROOT / "tests/contract/golden/probes.json").read_text())["cases"]


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
async def test_agent_and_kubelet_agree(case: dict) -> None:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        target = (await reader.readuntil(b"\r\n\r\n")).split()[1].decode()
        response = case["responses"].get(target, "").replace("{port}", str(port))
        filler = case.get("filler", "") * case.get("times", 0)
        writer.write(response.replace("{filler}", filler).encode("latin-1"))
        if case.get("staysOpen"):
            await reader.read()
        writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    async with server:
        port = server.sockets[0].getsockname()[1]
        kubelet = await asyncio.create_subprocess_exec(
            go_build("tests/functional/kubelet_probe", "kubelet-probe"),
            f"http://127.0.0.1:{port}/",
            stdout=asyncio.subprocess.PIPE,
        )
        said, _ = await kubelet.communicate()
        listens = [SocketStatus(address=f"127.0.0.1:{port}")]
        process = ProcessGeneration(number=2, state=ProcessState.SERVING, sockets=listens)
        found = await probe(Health(http_get=HttpGet(port=port), timeout_seconds=10), process)
    assert (said == b"healthy\n") == case["healthy"], said
    assert found.healthy == case["healthy"], found.problem
