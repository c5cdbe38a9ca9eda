"""Kills the leading operator at random moments of upgrades."""

import random
import time

import pytest

from hotupgrade_api.resource_status import Phase
from tests.e2e.agent import generations
from tests.e2e.artifacts import Artifacts
from tests.e2e.cluster import Cluster
from tests.e2e.leader import kill_leader
from tests.e2e.load import Load
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import Namespace
from tests.e2e.workload import Workload, response

UPGRADE_SECONDS = 8.0  # about the time of one upgrade


@pytest.mark.parametrize("kills", [2, pytest.param(10, marks=pytest.mark.long)])
def test_upgrade_succeeds_exactly_once_in_every_pod_if_the_leader_is_killed(
    kills: int, namespace: Namespace, artifacts: Artifacts, cluster: Cluster
) -> None:
    workload = Workload(
        namespace, "web", GO, Options(replicas=2, handoff={"rollbackWindowSeconds": 1})
    )
    before = workload.pods()
    load = Load(namespace, "web")
    moments = random.Random(4)
    phases = []
    for kill in range(1, kills + 1):
        version = ("v4", "v2")[kill % 2]
        namespace.apply(workload.hot_upgrade(artifacts.spec(version, version)))
        namespace.until("it begins", lambda: namespace.conditions("web"))
        if kill > 1:
            time.sleep(moments.uniform(0, UPGRADE_SECONDS))
        phases.append(namespace.status("web").phase)
        namespace.until("a leader to kill", lambda: kill_leader(cluster))
        workload.until_ready("Upgraded")
        after = workload.pods()
        assert [response(pod) for pod in after] == [version] * 2
        # The first process generation runs the image's program; each upgrade adds one.
        newest = [max(g.number for g in generations(pod, cluster)) for pod in after]
        assert newest == [1 + kill] * 2
    report = load.stop()
    print(f"killed while it was {', '.join(phases)}")
    assert Phase.UPGRADING in phases
    assert report.failed == 0, report
    assert [pod.identity for pod in workload.pods()] == [pod.identity for pod in before]
