"""The metrics of one HotUpgrade."""

from prometheus_client import CollectorRegistry, generate_latest

from hotupgrade_api.agent_messages import AgentStatus
from hotupgrade_api.analysis_status import MetricPhase, MetricStatus
from hotupgrade_api.resource_status import Condition, HotUpgradeStatus, Phase, Weights
from hotupgrade_api.spec import HotUpgradeSpec, WorkloadRef
from hotupgrade_operator.features.reporting.metrics import hot_upgrade_metrics
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.rollout_state import REPORTED, RolloutState, RolloutStates
from hotupgrade_operator.release.rollout.decision import Goal
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.wanted.find import find_wanted
from hotupgrade_operator.runtime.hot_upgrade_collector import (
    ConditionState,
    HotUpgradeCollector,
    HotUpgradeMetrics,
)
from tests.worlds import world
from tests.worlds.examples import NOW

TARGET = Target("abc", "v2")


def pod(name: str, revision: str = "", **more: object) -> PodObservation:
    """revision: as its agent says; empty: it does not answer."""
    agent = AgentStatus(pod_uid=name, sequence=1, agent_version="1", revision=revision)
    return PodObservation(name=name, uid=name, agent=agent if revision else None, **more)


def seen(*pods: PodObservation) -> Wanted:
    spec = HotUpgradeSpec(
        workload_ref=WorkloadRef(api_version="apps/v1", kind="Deployment", name="web")
    )
    return find_wanted(Observation("shop", "web", "uid", 1, spec, HotUpgradeStatus(), pods), NOW)


def plan(*rollout_states: tuple[PodObservation, RolloutState]) -> Plan:
    return Plan(
        Goal.UPGRADE, TARGET, HotUpgradeStatus(), rollout_states=RolloutStates(rollout_states)
    )


def test_pods_are_counted_by_standing_and_zeros_are_exposed() -> None:
    pods = [
        (world.pod("a"), RolloutState.DONE),
        (world.pod("b"), RolloutState.DONE),
        (world.pod("c"), RolloutState.FAILED),
        (pod("d"), RolloutState.DONE),  # its agent no longer responds
    ]
    state = hot_upgrade_metrics(seen(), plan(*pods), HotUpgradeStatus())
    assert {name: count for name, count in state.pods.items() if count} == {
        "Done": 2,
        "Failed": 1,
        "AgentUnreachable": 1,
    }
    assert set(state.pods) == {rollout_state.value for rollout_state in REPORTED}


def test_revisions_come_from_the_agents_or_the_pod_labels() -> None:
    cases = [
        ((pod("a", "r1"), pod("b", "r1")), 1),
        ((pod("a", "r1"), pod("b", "r2")), 2),
        ((pod("a", "r1"), pod("b", revision_label="r1")), 1),
        ((pod("a", "r1"), pod("b")), 2),  # nothing was published: it runs its image's own
        ((pod("a", "image"), pod("b")), 1),
        ((pod("a", "r1"), pod("b", "r2", terminating=True)), 1),
        ((pod("a", "r1"), pod("b", "r2", runs=False)), 1),
        ((), 0),
    ]
    for pods, expected in cases:
        assert hot_upgrade_metrics(seen(*pods), plan(), HotUpgradeStatus()).revisions == expected, (
            pods
        )


def test_metrics_have_the_values_of_the_status() -> None:
    status = HotUpgradeStatus(
        phase=Phase.UPGRADING,
        current_step_index=2,
        weights=Weights(stable=75, update=25),
        conditions=[Condition(type="Ready", status="False", reason="Upgrading")],
        analysis=[
            MetricStatus(name="a", phase=MetricPhase.INCONCLUSIVE),
            MetricStatus(name="b", phase=MetricPhase.INCONCLUSIVE),
        ],
        upgrade_started_at="1970-01-01T00:01:00Z",
    )
    state = hot_upgrade_metrics(seen(), plan(), status)
    assert (state.phase, state.step) == ("Upgrading", 2)
    assert state.conditions == (ConditionState("Ready", "False", "Upgrading"),)
    assert state.weights == {"stable": 0.75, "update": 0.25}
    assert state.analysis["Inconclusive"] == 2
    assert set(state.analysis) == {phase.value for phase in MetricPhase}
    assert (state.started_at, state.progressed_at) == (60, 0)


def exposed(collector: HotUpgradeCollector) -> str:
    registry = CollectorRegistry()
    registry.register(collector)
    return generate_latest(registry).decode()


def test_series_of_a_former_reason_ends() -> None:
    collector = HotUpgradeCollector()
    for reason in ("Upgrading", "Upgraded"):
        collector.put(
            "shop", "web", HotUpgradeMetrics("Stable", (ConditionState("Ready", "True", reason),))
        )
    labels = 'condition="Ready",name="web",namespace="shop",reason="Upgraded",status="True"'
    assert f"hotupgrade_condition{{{labels}}} 1.0" in exposed(collector)
    assert "Upgrading" not in exposed(collector)


def test_deleted_hot_upgrade_leaves_no_series() -> None:
    collector = HotUpgradeCollector()
    collector.put("shop", "web", HotUpgradeMetrics("Stable", pods={"Done": 1}))
    collector.put("shop", "api", HotUpgradeMetrics("Stable"))
    collector.forget("shop", "web")
    collector.forget("shop", "never-seen")
    assert 'name="web"' not in exposed(collector)
    assert 'name="api"' in exposed(collector)
