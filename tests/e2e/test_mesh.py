"""Pods with Istio's sidecars, in mode STRICT. `make e2e-mesh` runs all of these tests."""

import json
from dataclasses import replace

import pytest

from tests.cluster.images import names
from tests.cluster.images.artifacts import artifact
from tests.cluster.images.catalogue import ARTIFACTS_PORT
from tests.cluster.layout import NODE_ADDRESS
from tests.e2e import manifests
from tests.e2e.connection import fetches
from tests.e2e.manifests import GO, MOVE, PORT, PROBE_SECONDS, WITHOUT_ERRORS
from tests.e2e.mesh import destination_rule, install_crds, virtual_service
from tests.e2e.meshed import OPTIONS, TO_ISTIOD, Meshed, istio_object, policy
from tests.e2e.own_callers import Hook, only_own_callers
from tests.e2e.prometheus import analysed
from tests.e2e.release import DEPLOYMENT_NAME
from tests.e2e.sidecars import CLASSIC, PROXY, Order, has_sidecar
from tests.e2e.steps import PAUSE, SAMPLES, near, until_step, weight
from tests.e2e.whole_image import (
    WHOLE,
    assert_same_and_always_ready,
    release,
    set_image,
    until_rejected,
    until_upgraded,
)

FAILED = 'http_requests_total{namespace="$(namespace)", pod=~"$(pods)", code=~"5.."}'
ERROR_RATE = {"name": "error-rate", "query": f"sum(rate({FAILED}[5s])) or vector(0)"}
# The sidecar adds these metrics to its own, on a port without mutual TLS.
SCRAPE = {"prometheus.io/scrape": "true", "prometheus.io/port": str(PORT)}
ROUTING = {"virtualService": {"name": "web"}, "destinationRule": {"name": "web"}}
WEB, USERS = ({"matchLabels": {"app": name}} for name in ("web", "users"))
DEFAULT_DENY = (
    policy("deny", policyTypes=["Ingress", "Egress"], egress=[TO_ISTIOD]),
    policy(
        "users", podSelector=USERS, policyTypes=["Egress"], egress=[{"to": [{"podSelector": WEB}]}]
    ),
    policy("web", podSelector=WEB, ingress=[{"from": [{"podSelector": USERS}]}]),
)
STOP_FIRST = {**MOVE, "overlap": "Never", "goBack": "Always", "maxWaitSeconds": 90}


def test_canary_of_a_followed_image_gets_a_tenth_and_its_errors_roll_it_back(
    namespace, sidecars, images, prometheus
):
    options = replace(OPTIONS, replicas=2, steps=(weight(10), PAUSE))
    web = Meshed(namespace, sidecars, images.push("mesh-good", "v2"), options=options)
    web.template["metadata"]["annotations"] = SCRAPE
    web.upgrade["spec"] |= {"trafficRouting": {"istio": ROUTING}}
    web.upgrade["spec"] |= {"networkPolicy": {"mode": "Manage"}, "analysis": WITHOUT_ERRORS}
    route = virtual_service(namespace.name, "web", "primary")
    rule = destination_rule(namespace.name, "web")
    route["spec"] |= {"hosts": [rule["spec"]["host"]], "gateways": ["mesh"]}
    before = web.deploy(*DEFAULT_DENY, rule, route)
    web.until_only("v2")
    assert web.refuses_strangers()

    load = web.load()
    set_image(namespace, bad := images.push("mesh-failing", "failing"))
    until_step(namespace, 1, 10)
    report = web.answers(SAMPLES)
    print(f"at weight 10: {report['versions']}, {report['errors']}")
    assert near(100 * report["errors"]["status 500"] / SAMPLES, 10), report
    assert report["versions"]["v2"] + report["errors"]["status 500"] == SAMPLES, report

    # Only now, because it would roll back before the share is known.
    namespace.apply(analysed(web.upgrade, prometheus, ERROR_RATE, "result < 0.01"))
    assert ERROR_RATE["name"] in until_rejected(namespace, bad)
    namespace.until("all weight is stable's", lambda: namespace.status("web").weights.update == 0)
    namespace.until("no error", lambda: web.answers(200)["versions"] == {"v2": 200})
    load.stop()
    assert [pod.identity for pod in namespace.pods("web")] == [pod.identity for pod in before]


