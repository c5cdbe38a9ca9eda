"""No pod starts the older program of its image on the data of a named version."""

import msgspec
import pytest

from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.resource import ANNOTATION_INJECTED, LABEL_NAME
from hotupgrade_api.resource_status import HotUpgradeStatus
from tests.admission import Request
from tests.contract.rendered_chart import OPERATOR, policy

pytestmark = pytest.mark.needs("Helm")
CONTROLLER = "system:serviceaccount:kube-system:statefulset-controller"
REF = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db"}
GUARDED = {
    "metadata": {"name": "db"},
    "spec": {"artifact": {"version": "2"}, "workloadRef": REF},
    "status": msgspec.to_builtins(HotUpgradeStatus(data_revision="r2")),
}


def is_refused(record=None, by=CONTROLLER, owner="", restarts="Always", **of_hot_upgrade):
    metadata = {"labels": {LABEL_NAME: "db", "pod-template-hash": "5f"}}
    if owner:
        kind, name = owner.split()
        metadata["ownerReferences"] = [{"kind": kind, "name": name, "controller": True}]
    if record is not None:
        metadata["annotations"] = {ANNOTATION_INJECTED: msgspec.json.encode(record).decode()}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata}
    pod["spec"] = {"restartPolicy": restarts}
    request = Request(by, "default", pod, None, params=GUARDED | of_hot_upgrade)
    return bool(policy("-data").refusals(request))


@pytest.mark.parametrize(
    ("record", "refused"),
    [
        (None, True),
        (InjectionRecord(container="db", without_spec=True), True),
        (InjectionRecord(refused="a policy", suspended=True), True),
        (InjectionRecord(container="db", revision="r2"), False),
    ],
)
def test_pod_waits_until_the_webhook_can_give_it_the_version(record, refused):
    assert is_refused(record) == refused


@pytest.mark.parametrize(
    "case",
    [
        {"status": {}},
        {"metadata": {"name": "another"}},
        {"spec": {}},
        {"spec": {**GUARDED["spec"], "handoff": {"goBack": "Always"}}},
        {"by": OPERATOR},
    ],
)
def test_other_pods_start_without_the_operator(case):
    assert not is_refused(**case)


@pytest.mark.parametrize(
    ("ref", "owner", "restarts", "refused"),
    [
        ({}, "StatefulSet db", "Always", True),
        ({}, "", "Always", True),
        ({"kind": "Deployment"}, "ReplicaSet db-5f", "Always", True),
        ({"apiVersion": "example.com/v1", "kind": "Set"}, "Part db-a", "Always", True),
        ({}, "Job migrate", "Never", False),
        ({}, "", "Never", False),
        ({}, "StatefulSet cache", "Always", False),
        ({"kind": "Deployment"}, "ReplicaSet db-admin-5f", "Always", False),
    ],
)
def test_only_the_workloads_own_pod_needs_its_injection(ref, owner, restarts, refused):
    record = InjectionRecord(refused="cannot inject: a LimitRange is too low")
    spec = GUARDED["spec"] | {"workloadRef": REF | ref}
    assert is_refused(record, owner=owner, restarts=restarts, spec=spec) == refused
