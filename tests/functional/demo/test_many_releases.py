"""A pod gets a release each week of a year, and nothing in it or in its status keeps growing."""

import json
from contextlib import closing
from pathlib import Path

import msgspec
import pytest

from hotupgrade_demo.load import Load
from tests.functional.demo.lasting_pod import aged, lasting_pod
from tests.functional.launcher.launcher_pair import children

RELEASES = 50
BROKEN_EACH = 10  # after so many releases, one more is rolled back
SETTLED = 30  # by then, all lists of the past are full
GROWTH = 1.2  # numbers get longer, and a connection may be open


def descriptors(pid):
    return len(list(Path(f"/proc/{pid}/fd").iterdir()))


def resident_pages(pid):
    return int(Path(f"/proc/{pid}/statm").read_text().split()[1])


async def sizes(cluster):
    launcher, supervisor = (each.pid for each in cluster.pod.processes)
    (agent,) = children(supervisor)
    with closing(cluster.agents(cluster.identity)) as agents:
        answer = await agents.status(cluster.agent_address, cluster.pod.uid)
    return {
        "the launcher's descriptors": descriptors(launcher),
        "the agent's descriptors": descriptors(agent),
        "the agent's pages": resident_pages(agent),
        "the agent's status": len(msgspec.json.encode(answer)),
        "files in the store": len(list(cluster.pod.store.rglob("*"))),
        "the HotUpgrade's status": len(json.dumps(cluster.status)),
    }


async def reject(cluster, version):
    """Its program ends at once."""
    image = cluster.images.build(f"web:{version}")
    image.path("/app/server.py").write_text(f"raise SystemExit('{version}')")
    await cluster.set_image(image.ref)
    await cluster.wait(f"{version} is rejected", lambda: cluster.ready("False", "ProcessExited"))


@pytest.mark.long
async def test_fifty_releases_in_one_pod_fail_no_request_and_leave_nothing_behind(tmp_path):
    async with lasting_pod(tmp_path, aged()) as cluster:
        await cluster.operate()
        load, measured = Load([(cluster.pod.address, cluster.pod.app_port)], pause_seconds=0.1), {}
        load.start()
        try:
            for number in range(1, RELEASES + 1):
                if number % BROKEN_EACH == BROKEN_EACH // 2:
                    await reject(cluster, f"broken{number}")
                await cluster.release(f"r{number}")
                if number in (SETTLED, RELEASES):
                    measured[number] = await sizes(cluster)
        finally:
            await load.stop()
    print(measured, load.requests)
    assert load.failed == 0, load.errors
    before, after = measured[SETTLED], measured[RELEASES]
    assert [name for name in after if after[name] > before[name] * GROWTH + 8] == [], measured