@pytest.mark.long
@pytest.mark.parametrize(
    ("order", "is_classic", "is_whole", "stops_first"),
    [
        pytest.param(Order.AFTER, False, False, False, id="path"),
        pytest.param(Order.BEFORE, True, False, False, id="path-before-classic"),
        pytest.param(Order.BEFORE_AND_AGAIN, False, True, False, id="twin-before-again"),
        pytest.param(Order.AFTER_AND_AGAIN, True, True, False, id="twin-again-classic"),
        pytest.param(Order.AFTER, False, False, True, id="stop"),
        pytest.param(Order.BEFORE_AND_AGAIN, True, False, True, id="stop-before-again-classic"),
        pytest.param(Order.AFTER_AND_AGAIN, True, True, True, id="keeper-again-classic"),
        pytest.param(Order.BEFORE_AND_AGAIN, False, True, True, id="keeper-before-again"),
    ],
)
def test_good_version_arrives_and_an_unready_one_gets_no_request(
    namespace, sidecars, images, *, order, is_classic, is_whole, stops_first
):
    def image(version):
        return release(images, version, version) if is_whole else images.push(version, version)

    handoff = {**(STOP_FIRST if stops_first else MOVE), "readyTimeoutSeconds": 10}
    web = Meshed(namespace, sidecars, image("v2"), order, replace(OPTIONS, handoff=handoff))
    web.upgrade["spec"] |= {"artifact": WHOLE} if is_whole else {}
    web.template["metadata"]["annotations"] = CLASSIC if is_classic else {}
    (app,) = web.template["spec"]["containers"]
    accepts = {"tcpSocket": {"port": "http"}, "periodSeconds": 1, "timeoutSeconds": PROBE_SECONDS}
    app |= {"startupProbe": accepts | {"failureThreshold": 60}, "livenessProbe": accepts}
    (pod,) = web.deploy()
    load = web.load()
    assert web.refuses_strangers()

    set_image(namespace, image("v4"))
    until_upgraded(namespace)
    web.until_only("v4")
    assert bool(namespace.status("web").gap.pod) == stops_first
    set_image(namespace, unready := image("sick"))
    until_rejected(namespace, unready)
    web.until_only("v4")
    report = load.stop()
    assert (report.failed, set(report.versions)) == (0, {"v2", "v4"}), report
    assert_same_and_always_ready(namespace, pod)


@pytest.mark.long
def test_clients_of_the_proxy_wait_in_a_gap_and_own_callers_do_not(namespace, sidecars, images):
    hook, options = Hook(namespace), replace(OPTIONS, handoff=STOP_FIRST)
    web = Meshed(namespace, sidecars, release(images, "0", "v2"), options=options)
    web.upgrade["spec"] |= {"artifact": WHOLE}
    web.template["spec"]["containers"][0]["lifecycle"] = hook.lifecycle
    (pod,) = web.deploy()
    load = web.load()
    with only_own_callers(namespace, pod, hook, "v4"):
        set_image(namespace, release(images, "1", "v4"))
    until_upgraded(namespace)
    web.until_only("v4")
    report = load.stop()
    assert (report.failed, hook.calls) == (0, 2), report
    assert_same_and_always_ready(namespace, pod)


def named_version(namespace):
    """A value for spec.artifact, on a new server in the mesh."""
    serve = ["httpd", "-f", "-p", str(ARTIFACTS_PORT), "-h", "/artifacts"]
    service = manifests.service("files")
    service["spec"]["ports"] = [{"name": "http", "port": ARTIFACTS_PORT}]
    namespace.apply(manifests.single_pod("files", names.ARTIFACTS, serve, "Always"), service)
    assert has_sidecar(namespace.ready_pod("files"))
    url = f"http://{namespace.service_address('files')}:{ARTIFACTS_PORT}/v2"
    file = {"source": {"http": {"url": url}}, "sha256": artifact("v2").sha256}
    return {**file, "version": "v2", "replaces": GO.program}


def assert_v2_arrives_and_a_new_pod_gets_it(web, before):
    until_upgraded(web.namespace)
    web.until_only("v2")
    assert [pod.identity for pod in web.namespace.pods("web")] == [pod.identity for pod in before]
    load = web.load()
    web.namespace.kubectl("scale", "deployment/web", "--replicas=2")
    assert [pod.restarts for pod in web.until_pods(2)] == [0, 0]
    web.until_only("v2")
    report = load.stop()
    assert (report.failed, set(report.versions)) == (0, {"v2"}), report


@pytest.mark.long
def test_path_that_a_policy_blocks_behind_the_sidecar_is_found_and_opened(namespace, sidecars):
    """Then a new pod fetches over it, although its classic sidecar starts after boot."""
    web = Meshed(namespace, sidecars, GO.image)
    web.template["metadata"]["annotations"] = CLASSIC
    del web.upgrade["spec"]["artifact"]
    before = web.deploy(
        policy("istiod", podSelector=WEB, policyTypes=["Egress"], egress=[TO_ISTIOD])
    )
    web.upgrade["spec"]["artifact"] = named_version(namespace)
    namespace.apply(web.upgrade)
    assert namespace.until_condition("web", "NetworkReady", "HostUnreachable").status == "False"
    web.until_only("v1")

    egress = [{"podLabels": {"app": "files"}, "ports": [{"port": ARTIFACTS_PORT}]}]
    web.upgrade["spec"]["networkPolicy"] = {"mode": "Manage", "egress": egress}
    namespace.apply(web.upgrade)
    assert_v2_arrives_and_a_new_pod_gets_it(web, before)


