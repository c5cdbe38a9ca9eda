"""Observations of pods are kept from one reconcile to the next, but never outdated."""

from typing import Any, cast

import msgspec
import pytest

from hotupgrade_api.agent_messages import AgentStatus
from hotupgrade_api.handoff import Handoff
from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.launcher_messages import LauncherStatus, Mode
from hotupgrade_api.resource import ANNOTATION_INJECTED, HotUpgradeSpec
from hotupgrade_operator.clients.agents import Agents
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.pod_cache import PodCache
from hotupgrade_operator.controller.agent_poller import AgentPoller
from hotupgrade_operator.controller.pod_observer import PodObserver
from hotupgrade_operator.kube.pod import Pod
from tests.functional.operator_parts import embedded_api

REF = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
ARTIFACT = {"source": {"http": {"url": "https://example.com/web"}}, "sha256": "a" * 64}
RECORD = InjectionRecord(container="web", handoff=Handoff(), revision="r1")
POD = {
    "metadata": {
        "name": "web-1",
        "uid": "p",
        "annotations": {ANNOTATION_INJECTED: msgspec.json.encode(RECORD).decode()},
    },
    "spec": {"containers": [{"name": "web"}], "initContainers": [{"name": "hotupgrade-agent"}]},
    "status": {"phase": "Running", "podIP": "127.0.0.1"},
}


class OneAgent:
    async def status(self, address: str, pod_uid: str) -> AgentStatus:
        launcher = LauncherStatus(sequence=1, mode=Mode.PLAIN)
        return AgentStatus(
            pod_uid=pod_uid, sequence=1, agent_version="1", hot_capable=True, launcher=launcher
        )


@pytest.mark.parametrize(
    ("change", "matters"),
    [
        ({"container": "other"}, True),
        ({"handoff": {"stopSignal": "SIGUSR1"}}, True),
        ({"handoff": {"mode": "Transparent"}}, True),
        ({"newPods": {"onFetchFailure": "BootImage"}}, True),
        ({"artifact": {**ARTIFACT, "secretRef": {"name": "login"}}}, True),
        ({"artifact": ARTIFACT}, False),
    ],
    ids=str,
)
async def test_pod_is_observed_after_an_edit_as_by_a_new_operator(
    change: dict[str, Any], matters: bool
) -> None:
    before, after = (
        msgspec.convert({"workloadRef": REF, **fields}, HotUpgradeSpec) for fields in ({}, change)
    )
    async with embedded_api() as (_, api):
        poller = AgentPoller(cast(Agents, OneAgent()), PodCache(api))
        old, new = (PodObserver(Cluster(api), poller) for _ in range(2))
        for observer in (old, new):
            observer.update([msgspec.convert(POD, Pod)])
        first, second = await old.with_agents(before), await old.with_agents(after)
        assert second == await new.with_agents(after)
        assert (first != second) is matters
