"""Starts and probes of a pod with a twin, while no release is under way.

The stories without a release compare the usual events with a plain pod. These are the rarer ones.
"""

import pytest

from hotupgrade_api.pod_layout import AGENT_CONTAINER
from tests.e2e import manifests
from tests.e2e.manifests import GO, PORT, PROBE_SECONDS, Options
from tests.e2e.whole_image import WHOLE

pytestmark = pytest.mark.long

SERVE = f"exec {GO.program} :{PORT}"
OFTEN = {"periodSeconds": 1, "timeoutSeconds": PROBE_SECONDS}
REQUEST = {"httpGet": {"path": "/ready", "port": PORT}, **OFTEN}
COMMAND = {"exec": {"command": [GO.program, "check", f"http://127.0.0.1:{PORT}/ready"]}, **OFTEN}
BOTH_WAYS = pytest.mark.parametrize("overlap", ["Allow", "Never"])


def deploy(namespace, overlap, script, grace=1, **container):
    options = Options(replicas=1, handoff={"overlap": overlap})
    hot_upgrade = manifests.hot_upgrade("web", GO, options, None)
    hot_upgrade["spec"]["artifact"] = WHOLE
    deployment = manifests.deployment("web", GO, options)
    spec = deployment["spec"]["template"]["spec"]
    spec["containers"][0] |= {"command": ["/bin/sh", "-c", script], "args": [], **container}
    spec["terminationGracePeriodSeconds"] = grace
    namespace.apply(hot_upgrade)
    namespace.until("the operator knows it", lambda: namespace.condition("web", "Ready"))
    namespace.apply(deployment)


def warnings(namespace):
    found = namespace.kubectl("events", "--types=Warning", "--output=jsonpath={..message}")
    return str(found)


def test_program_that_must_be_process_1_gets_ready_and_the_status_names_it(namespace):
    deploy(namespace, "Never", f"[ $$$$ = 1 ] || exit 100; {SERVE}", readinessProbe=COMMAND)
    namespace.ready_pod("web")

    def named():
        capable = namespace.condition("web", "HotCapable")
        return capable is not None and "runs as process 1" in capable.message

    namespace.until("the status names it", named)


@BOTH_WAYS
def test_start_that_never_passes_its_startup_probe_is_ended_and_never_ready(namespace, overlap):
    never = {"exec": {"command": ["/bin/sh", "-c", "echo still recovering; exit 1"]}, **OFTEN}
    startup = never | {"failureThreshold": 1, "timeoutSeconds": 5}
    deploy(namespace, overlap, SERVE, startupProbe=startup, readinessProbe=REQUEST)
    seen = []

    def has_restarted():
        seen.extend(namespace.pods("web"))
        return any(pod.restarts for pod in seen)

    namespace.until("the restart", has_restarted)
    assert not any(pod.ready for pod in seen)
    assert "still recovering" in warnings(namespace)


def test_pod_that_terminates_serves_on_during_its_hook(namespace):
    """The kubelet no longer calls the agent then, which says nothing about the network."""
    hook = {"preStop": {"sleep": {"seconds": 25}}}
    deploy(namespace, "Never", SERVE, grace=40, readinessProbe=REQUEST, lifecycle=hook)
    pod = namespace.ready_pod("web")
    namespace.until_condition("web", "HotCapable", "HotCapable")
    namespace.kubectl("delete", "deployment", "web", "--wait=false")
    log = namespace.kubectl("logs", pod.name, "--container", AGENT_CONTAINER, "--follow")
    assert "no longer arrive" not in log
    assert "cannot reach the pod" not in warnings(namespace)
