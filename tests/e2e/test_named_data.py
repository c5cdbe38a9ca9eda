"""Without the operator, no pod starts its image's older program on the data of a named version."""

import json

import pytest

from tests.e2e.manifests import GO, Options
from tests.e2e.release import stopped_operator
from tests.e2e.workload import Workload, response
from tests.worlds.velero import RESTORE_WEBHOOK, from_backup

pytestmark = pytest.mark.long
KEEPS_DATA = {"overlap": "Never", "goBack": "Never", "rollbackWindowSeconds": 1}


def until_refused(namespace, text):
    def is_refused():
        return text in namespace.kubectl("get", "events", "--field-selector=reason=FailedCreate")

    namespace.until("the policy refuses the pod", is_refused)


def test_successor_of_a_pod_waits_for_the_operator(namespace, artifacts, operator):
    workload = Workload(namespace, "web", GO, Options(replicas=1, handoff=KEEPS_DATA))
    workload.upgrade(artifacts.spec("v2", "v2"))
    (first,) = workload.pods()
    with stopped_operator(operator, namespace):
        namespace.kubectl("delete", "pod", first.name)
        until_refused(namespace, "named version")
        assert not workload.pods()
    assert [response(pod) for pod in workload.until_pods_are_ready(1)] == ["v2"]


def test_pod_that_the_backup_lacks_waits_for_the_operator(namespace, artifacts, operator):
    workload = Workload(namespace, "web", GO, Options(replicas=1, handoff=KEEPS_DATA))
    workload.upgrade(artifacts.spec("v2", "v2"))
    saved = json.loads(namespace.kubectl("get", "replicaset,deployment,hotupgrade", "-ojson"))
    replica_set, deployment, wanted = map(from_backup, saved["items"])
    namespace.kubectl(
        "delete", "deployment,replicaset,hotupgrade,pod", "--all", "--ignore-not-found"
    )
    with stopped_operator(operator, namespace):
        assert RESTORE_WEBHOOK in namespace.refusal(replica_set)
        namespace.create(deployment, wanted)
        until_refused(namespace, "data-version from the Deployment")
        assert not workload.pods()
    assert [response(pod) for pod in workload.until_pods_are_ready(1)] == ["v2"]


def test_successor_of_a_restored_pod_waits_while_its_deployment_is_missing(
    namespace, artifacts, operator
):
    workload = Workload(namespace, "web", GO, Options(replicas=1, handoff=KEEPS_DATA))
    workload.upgrade(artifacts.spec("v2", "v2"))
    saved = json.loads(namespace.kubectl("get", "pod,replicaset,deployment,hotupgrade", "-ojson"))
    pod, replica_set, deployment, wanted = map(from_backup, saved["items"])
    namespace.kubectl(
        "delete", "deployment,replicaset,hotupgrade,pod", "--all", "--ignore-not-found"
    )
    namespace.create(pod, replica_set)
    restored = namespace.ready_pod("web")
    with stopped_operator(operator, namespace):
        namespace.kubectl("delete", "pod", restored.name)
        until_refused(namespace, "data-version from the ReplicaSet")
        assert not workload.pods()
    namespace.create(deployment, wanted)
    assert [response(pod) for pod in workload.until_pods_are_ready(1)] == ["v2"]


def test_copy_starts_without_a_hot_upgrade(namespace, artifacts):
    workload = Workload(namespace, "web", GO, Options(replicas=1, handoff=KEEPS_DATA))
    workload.upgrade(artifacts.spec("v2", "v2"))
    saved = json.loads(namespace.kubectl("get", "replicaset,deployment", "-ojson"))
    replica_set, deployment = map(from_backup, saved["items"])
    namespace.kubectl(
        "delete", "deployment,replicaset,hotupgrade,pod", "--all", "--ignore-not-found"
    )
    namespace.create(replica_set)
    assert namespace.kubectl("get", "replicaset", "-ojsonpath={.items[*].spec.replicas}") == "0"
    namespace.create(deployment)
    assert response(namespace.ready_pod("web")) == "v2"

    namespace.kubectl("set", "image", "deployment/web", f"web={GO.image}-next")
    namespace.until("a pod with another image", lambda: len(namespace.pods("web")) == 2)
