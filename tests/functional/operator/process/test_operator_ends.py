"""A replica that loses the Lease stops reconciling at once, and answers the webhook a while on."""

import asyncio
from datetime import UTC, datetime
from pathlib import Path

import pytest

from hotupgrade_demo.kinds import kind_of
from tests.functional.operator.operator_parts import Trouble, until
from tests.functional.operator.operator_process import Operator, operator
from tests.functional.operator.webhook_client import owner_in, pod, put_hot_upgrade

SERVICE = "hotupgrade-operator"


async def test_replica_that_loses_the_lease_answers_the_webhook_until_nobody_is_sent_to_it(
    tmp_path: Path,
) -> None:
    async with operator(tmp_path) as (found, process):
        uid = await put_hot_upgrade(found.server)
        await until(lambda: found.leads and found.ready)
        now = datetime.now(UTC).isoformat(timespec="microseconds").replace("+00:00", "Z")
        spec = {"holderIdentity": "another", "leaseDurationSeconds": 15, "renewTime": now}
        taken = {**found.lease, "spec": {**spec, "acquireTime": now}}
        await found.server.put(kind_of("leases"), "system", taken)
        await until(lambda: not found.ready)
        assert process.returncode is None
        await until(lambda: not found.leads)
        assert owner_in(await found.webhook().review(pod())) == uid
        process.terminate()
        async with asyncio.timeout(30):
            assert await process.wait() == 1


async def test_replica_that_is_told_to_end_ends_well_and_gives_the_lease_back(
    tmp_path: Path,
) -> None:
    async with operator(tmp_path) as (found, process):
        await until(lambda: found.leads)
        process.terminate()
        async with asyncio.timeout(30):
            assert await process.wait() == 0
        held = found.lease["spec"]
        assert isinstance(held, dict)
        assert not held.get("holderIdentity")


KOPF_RUN = ("kopf", "run", "-m", "hotupgrade_operator.handlers")


async def test_kopf_run_is_the_whole_operator(tmp_path):
    async with operator(tmp_path, module=(*KOPF_RUN, "-A")) as (found, process):
        uid = await put_hot_upgrade(found.server)
        await until(lambda: (found.leads and has_status(found)) or process.returncode is not None)
        assert owner_in(await found.webhook().review(pod())) == uid
        process.terminate()
        async with asyncio.timeout(60):
            assert await process.wait() == 0
        assert not found.lease["spec"].get("holderIdentity")


async def test_kopf_run_refuses_a_single_namespace(tmp_path):
    path = tmp_path / "operator.log"
    with path.open("wb") as log:
        async with operator(tmp_path, log=log, module=(*KOPF_RUN, "-n", "a")) as (_, process):
            await until(lambda: process.returncode is not None)
    assert process.returncode != 0
    assert "cannot serve single namespaces: use --all-namespaces" in path.read_text()


async def test_replica_whose_webhook_was_taken_out_of_the_cluster_reconciles(
    tmp_path: Path,
) -> None:
    """That is what people do first when pods do not start."""
    async with operator(tmp_path, WEBHOOK_CONFIGURATION="hotupgrade") as (found, process):
        await until(lambda: found.leads or process.returncode is not None)
        assert found.leads


def peak_mebibytes(process: asyncio.subprocess.Process) -> int:
    status = Path(f"/proc/{process.pid}/status").read_text()
    return next(int(line.split()[1]) for line in status.splitlines() if "VmHWM" in line) >> 10


@pytest.mark.parametrize("said", [b"", b"\x16\x03\x01"], ids=["nothing", "half a greeting"])
@pytest.mark.long_cases("nothing")
async def test_strangers_who_open_connections_cost_the_operator_little(
    said: bytes, tmp_path: Path
) -> None:
    """Each costs some 300 kB once TLS begins, and garbage as much."""
    async with operator(tmp_path) as (found, process):
        uid = await put_hot_upgrade(found.server)
        await until(lambda: found.leads and found.ready)
        before, idle = peak_mebibytes(process), []
        try:
            for _ in range(800):
                _, writer = await asyncio.open_connection("127.0.0.1", found.ports["WEBHOOK_PORT"])
                writer.write(said)
                idle.append(writer)
            assert owner_in(await found.webhook().review(pod())) == uid
            assert peak_mebibytes(process) < before + 160
        finally:
            for writer in idle:
                writer.close()


async def test_leader_goes_on_after_the_api_server_has_failed_some_times(tmp_path: Path) -> None:
    """The first answers are about the list of HotUpgrades."""
    trouble = Trouble(failing={"hotupgrades": [401, 503, 503]})
    async with operator(tmp_path, trouble) as (found, process):
        await put_hot_upgrade(found.server)
        await until(lambda: found.leads or process.returncode is not None)
        trouble.failing["leases"] = [401, 503]
        await until(lambda: not any(trouble.failing.values()) or not found.leads)
        before = found.renewed
        await until(lambda: (found.renewed != before and has_status(found)) or not found.leads)
        assert (found.leads, found.ready, process.returncode) == (True, True, None)


def has_status(found: Operator) -> bool:
    made = found.server.get("hotupgrades", "default", "web") or {}
    return bool(made.get("status", {}).get("conditions"))


async def test_line_feed_in_a_users_text_forges_no_line_of_the_log(tmp_path: Path) -> None:
    path = tmp_path / "operator.log"
    with path.open("wb") as log:
        async with operator(tmp_path, log=log) as (found, _):
            await put_hot_upgrade(found.server, container="other\nFORGED")
            await until(lambda: found.ready)
            await found.webhook().review(pod())
            await until(lambda: "FORGED" in path.read_text())
    assert "other\\nFORGED" in path.read_text()
    assert "\nFORGED" not in path.read_text()
