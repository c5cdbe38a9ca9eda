"""Whether a workload replaces its pods, by what the API says of it."""

import json
from typing import Any

import pytest

from hotupgrade_operator.objects.workload_reader import read_workload

COUNTS = {"observedGeneration": 2, "replicas": 4}
NODES = {"observedGeneration": 2, "currentNumberScheduled": 4}
PARTITION = {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 3}}}
ON_DELETE = {"updateStrategy": {"type": "OnDelete"}}


def raw(spec: dict[str, Any], status: dict[str, Any]) -> bytes:
    template = {"spec": {"containers": [{"name": "web"}]}}
    whole = {"metadata": {"generation": 2}, "spec": {"template": template, **spec}}
    return json.dumps({**whole, "status": status}).encode()


@pytest.mark.parametrize(
    ("kind", "spec", "status", "rolling"),
    [
        ("Deployment", {}, {**COUNTS, "updatedReplicas": 4}, False),
        ("Deployment", {}, {**COUNTS, "updatedReplicas": 3}, True),
        ("Deployment", {}, COUNTS, True),  # a count of 0 is left out
        ("Deployment", {}, {**COUNTS, "observedGeneration": 1, "updatedReplicas": 4}, True),
        ("StatefulSet", {}, {**COUNTS, "updatedReplicas": 1}, True),
        ("StatefulSet", PARTITION, {**COUNTS, "updatedReplicas": 1}, False),
        ("StatefulSet", PARTITION, COUNTS, True),
        ("StatefulSet", ON_DELETE, COUNTS, False),
        ("DaemonSet", {}, {**NODES, "updatedNumberScheduled": 4}, False),
        ("DaemonSet", {}, NODES, True),
        ("DaemonSet", ON_DELETE, NODES, False),
        ("ReplicaSet", {}, COUNTS, False),
    ],
)
def test_rolling(kind: str, spec: dict[str, Any], status: dict[str, Any], rolling: bool) -> None:
    assert read_workload(raw(spec, status), kind).rolling is rolling


@pytest.mark.parametrize(
    ("kind", "spec", "why"),
    [
        ("Deployment", {}, ""),
        ("Deployment", {"paused": True}, "rollout resume"),
        ("StatefulSet", PARTITION, "below partition 3"),
        ("StatefulSet", ON_DELETE, "OnDelete"),
        ("DaemonSet", ON_DELETE, "OnDelete"),
        ("ReplicaSet", {}, "does not replace its pods"),
    ],
)
def test_template_that_replaces_no_pods_is_told_with_the_reason(
    kind: str, spec: dict[str, Any], why: str
) -> None:
    found = read_workload(raw(spec, COUNTS), kind).unrollable
    assert why in found
    assert bool(found) is bool(why)


def test_command_is_known_as_its_process_gets_it() -> None:
    container = {"name": "web", "command": ["$(A)/web"], "env": [{"name": "A", "value": "/app"}]}
    template = {"spec": {"containers": [container]}}
    (app,) = read_workload(raw({"template": template}, {}), "Deployment").containers
    assert app.environment.words(app.command) == ["/app/web"]


@pytest.mark.parametrize(("status", "why"), [("True", "pods are forbidden"), ("False", "")])
def test_pods_that_the_api_server_refuses_are_told_with_the_reason(status: str, why: str) -> None:
    condition = {"type": "ReplicaFailure", "status": status, "message": "pods are forbidden"}
    found = read_workload(raw({}, {**COUNTS, "conditions": [condition]}), "Deployment")
    assert found.creation_failure == why


@pytest.mark.parametrize(
    ("status", "replicas"),
    [
        ({"observedGeneration": 2, "desiredNumberScheduled": 3}, 3),
        ({"observedGeneration": 2, "desiredNumberScheduled": 0}, 0),
        ({"observedGeneration": 1, "desiredNumberScheduled": 0}, None),
        ({"desiredNumberScheduled": 0}, None),
    ],
)
def test_daemon_set_has_a_replica_for_each_node(
    status: dict[str, Any], replicas: int | None
) -> None:
    assert read_workload(raw({}, status), "DaemonSet").replicas == replicas


@pytest.mark.parametrize(("observed", "revision"), [(2, "web-b"), (1, "")])
def test_update_revision_of_an_earlier_template_is_not_read(observed, revision):
    status = {"observedGeneration": observed, "updateRevision": "web-b"}
    assert read_workload(raw({}, status), "StatefulSet").update_revision == revision
