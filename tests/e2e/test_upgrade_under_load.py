"""A HotUpgrade replaces the servers in running pods without failed requests."""

import pytest

from tests.cluster import versions
from tests.cluster.images.artifacts import other_version
from tests.cluster.node import RUNC
from tests.contract.pod_security import violations
from tests.e2e.agent import generations
from tests.e2e.artifacts import Artifacts
from tests.e2e.load import Load
from tests.e2e.manifests import GO, MOVE, NGINX, Options, Server
from tests.e2e.namespace import Namespace
from tests.e2e.pod import Pod
from tests.e2e.workload import Workload, response

REQUESTS = 20_000
NGINX_OLD, NGINX_NEW = versions.NGINX, other_version(versions.NGINX)


@pytest.mark.parametrize(
    ("server", "artifact", "old", "new"),
    [
        (GO, "v2", "v1", "v2"),
        pytest.param(NGINX, "nginx", NGINX_OLD, NGINX_NEW, marks=pytest.mark.long),
    ],
    ids=["go", "nginx"],
)
def test_every_pod_serves_the_new_version_and_no_request_failed(
    server: Server,
    artifact: str,
    old: str,
    new: str,
    namespace: Namespace,
    artifacts: Artifacts,
) -> None:
    options = Options(replicas=3, runtime_class=RUNC, handoff=MOVE)
    workload = Workload(namespace, "web", server, options)
    before = workload.pods()
    load = Load(namespace, "web", rate=800, at_least=REQUESTS, kept=True)
    workload.upgrade(artifacts.spec(artifact, new))
    after = workload.pods()
    served = [response(pod) for pod in after]
    report = load.stop()
    assert served == [new] * 3
    assert report.failed == 0, report
    assert report.requests >= REQUESTS
    assert set(report.versions) == set(report.kept_versions) == {old, new}
    moved = [sum(g.moved for g in generations(pod, namespace.cluster)) for pod in after]
    assert all(moved), f"each launcher must move connections, without a capability: {moved}"
    assert [pod.identity for pod in after] == [pod.identity for pod in before]
    assert {pod.version for pod in after} == {new}
    assert [unrestricted(namespace, pod) for pod in after] == [[]] * 3


def unrestricted(namespace: Namespace, pod: Pod) -> list[str]:
    """Violations of restricted pod security, in injected containers, too."""
    raw = namespace.get("pod", pod.name)
    spec = raw["spec"]
    writable = [
        f"{container['name']}: writable root"
        for container in [*spec["initContainers"], *spec["containers"]]
        if not container["securityContext"].get("readOnlyRootFilesystem")
    ]
    return [*violations(spec), *writable]
