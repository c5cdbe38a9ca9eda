"""An API server that is slow to answer the reconciles costs neither the Lease nor a launcher."""

import asyncio
from pathlib import Path

from hotupgrade_demo.kinds import kind_of
from hotupgrade_operator.controller.queue import MAX_CONCURRENT
from tests.functional.operator.operator_parts import Trouble, until
from tests.functional.operator.operator_process import operator
from tests.functional.operator.webhook_client import owner_in, pod, put_hot_upgrade

REF = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
MANY = 150  # more than a client has connections


async def test_webhook_and_lease_do_not_wait_for_reconciles(tmp_path: Path) -> None:
    trouble = Trouble(silent={"deployments"})
    async with operator(tmp_path, trouble) as (found, _):
        uid = await put_hot_upgrade(found.server)
        for number in range(MANY):
            body = {"metadata": {"name": "web"}, "spec": {"workloadRef": REF}}
            await found.server.put(kind_of("hotupgrades"), f"shop-{number}", body)
        await until(lambda: trouble.asked["deployments"] >= MAX_CONCURRENT)
        assert owner_in(await found.webhook().review(pod())) == uid
        renewed = found.renewed
        await until(lambda: found.renewed != renewed)


async def test_webhook_asks_again_when_an_api_server_that_is_busy_says_so(tmp_path: Path) -> None:
    trouble = Trouble(throttled={"hotupgrades": 1})
    async with operator(tmp_path, trouble) as (found, _):
        uid = await put_hot_upgrade(found.server)
        await until(lambda: found.ready)
        before = trouble.asked["hotupgrades"]
        review = asyncio.create_task(found.webhook().review(pod()))
        await until(lambda: trouble.asked["hotupgrades"] > before)
        trouble.throttled.clear()
        assert owner_in(await review) == uid


async def test_operator_that_starts_before_the_api_server_waits_for_it(tmp_path: Path) -> None:
    trouble = Trouble(throttled={"secrets": 0})
    async with operator(tmp_path, trouble) as (found, process):
        await until(lambda: trouble.asked["secrets"] > 1 or process.returncode is not None)
        assert process.returncode is None
        trouble.throttled.clear()
        await until(lambda: found.leads and found.ready)


async def test_operator_that_waits_for_the_api_server_ends_when_it_is_told_to(
    tmp_path: Path,
) -> None:
    trouble = Trouble(throttled={"secrets": 0})
    async with operator(tmp_path, trouble) as (_, process):
        await until(lambda: trouble.asked["secrets"] > 1 or process.returncode is not None)
        process.terminate()
        async with asyncio.timeout(30):
            assert await process.wait() == 1
