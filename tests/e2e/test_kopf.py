"""Neither deep values nor what other operators with kopf have written stop or mislead ours."""

import json

import pytest

from hotupgrade_api.resource import API_VERSION, GROUP, KIND, PLURAL
from tests.e2e.artifacts import Artifacts
from tests.e2e.manifests import GO
from tests.e2e.namespace import Namespace
from tests.e2e.release import DEPLOYMENT
from tests.e2e.workload import Workload, response

pytestmark = pytest.mark.long

LEVELS = 1_200  # metadata.managedFields is as deep as the value
FINALIZER = "kopf.zalando.org/KopfFinalizerMarker"


def test_upgrade_beside_a_deep_hot_upgrade_that_was_stored_before_the_start(
    namespace: Namespace, operator: Namespace, artifacts: Artifacts
) -> None:
    workload = Workload(namespace, "web", GO)
    spec = {
        "workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "other"},
        "health": {"httpGet": {"port": 80}, "expect": {"json": {"status": "@"}}},
    }
    head = {"apiVersion": f"{GROUP}/{API_VERSION}", "kind": KIND, "metadata": {"name": "deep"}}
    text = json.dumps({**head, "spec": spec}).replace('"@"', '{"a":' * LEVELS + "1" + "}" * LEVELS)
    path = f"/apis/{GROUP}/{API_VERSION}/namespaces/{namespace.name}/{PLURAL}"
    namespace.cluster.kubectl("create", "--raw", path, "-f", "-", stdin=text)
    foreign = {
        "finalizers": [FINALIZER],
        "annotations": {"kopf.zalando.org/last-handled-configuration": "no JSON"},
    }
    patch = ("patch", "deployment", "web", "--type=merge", "--patch")
    namespace.kubectl(*patch, json.dumps({"metadata": foreign}))
    namespace.at_end.callback(namespace.kubectl, *patch, '{"metadata": {"finalizers": null}}')
    operator.kubectl("rollout", "restart", DEPLOYMENT)
    operator.kubectl("rollout", "status", DEPLOYMENT, "--timeout=300s")
    workload.upgrade(artifacts.spec("v2", "v2"))
    assert [response(pod) for pod in workload.pods()] == ["v2", "v2"]
    reason = '--output=jsonpath={.status.conditions[?(@.type=="Ready")].reason}'
    assert namespace.kubectl("get", PLURAL, "deep", reason) == "InvalidSpec"
    finalizers = "--output=jsonpath={.metadata.finalizers[*]}"
    assert namespace.kubectl("get", "deployment", "web", finalizers) == FINALIZER
