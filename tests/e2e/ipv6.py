"""`make e2e-ipv6`: releases in a cluster whose node, pods and Services have only IPv6 addresses."""

import shutil
from dataclasses import replace
from pathlib import Path

from tests.cluster.images.catalogue import ARTIFACTS_PORT
from tests.cluster.images.layer import Entry, program
from tests.e2e import manifests
from tests.e2e.app import BROKEN, FIRST, SECOND, App, pushed
from tests.e2e.commands import plugin
from tests.e2e.connection import connects
from tests.e2e.load import Load
from tests.e2e.manifests import GO, MOVE, PORT, Options
from tests.e2e.registry import pull_secret
from tests.e2e.workload import Workload, response


def test_operator_and_its_services_have_ipv6_addresses(cluster, operator):
    pods, services = (cluster.list_all_namespaces(kind) for kind in ("pod", "service"))
    addresses = [ip["ip"] for pod in pods for ip in pod["status"].get("podIPs", [])]
    addresses += [ip for service in services for ip in service["spec"]["clusterIPs"]]
    assert addresses
    assert [each for each in addresses if ":" not in each and each != "None"] == []


def test_each_way_keeps_the_pods_and_fails_no_request(namespace, images):
    copied = App(namespace, pushed(images), name="copied", handoff=MOVE)
    twin = replace(copied, name="twin", scope="Image")
    stops = replace(copied, name="stops", handoff={**MOVE, "overlap": "Never"})
    keeper = replace(stops, name="keeper", scope="Image")
    apps = (copied, twin, stops, keeper)

    def deploy(version, *chosen):
        for app in chosen:
            wanted, workload = app.manifests(version)
            workload["spec"]["replicas"] = 1
            namespace.apply(wanted, workload, manifests.service(app.name))

    def until_upgraded(version):
        for app in apps:
            app.until_rolled_out()
            app.until_serves(version)
            namespace.until_condition(app.name, "Ready", "Upgraded")
            namespace.until("an agent", lambda app=app: namespace.pods(app.name)[0].revision)

    namespace.apply(pull_secret())
    deploy(FIRST, *apps)
    until_upgraded(FIRST)
    pods = [set(app.answers()) for app in apps]
    loads = [Load(namespace, a.name, 5, kept=a in (copied, twin), timeout="90s") for a in apps]
    deploy(SECOND, *apps)
    until_upgraded(SECOND)
    assert [report.errors for report in map(Load.stop, loads) if report.failed] == []
    assert [bool(namespace.status(app.name).gap.pod) for app in apps] == [False, False, True, True]

    deploy(BROKEN, copied)
    namespace.until_condition(copied.name, "Ready", "ProcessExited")
    assert [app.answers() for app in apps] == [dict.fromkeys(each, SECOND) for each in pods]
    assert "serving" in plugin(namespace, "status", twin.name, "--processes", "--output=json")


def test_isolated_pod_fetches_from_an_ipv6_address(namespace, artifacts):
    workload = Workload(namespace, "web", GO, Options(replicas=1))
    (before,) = workload.pods()
    isolated = {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}
    policy = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "spec": isolated}
    namespace.apply({**policy, "metadata": {"name": "isolated"}})
    namespace.until("isolation", lambda: not connects(before, artifacts.address, ARTIFACTS_PORT))
    wanted = workload.hot_upgrade(artifacts.spec("v2", "v2"), type="HotOnly")
    server = {"cidr": f"{artifacts.address}/128", "ports": [{"port": ARTIFACTS_PORT}]}
    wanted["spec"]["networkPolicy"] = {"mode": "Manage", "egress": [server]}
    namespace.apply(wanted)
    workload.until_ready("Upgraded")
    assert [(pod.identity, response(pod)) for pod in workload.pods()] == [(before.identity, "v2")]


def test_client_of_the_kubernetes_api_is_recognized(namespace, images):
    wanted, workload = App(namespace, pushed(images)).manifests(FIRST)
    workload["spec"]["replicas"] = 1
    workload["spec"]["template"]["spec"]["containers"][0]["env"] = [
        {"name": "PEER", "value": "[$(KUBERNETES_SERVICE_HOST)]:$(KUBERNETES_SERVICE_PORT)"},
        {"name": "PEER_USE", "value": "brief"},
    ]
    namespace.apply(pull_secret(), wanted, workload)
    namespace.until("the sign", lambda: "Kubernetes API" in namespace.status("web").identity_sign)


def test_version_that_listens_only_for_ipv4_is_rejected(namespace, images):
    """After a stop, a version may listen on another address than the one before."""

    def image(tag, address):
        files = [program(f"bin/{name}", Path(shutil.which("busybox"))) for name in ("sh", "httpd")]
        script = Entry("app/run.sh", f"exec /bin/httpd -f -p {address}:{PORT}\n".encode())
        return images.push_files(tag, [*files, script])

    versions = {FIRST: image("for-both", "[::]"), SECOND: image("for-ipv4", "0.0.0.0")}
    app = App(namespace, versions, handoff={"overlap": "Never", "readyTimeoutSeconds": 20})
    wanted, workload = app.manifests(FIRST)
    del wanted["spec"]["health"]
    workload["spec"]["replicas"] = 1
    (container,) = workload["spec"]["template"]["spec"]["containers"]
    container |= {"command": ["/bin/sh", "/app/run.sh"], "args": []}
    container["readinessProbe"] = {"tcpSocket": {"port": PORT}, "timeoutSeconds": 10}
    namespace.apply(pull_secret(), wanted, workload)
    namespace.until_condition("web", "Ready", "Upgraded")
    namespace.until("an agent", lambda: any(pod.revision for pod in namespace.pods("web")))
    namespace.kubectl("set", "image", "deployment/web", f"web={versions[SECOND]}")
    assert "only for IPv4" in namespace.until_condition("web", "Ready", "ProbeFailed").message
    namespace.until("it serves", lambda: connects(None, namespace.ready_pod("web").address, PORT))
