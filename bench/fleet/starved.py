"""Measures new pods and the Lease while the operator upgrades a fleet with a tenth of a core."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass

import aiohttp

from bench.fleet import workloads
from bench.fleet.fleet import Fleet, concurrently
from bench.fleet.rollout import WINDOW_SECONDS, Events, set_version
from hotupgrade_api.pod_layout import AGENT_CONTAINER
from hotupgrade_operator.replica.leader_election import LEASE_SECONDS
from tests.functional.launcher.cgroups import create_cgroup

QUOTA = "10000"  # microseconds of CPU every 100 ms
NEW_PODS = 500


@dataclass(frozen=True)
class Starved:
    """finished: whether the upgrade did. not_injected: new pods without a launcher. lost_leases:
    how often another replica could have taken the Lease."""

    finished: bool
    not_injected: int
    lost_leases: int


class _LeaseWatch:
    def __init__(self, fleet: Fleet) -> None:
        self._fleet = fleet
        self.lost = 0

    async def run(self) -> None:
        """Until cancelled."""
        expired = False
        while True:
            before, expired = expired, await self._fleet.api.lease_age() > LEASE_SECONDS
            self.lost += expired and not before
            await asyncio.sleep(0.5)


async def starved(fleet: Fleet, version: str) -> Starved:
    """Needs root. Raises OSError if it cannot limit the operator."""
    cgroup, pid = create_cgroup(QUOTA, "cpu.cfs_quota_us", "cpu.max"), str(fleet.operator.pid)
    lease, events = _LeaseWatch(fleet), Events(fleet)
    watch = asyncio.create_task(lease.run())
    try:
        (cgroup / "cgroup.procs").write_text(pid)
        await set_version(fleet, version, WINDOW_SECONDS)
        not_injected = await _create_pods(fleet)
        finished = await events.in_every_pod("committed")
    finally:
        watch.cancel()
        with suppress(ProcessLookupError):  # it ends if it loses the Lease
            (cgroup.parent / "cgroup.procs").write_text(pid)
        cgroup.rmdir()
    return Starved(finished, not_injected, lease.lost)


async def _create_pods(fleet: Fleet) -> int:
    """How many the webhook did not inject in time."""
    name = (await fleet.api.list("hotupgrades"))[0]["metadata"]["name"]
    not_injected = 0
    async with aiohttp.ClientSession() as session:

        async def create(_: int) -> None:
            nonlocal not_injected
            pod = await fleet.webhook.inject(session, workloads.pod(name))
            containers = [each["name"] for each in pod["spec"].get("initContainers", [])]
            not_injected += AGENT_CONTAINER not in containers

        await concurrently(create, range(NEW_PODS))
    return not_injected
