"""Failures raise the right alert at the right receiver, and the alert is resolved afterwards."""

from collections import Counter
from dataclasses import dataclass

import pytest

from tests.e2e.agent import agent_process
from tests.e2e.alertmanager import Alert, Alertmanager
from tests.e2e.artifacts import Artifacts
from tests.e2e.manifests import GO, Options, giving_up_soon
from tests.e2e.namespace import Namespace
from tests.e2e.prometheus import Prometheus
from tests.e2e.workload import Workload
from tests.third_party import monitoring_config

UNREACHABLE = "HotUpgradeAgentUnreachable"  # on a busy machine, also while an agent starts


def first(
    alertmanager: Alertmanager, receiver: str, namespace: Namespace, name: str, status: str
) -> Alert:
    def sent() -> Alert | None:
        found = alertmanager.sent(receiver, namespace.name)
        return next(
            (alert for alert in found if (alert.name, alert.status) == (name, status)), None
        )

    return namespace.until(f"{receiver} gets {name}, {status}", sent)


@dataclass(frozen=True)
class Case:
    artifact: str
    sha256: str  # empty: the artifact's own
    reason: str
    alert: str
    receiver: str
    severity: str


CASES = [
    Case("down", "", "ProbeFailed", "HotUpgradeRolledBack", "platform", "warning"),
    pytest.param(
        Case(
            "v2", "0" * 64, "DigestMismatch", "HotUpgradeArtifactUnverified", "security", "critical"
        ),
        marks=pytest.mark.long,
    ),
]


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.reason)
def test_failed_upgrade_alerts_the_right_receiver_until_the_next_upgrade_succeeds(
    case: Case,
    namespace: Namespace,
    artifacts: Artifacts,
    prometheus: Prometheus,
    alertmanager: Alertmanager,
) -> None:
    workload = Workload(namespace, "web", GO)
    namespace.until("no alert fires", lambda: not prometheus.firing(namespace.name))
    bad = artifacts.spec(case.artifact, "v3")
    if case.sha256:
        bad = artifacts.with_digest(case.artifact, "v3", case.sha256)
    namespace.apply(giving_up_soon(workload.hot_upgrade(bad)))
    workload.until_ready(case.reason)

    sent = first(alertmanager, case.receiver, namespace, case.alert, "firing")
    assert sent.labels["name"] == "web"
    assert sent.labels["severity"] == case.severity
    assert f"{namespace.name}/web" in sent.annotations["summary"]
    assert case.reason in sent.annotations["summary"]
    assert sent.annotations["runbook_url"] == f"docs/monitor.md#{case.alert.lower()}"

    workload.upgrade(artifacts.spec("v2", "v2"))
    first(alertmanager, case.receiver, namespace, case.alert, "resolved")
    everything = [
        found.name
        for to in ("platform", "security")
        for found in alertmanager.sent(to, namespace.name)
    ]
    assert set(everything) - {UNREACHABLE} == {case.alert}, "consequences must be inhibited"
    namespace.until("no alert fires", lambda: not prometheus.firing(namespace.name))


@pytest.mark.long
def test_good_upgrade_raises_no_alert(
    namespace: Namespace, artifacts: Artifacts, prometheus: Prometheus
) -> None:
    workload = Workload(namespace, "web", GO)
    workload.upgrade(artifacts.spec("v2", "v2"))
    done = f'hotupgrade_pods{{namespace="{namespace.name}", name="web", standing="Done"}} == 2'
    namespace.until("Prometheus sees it done", lambda: prometheus.query(done))
    # Prometheus evaluates the rules each second. On a busy machine a condition may last longer than
    # SOON, but not as long as the shipped rules allow.
    active = f'count_over_time(ALERTS{{namespace="{namespace.name}"}}[10m])'
    seconds = Counter[str]()
    for series in prometheus.query(active):
        seconds[series.labels["alertname"]] += int(series.value)
    shipped = monitoring_config.shipped_seconds()
    assert {name: value for name, value in seconds.items() if value > shipped[name]} == {}


@pytest.mark.long
def test_unresponsive_agent_raises_an_alert_until_it_responds(
    namespace: Namespace, prometheus: Prometheus, alertmanager: Alertmanager
) -> None:
    (pod,) = Workload(namespace, "web", GO, Options(replicas=1)).pods()
    agent = namespace.until("the agent runs", lambda: agent_process(pod))
    agent.freeze()
    try:
        first(alertmanager, "platform", namespace, UNREACHABLE, "firing")
    finally:
        agent.thaw()
    first(alertmanager, "platform", namespace, UNREACHABLE, "resolved")
    namespace.until("no alert fires", lambda: not prometheus.firing(namespace.name))
    assert namespace.pod(pod.name) == pod
