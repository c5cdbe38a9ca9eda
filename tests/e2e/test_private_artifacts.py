"""A private artifact server: only new pods mount the Secret, and only into boot and agent."""

import pytest

from hotupgrade_api.pod_layout import AGENT_CONTAINER, BOOT_CONTAINER, SECRET_VOLUME
from tests.cluster.images import artifacts, names
from tests.e2e import manifests
from tests.e2e.cluster import Object
from tests.e2e.manifests import GO
from tests.e2e.namespace import Namespace
from tests.e2e.workload import Workload, response

pytestmark = pytest.mark.long

PORT = 8081
# busybox' httpd asks for this login, for all its files.
SERVE = f"echo /:deployer:s3cret | /bin/busybox httpd -f -p {PORT} -h /artifacts -c /dev/stdin"


def private_artifact(namespace: Namespace) -> Object:
    server = manifests.single_pod("private", names.ARTIFACTS, [], "Always")
    server["spec"]["containers"][0]["command"] = ["/bin/busybox", "sh", "-c", SERVE]
    namespace.apply(server)

    def address() -> str:
        pods = namespace.pods("private")
        return pods[0].address if pods and pods[0].ready else ""

    url = f"http://{namespace.until('the private server', address)}:{PORT}/v2"
    sha256 = artifacts.artifact("v2").sha256
    login = {"secretRef": {"name": "login"}}
    return {"version": "v2", "source": {"http": {"url": url}}, "sha256": sha256, **login}


def test_old_pods_are_replaced_once_and_new_ones_use_the_secret(namespace: Namespace) -> None:
    workload = Workload(namespace, "web", GO)
    before = workload.pods()
    namespace.apply(workload.hot_upgrade(private_artifact(namespace)))
    old = {pod.name for pod in before}
    namespace.until("a new pod", lambda: {pod.name for pod in workload.pods()} - old)
    # The kubelet mounts a Secret that is created after the pod.
    data = {"username": "deployer", "password": "s3cret"}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"}}
    namespace.apply({**secret, "stringData": data})
    workload.until_ready("Upgraded")
    after = workload.pods()
    assert [response(pod) for pod in after] == ["v2", "v2"]
    assert not old & {pod.name for pod in after}
    raw = namespace.cluster.get("pod", namespace.name, after[0].name)
    assert raw is not None
    containers = [*raw["spec"]["initContainers"], *raw["spec"]["containers"]]
    mounting = [
        container["name"]
        for container in containers
        if any(mount["name"] == SECRET_VOLUME for mount in container["volumeMounts"])
    ]
    assert mounting == [BOOT_CONTAINER, AGENT_CONTAINER]
    assert "s3cret" not in namespace.kubectl("get", "hotupgrades,events", "--output=yaml")
