"""Kills the agent in each state of an upgrade, which it reads from the agent's journal."""

import time

import msgspec
import pytest

from hotupgrade_agent.store import JOURNAL
from hotupgrade_agent.upgrade.journal import Journal
from hotupgrade_api.pod_layout import AGENT_PORT, STORE_VOLUME
from hotupgrade_api.pod_state import PodState
from tests.e2e.agent import generations
from tests.e2e.artifacts import Artifacts
from tests.e2e.cluster import WAIT_SECONDS, Cluster
from tests.e2e.load import Load
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import Namespace
from tests.e2e.node import processes_of
from tests.e2e.pod import Pod
from tests.e2e.workload import Workload, response
from tests.functional.launcher_process import listens

PROGRAM = "/usr/local/bin/hotupgrade-agent"
STEPS = (
    PodState.FETCHING,
    PodState.STAGED,
    PodState.STARTING,
    PodState.PROBING,
    PodState.FLIPPING,
    PodState.WATCHING,
    PodState.COMMITTING,
)
MAX_UPGRADES = 40  # some states last a millisecond, so the kill needs several attempts
LASTING = (PodState.PROBING, PodState.WATCHING)


def journal(namespace: Namespace, pod: Pod) -> Journal | None:
    """Reads the journal from the node's disk, because requests to the agent miss short states."""
    file = namespace.cluster.layout.pod_volumes(pod.uid) / STORE_VOLUME / JOURNAL
    try:
        return msgspec.json.decode(file.read_bytes(), type=Journal)
    except FileNotFoundError:
        return None


def kill_at(step: PodState, namespace: Namespace, pod: Pod, artifact_version: str) -> PodState:
    """Kills the agent in this state or a later one. Returns the state in the journal."""
    (agent,) = processes_of(pod.uid, PROGRAM)[-1:]
    deadline = time.monotonic() + WAIT_SECONDS
    while time.monotonic() < deadline:
        if step in LASTING:
            time.sleep(0.02)
        found = journal(namespace, pod)
        if found is None or found.command.version != artifact_version:
            continue
        if reached(found.progress.state, step):
            agent.kill()
            after = journal(namespace, pod)
            assert after is not None
            return after.progress.state
    raise AssertionError(
        f"cannot kill the agent: state {step} was not reached\n{namespace.diagnostics()}"
    )


def reached(state: PodState, step: PodState) -> bool:
    """Whether the state is this one or a later one. False after a failure."""
    order = [*STEPS, PodState.COMMITTED]
    return state in order and order.index(state) >= order.index(step)


@pytest.mark.parametrize(
    "states", [LASTING, pytest.param(STEPS, marks=pytest.mark.long)], ids=["lasting", "all"]
)
def test_upgrade_succeeds_if_the_agent_is_killed_in_any_state(
    states: tuple[PodState, ...], namespace: Namespace, artifacts: Artifacts, cluster: Cluster
) -> None:
    workload = Workload(
        namespace, "web", GO, Options(replicas=1, handoff={"rollbackWindowSeconds": 1})
    )
    (pod,) = workload.pods()
    load = Load(namespace, "web", rate=200)
    missing, upgrades = list(states), 0
    while missing and upgrades < MAX_UPGRADES:
        upgrades += 1
        # Each upgrade has a different version, which identifies it in the journal.
        version = f"{('v4', 'v2')[upgrades % 2]}-{upgrades}"
        namespace.apply(workload.hot_upgrade(artifacts.spec(version[:2], version)))
        state = kill_at(missing[0], namespace, pod, version)
        if state in missing:
            missing.remove(state)
        workload.until_ready("Upgraded")
        assert response(pod) == version[:2]
        # A late kill comes after the agent has reported its success.
        namespace.until("the agent listens again", lambda: listens(pod.address, AGENT_PORT))
        assert max(g.number for g in generations(pod, cluster)) == 1 + upgrades
    report = load.stop()
    assert missing == []
    assert report.failed == 0, report
    assert workload.pods()[0].identity == pod.identity
