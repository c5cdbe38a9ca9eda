"""A container whose memory limit is too small for two processes gets more for its upgrade."""

import json
from collections.abc import Callable, Iterator
from decimal import Decimal

import pytest

from hotupgrade_operator.objects.kube.quantity import parse_quantity
from hotupgrade_operator.objects.records.enlargement import ANNOTATION
from tests.cluster.images import names
from tests.e2e.artifacts import Artifacts
from tests.e2e.cluster import Cluster, Object, until
from tests.e2e.manifests import GO, Options, single_pod
from tests.e2e.namespace import AS_OPERATOR, Namespace
from tests.e2e.pod import Pod
from tests.e2e.workload import Workload, response

pytestmark = pytest.mark.long

AMOUNTS = {"cpu": "200m", "memory": "96Mi"}
GUARANTEED: Object = {"requests": AMOUNTS, "limits": AMOUNTS}  # a resize must not change that
OPTIONS = Options(replicas=1, resources=GUARANTEED, handoff={"resources": "Resize"})
LEFT = 8 << 20  # bytes on a full node; the container needs more


def filled(workload: Workload) -> Pod:
    """The pod, with an app that leaves no room for a second process."""
    (pod,) = workload.pods()
    assert response(pod, "/hold") == "held"

    def noticed() -> bool:
        findings = workload.namespace.status(workload.name).preflight
        return any("the container gets" in finding.message for finding in findings)

    workload.namespace.until("preflight says how much memory is added", noticed)
    return pod


def until_restored(namespace: Namespace, name: str) -> None:
    """Waits until the container has its original resources, in its spec and on the node."""

    def restored() -> bool:
        raw = namespace.cluster.get("pod", namespace.name, name) or {}
        (spec,), (status,) = raw["spec"]["containers"], raw["status"]["containerStatuses"]
        noted = ANNOTATION in raw["metadata"]["annotations"]
        return not noted and spec["resources"] == status["resources"] == GUARANTEED

    namespace.until(f"the resources of {name} are restored", restored)


def test_pod_is_upgraded_hot_and_has_its_original_resources_afterwards(
    namespace: Namespace, artifacts: Artifacts
) -> None:
    workload = Workload(namespace, "web", GO, OPTIONS)
    before = filled(workload)
    workload.upgrade(artifacts.spec("v2", "v2"))
    (after,) = workload.pods()
    assert response(after) == "v2"
    until_restored(namespace, after.name)
    (after,) = workload.pods()
    assert after.identity == before.identity  # including its restart count
    assert after.qos_class == before.qos_class == "Guaranteed"
    with pytest.raises(AssertionError, match="may change only the memory of a container"):
        more = {"requests": {"cpu": "1"}, "limits": {"cpu": "1"}}
        patch = json.dumps({"spec": {"containers": [{"name": "web", "resources": more}]}})
        options = ("--subresource=resize", "--dry-run=server", "--patch", patch, *AS_OPERATOR)
        namespace.kubectl("patch", "pod", after.name, *options)


@pytest.fixture
def fill(cluster: Cluster, namespace: Namespace) -> Iterator[Callable[[], None]]:
    """Requests the node's free memory up to LEFT, until the test ends."""
    yield lambda: fill_node(cluster, namespace)
    namespace.kubectl("delete", "pod", "filler", "--ignore-not-found")


def fill_node(cluster: Cluster, namespace: Namespace) -> None:
    phases = ("get", "namespaces", "--output=jsonpath={.items[*].status.phase}")
    until(
        "the pods of earlier tests are gone",
        lambda: set(cluster.kubectl(*phases).split()) == {"Active"},
    )
    memory = ("get", "nodes", "--output=jsonpath={.items[0].status.allocatable.memory}")
    requested = sum(map(requested_memory, cluster.list_all_namespaces("pod")), Decimal(0))
    free = int(parse_quantity(cluster.kubectl(*memory)) - requested)
    filler = single_pod("filler", names.PAUSE, [], "Always")
    (container,) = filler["spec"]["containers"]
    container["resources"] = {"requests": {"memory": str(free - LEFT)}}
    namespace.apply(filler)
    namespace.until("the node is full", lambda: namespace.pod("filler").ready)


def requested_memory(pod: Object) -> Decimal:
    if pod["status"]["phase"] in ("Succeeded", "Failed"):
        return Decimal(0)
    sidecars = [c for c in pod["spec"].get("initContainers", []) if c.get("restartPolicy")]
    requests = (
        container.get("resources", {}).get("requests", {}).get("memory", "0")
        for container in [*pod["spec"]["containers"], *sidecars]
    )
    return sum(map(parse_quantity, requests), Decimal(0))


def test_pod_on_a_full_node_waits_as_with_check_and_keeps_its_resources(
    namespace: Namespace, artifacts: Artifacts, fill: Callable[[], None]
) -> None:
    workload = Workload(namespace, "web", GO, OPTIONS)
    before = filled(workload)
    fill()
    namespace.apply(workload.hot_upgrade(artifacts.spec("v2", "v2"), type="HotOnly"))
    ready = namespace.until_condition("web", "Ready", "Preflight")
    assert "the container cannot be enlarged: Deferred: " in ready.message
    until_restored(namespace, before.name)
    (after,) = workload.pods()
    assert (response(after), after.identity) == ("v1", before.identity)
