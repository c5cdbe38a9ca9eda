"""A real HorizontalPodAutoscaler does not scale while pods have two processes."""

import json
from collections.abc import Iterator

import pytest

from hotupgrade_operator.features.autoscalers.scaled_object import PAUSED
from tests.e2e.artifacts import Artifacts
from tests.e2e.cluster import Cluster, Object
from tests.e2e.external_metric import NAME, ExternalMetric, external_metric
from tests.e2e.leader import kill_leader
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import Namespace
from tests.e2e.steps import PAUSE, until_step
from tests.e2e.workload import Workload

HORIZONTAL, SCALED = "horizontalpodautoscaler", "scaledobject"
PODS, MAX_PODS = 2, 3
TARGET = 10  # the metric's value for each pod
IGNORE = json.dumps({"spec": {"autoscaling": {"mode": "Ignore"}}})
BEHAVIORS: dict[str, Object] = {
    "default": {},
    "own": {"behavior": {"scaleDown": {"selectPolicy": "Min", "stabilizationWindowSeconds": 600}}},
}
# KEDA itself does not run: only the operator's annotations are tested.
SCALED_OBJECTS: Object = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "scaledobjects.keda.sh"},
    "spec": {
        "group": "keda.sh",
        "scope": "Namespaced",
        "names": {"plural": "scaledobjects", "singular": "scaledobject", "kind": "ScaledObject"},
        "versions": [
            {
                "name": "v1alpha1",
                "served": True,
                "storage": True,
                "schema": {
                    "openAPIV3Schema": {
                        "type": "object",
                        "x-kubernetes-preserve-unknown-fields": True,
                    }
                },
            }
        ],
    },
}


@pytest.fixture(scope="module")
def served(cluster: Cluster) -> Iterator[ExternalMetric]:
    with external_metric(cluster) as metric:
        yield metric


@pytest.fixture(autouse=True)
def metric(served: ExternalMetric) -> ExternalMetric:
    """Each test begins with the load for PODS."""
    served.value = PODS * TARGET
    return served


def autoscaler(name: str, **more: object) -> Object:
    value = {"type": "AverageValue", "averageValue": str(TARGET)}
    external = {"metric": {"name": NAME}, "target": value}
    return {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": name},
        "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
            "minReplicas": PODS,
            "maxReplicas": MAX_PODS,
            "metrics": [{"type": "External", "external": external}],
            **more,
        },
    }


def half_upgraded(namespace: Namespace, artifacts: Artifacts) -> Workload:
    """One of two pods has two processes, and waits for `promote`."""
    options = Options(replicas=PODS, steps=({"setPods": 1}, PAUSE))
    workload = Workload(namespace, "web", GO, options)
    made = workload.hot_upgrade(artifacts.spec("v2", "v2"))
    namespace.apply({**made, "spec": {**made["spec"], "autoscaling": {"mode": "Hold"}}})
    until_step(namespace, 1, 100 // PODS)
    return workload


def state(namespace: Namespace, kind: str, name: str = "web") -> Object:
    """What a user has set."""
    found = namespace.get(kind, name)
    metadata = {key: found["metadata"].get(key) or {} for key in ("labels", "annotations")}
    return {**metadata, "spec": found["spec"]}


def applied(namespace: Namespace, *scalers: Object) -> list[Object]:
    """Their state before an upgrade."""
    namespace.apply(*scalers)
    return [state(namespace, each["kind"].lower(), each["metadata"]["name"]) for each in scalers]


def is_held(found: Object) -> bool:
    policies = [rules["selectPolicy"] for rules in found["spec"].get("behavior", {}).values()]
    return policies == ["Disabled", "Disabled"]


def average(namespace: Namespace) -> str:
    """The metric's value for each pod, as the autoscaler last saw it."""
    found = namespace.cluster.get(HORIZONTAL, namespace.name, "web") or {}
    metrics = found.get("status", {}).get("currentMetrics") or [{}]
    return str(metrics[0].get("external", {}).get("current", {}).get("averageValue", ""))


def replicas(namespace: Namespace) -> int:
    found = namespace.cluster.get("deployment", namespace.name, "web") or {}
    return int(found["spec"]["replicas"])


@pytest.mark.parametrize("behavior", ["default", pytest.param("own", marks=pytest.mark.long)])
def test_load_during_an_upgrade_scales_only_after_it(
    behavior: str, namespace: Namespace, artifacts: Artifacts, metric: ExternalMetric
) -> None:
    scaler = autoscaler("web", **BEHAVIORS[behavior])
    (before,) = applied(namespace, scaler)
    workload = half_upgraded(namespace, artifacts)
    assert is_held(state(namespace, HORIZONTAL))
    metric.value = PODS * TARGET * 3
    namespace.until("it sees the load", lambda: average(namespace) == str(TARGET * 3))
    assert replicas(namespace) == PODS
    namespace.request("web", "promote")
    workload.until_ready("Upgraded")
    namespace.until("it scales again", lambda: replicas(namespace) == MAX_PODS)
    if behavior == "default":  # it keeps a `behavior` for five more minutes
        namespace.kubectl("patch", "hotupgrade", "web", "--type=merge", "--patch", IGNORE)
    namespace.until("it is restored", lambda: state(namespace, HORIZONTAL) == before)


@pytest.mark.long
def test_killed_operator_restores_it_and_keeps_changes_of_a_user(
    namespace: Namespace, artifacts: Artifacts, cluster: Cluster
) -> None:
    own = autoscaler("web", **BEHAVIORS["own"])
    (before, changed) = applied(namespace, own, autoscaler("changed"))
    workload = half_upgraded(namespace, artifacts)
    assert is_held(state(namespace, HORIZONTAL))
    namespace.until("the leader is killed", lambda: kill_leader(cluster))
    change = {"spec": {"behavior": {"scaleUp": {"selectPolicy": "Min"}}}}
    patch = ("--type=merge", "--patch", json.dumps(change))
    namespace.kubectl("patch", HORIZONTAL, "changed", *patch)
    namespace.request("web", "promote")
    workload.until_ready("Upgraded")
    namespace.until("it is restored", lambda: state(namespace, HORIZONTAL) == before)

    def released() -> Object | None:
        found = state(namespace, HORIZONTAL, "changed")
        return found if found["annotations"] == changed["annotations"] else None

    after = namespace.until("the other one is released", released)
    policies = {name: rules["selectPolicy"] for name, rules in after["spec"]["behavior"].items()}
    assert policies == {"scaleUp": "Min", "scaleDown": "Max"}


@pytest.mark.long
def test_deleting_the_hotupgrade_restores_it(
    namespace: Namespace, artifacts: Artifacts, cluster: Cluster
) -> None:
    cluster.apply(SCALED_OBJECTS)
    cluster.await_crds()
    scaled = {
        "apiVersion": "keda.sh/v1alpha1",
        "kind": "ScaledObject",
        "metadata": {"name": "web"},
        "spec": {"scaleTargetRef": {"name": "web"}},
    }
    before = applied(namespace, autoscaler("web"), scaled)
    half_upgraded(namespace, artifacts)
    assert is_held(state(namespace, HORIZONTAL))
    assert state(namespace, SCALED)["annotations"][PAUSED] == "true"
    namespace.kubectl("delete", "hotupgrade", "web", "--wait=true")
    namespace.until(
        "both are restored",
        lambda: [state(namespace, HORIZONTAL), state(namespace, SCALED)] == before,
    )
