"""Without the operator, no pod starts its image's older program on the data of a named version."""

import pytest

from tests.e2e.manifests import GO, Options
from tests.e2e.release import stopped_operator
from tests.e2e.workload import Workload, response

pytestmark = pytest.mark.long


def test_successor_of_a_pod_waits_for_the_operator(namespace, artifacts, operator):
    keeps_data = {"overlap": "Never", "goBack": "Never", "rollbackWindowSeconds": 1}
    workload = Workload(namespace, "web", GO, Options(replicas=1, handoff=keeps_data))
    workload.upgrade(artifacts.spec("v2", "v2"))
    (first,) = workload.pods()

    def is_refused():
        events = namespace.kubectl("get", "events", "--field-selector=reason=FailedCreate")
        return "cannot give this pod its named version" in events

    with stopped_operator(operator, namespace):
        namespace.kubectl("delete", "pod", first.name)
        namespace.until("the policy refuses the successor", is_refused)
        assert not workload.pods()
    namespace.kubectl("scale", "deployment/web", "--replicas=2")  # ends the controller's pause
    assert [response(pod) for pod in workload.until_pods_are_ready(2)] == ["v2", "v2"]
