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


def is_refused(record=None, by=CONTROLLER, **of_hot_upgrade):
    metadata = {"labels": {LABEL_NAME: "db"}}
    if record is not None:
        metadata["annotations"] = {ANNOTATION_INJECTED: msgspec.json.encode(record).decode()}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata}
    request = Request(by, "default", pod, None, params=GUARDED | of_hot_upgrade)
    return bool(policy("-data").refusals(request))


@pytest.mark.parametrize(
    ("record", "refused"),
    [
        (None, True),
        (InjectionRecord(container="db", without_spec=True), True),
        (InjectionRecord(refused="a policy", suspended=True), True),
        (InjectionRecord(refused="a LimitRange is too low"), True),
        (InjectionRecord(refused='"notMember":true'), True),
        (InjectionRecord(refused="a Job created this pod", not_member=True), False),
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


def test_version_that_the_workload_does_not_record_needs_the_operator_too():
    status = msgspec.to_builtins(HotUpgradeStatus(unrecorded_revision="r2"))
    boots_image = {**GUARDED["spec"], "newPods": {"onFetchFailure": "BootImage"}}
    assert is_refused(status=status)
    assert not is_refused(status=status, spec=boots_image)
    assert is_refused(spec=boots_image), "the image's program could damage the data"
