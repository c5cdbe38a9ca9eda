"""The operator is SIGKILLed again and again during an upgrade: it ends right, once for each pod."""

import asyncio
import json
import random
from pathlib import Path

import pytest

from hotupgrade_demo import build
from hotupgrade_demo.load import request
from hotupgrade_demo.manifests import hot_upgrade
from hotupgrade_demo.scenario import Scenario
from tests.functional.demo.program_behind_url import quiet
from tests.functional.launcher_process import launcher_binary

SEED = 20260101


async def generations(scenario: Scenario) -> list[int]:
    counts = []
    for pod in scenario.pods:
        process = await asyncio.create_subprocess_exec(
            *(launcher_binary(), "status", "--json", "--socket", pod.socket),
            stdout=asyncio.subprocess.PIPE,
        )
        output, _ = await process.communicate()
        counts.append(len(json.loads(output)["generations"]))
    return counts


@pytest.mark.parametrize("kills", [4, pytest.param(10, marks=pytest.mark.long)])
async def test_killed_operator_upgrades_every_pod_exactly_once(kills: int, tmp_path: Path) -> None:
    chance = random.Random(SEED)
    scenario = Scenario(tmp_path, build.launcher())
    try:
        await scenario.start(quiet)
        scenario.load.start()
        await scenario.put(hot_upgrade(scenario.ports))
        await scenario.until("the HotUpgrade is ready", lambda: scenario.ready("True"))
        scenario.images.build("web:v2")
        await scenario.set_image("web:v2")
        for _ in range(kills):
            await asyncio.sleep(chance.uniform(0, 2.5))  # any moment of its start and its work
            await scenario.kill_operator()
            await scenario.start_operator()
        await scenario.until("every pod runs v2", scenario.is_upgraded)
        await scenario.load.stop()
        assert scenario.load.failed == 0, scenario.load.errors
        assert await generations(scenario) == [2, 2, 2]
        assert [await request(p.address, p.app_port) for p in scenario.pods] == ["v2"] * 3
        for _ in range(2):  # the reconcile after the end of the hold may still write
            before = {**scenario.api.writes, "leases": 0}  # a leader renews its Lease
            await asyncio.sleep(12)  # more than one pause of a settled reconcile
            if (after := {**scenario.api.writes, "leases": 0}) == before:
                break
        assert after == before
    finally:
        await scenario.stop()