@pytest.fixture(scope="module")
def access_crds(cluster):
    install_crds(cluster, {"AuthorizationPolicy", "Sidecar", "ServiceEntry"})


def allow(namespace, app, path):
    """Lets the pods of the namespace get this one path from the app."""
    source = {"principals": [f"cluster.local/ns/{namespace.name}/sa/default"]}
    rule = {"from": [{"source": source}], "to": [{"operation": {"paths": [path]}}]}
    selector = {"matchLabels": {"app": app}}
    return istio_object("security", "AuthorizationPolicy", app, selector=selector, rules=[rule])


def retry_when_allowed(web, pod):
    """A change of the rules reaches the proxies, and their open connections, only after a while."""
    url = web.upgrade["spec"]["artifact"]["source"]["http"]["url"]
    web.namespace.until("the pod gets the file", lambda: fetches(pod, url))
    web.namespace.request("web", "retry")


@pytest.mark.long
@pytest.mark.usefixtures("access_crds")
def test_authorization_policies_need_a_rule_only_for_the_file_server(namespace, sidecars):
    """No rule allows the operator's requests, or the agent's probes of the new version."""
    web = Meshed(namespace, sidecars, GO.image)
    del web.upgrade["spec"]["artifact"]
    deny_all = istio_object("security", "AuthorizationPolicy", "deny")
    before = web.deploy(deny_all, allow(namespace, "web", "/"))
    web.until_only("v1")
    assert web.answers(1, f"{web.url}health")["errors"] == {"status 403": 1}

    web.upgrade["spec"]["artifact"] = named_version(namespace)
    namespace.apply(web.upgrade)
    assert "403" in namespace.until_condition("web", "Ready", "FetchFailed").message
    web.until_only("v1")

    namespace.apply(allow(namespace, "files", "/v2"))
    retry_when_allowed(web, *before)
    assert_v2_arrives_and_a_new_pod_gets_it(web, before)


@pytest.mark.long
@pytest.mark.usefixtures("access_crds")
def test_file_server_outside_needs_a_service_entry_with_registry_only(
    namespace, sidecars, artifacts
):
    web = Meshed(namespace, sidecars, GO.image)
    del web.upgrade["spec"]["artifact"]
    only_known = {"mode": "REGISTRY_ONLY"}
    before = web.deploy(
        istio_object("networking", "Sidecar", "all", outboundTrafficPolicy=only_known)
    )
    web.upgrade["spec"]["artifact"] = {**artifacts.spec("v2", "v2"), "replaces": GO.program}
    namespace.apply(web.upgrade)
    assert artifacts.address in namespace.until_condition("web", "Ready", "FetchFailed").message
    web.until_only("v1")

    server = {
        "hosts": ["releases.example.com"],
        "addresses": [artifacts.address],
        "ports": [{"name": "files", "number": ARTIFACTS_PORT, "protocol": "TCP"}],
        "exportTo": ["."],
    }
    namespace.apply(istio_object("networking", "ServiceEntry", "releases", **server))
    retry_when_allowed(web, *before)
    assert_v2_arrives_and_a_new_pod_gets_it(web, before)


@pytest.mark.long
def test_operator_gets_no_sidecar_in_a_namespace_with_injection(namespace, sidecars, operator):
    sidecars.inject_into(namespace)
    template = operator.get("deployment", DEPLOYMENT_NAME)["spec"]["template"]
    pod = manifests.single_pod("operator", names.PAUSE, [], "Always")
    pod["metadata"] |= template["metadata"]
    done = namespace.dry_run(json.dumps(pod), "create", "-o=json")
    assert done.returncode == 0, done.stderr
    assert PROXY not in done.stdout


@pytest.mark.long
def test_sign_of_one_identity_is_seen_behind_the_sidecar(namespace, sidecars, images):
    web = Meshed(namespace, sidecars, images.push("mesh-good", "v2"))
    env = [
        {"name": "PEER", "value": f"{NODE_ADDRESS}:8500"},
        {"name": "PEER_USE", "value": "brief"},
    ]
    web.template["spec"]["containers"][0].setdefault("env", []).extend(env)
    web.deploy()
    namespace.until("the sign", lambda: "Consul" in namespace.status("web").delivery.message)
