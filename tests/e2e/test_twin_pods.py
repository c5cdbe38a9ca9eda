"""A pod with a twin, outside of an upgrade: its QoS class, its readiness and its hooks."""

import contextlib

import pytest

from hotupgrade_api.twin import twin_name
from tests.e2e import manifests
from tests.e2e.cluster import Object
from tests.e2e.manifests import GO, PORT, Options
from tests.e2e.namespace import Namespace
from tests.e2e.pod import Pod
from tests.e2e.whole_image import WHOLE
from tests.e2e.workload import response

pytestmark = pytest.mark.long

LIMITS = {"cpu": "500m", "memory": "64Mi"}
RESOURCES: dict[str, Object] = {
    "BestEffort": {},
    "Burstable": {"requests": {"cpu": "10m"}, "limits": LIMITS},
    "Guaranteed": {"requests": LIMITS, "limits": LIMITS},
}
SLOW_AFTER_CRASH = (
    f"[ -e /tmp/first ] && busybox sleep 4; : > /tmp/first; exec {GO.program} :{PORT}"
)
PRE_STOP = "echo $HOTUPGRADE_ROLE >> /tmp/stopped; busybox sleep 20"


def deploy(namespace: Namespace, name: str, **container: object) -> None:
    options = Options(replicas=1)
    hot_upgrade = manifests.hot_upgrade(name, GO, options, None)
    hot_upgrade["spec"]["artifact"] = WHOLE
    deployment = manifests.deployment(name, GO, options)
    spec = deployment["spec"]["template"]["spec"]
    spec["containers"][0] |= container
    spec["terminationGracePeriodSeconds"] = 20 if "lifecycle" in container else 1
    namespace.apply(hot_upgrade, deployment)


def test_pods_keep_their_qos_class(namespace: Namespace) -> None:
    for qos, resources in RESOURCES.items():
        deploy(namespace, qos.lower(), resources=resources)
    for qos in RESOURCES:
        pod = namespace.ready_pod(qos.lower())
        assert (pod.qos_class, pod.containers[-1]) == (qos, twin_name(qos.lower()))
        assert response(pod)


def test_crashed_pod_is_not_ready_before_it_answers_and_its_hook_runs_once(
    namespace: Namespace,
) -> None:
    # This probe fails only after a minute, so it does not notice the crash.
    probe = {"httpGet": {"path": "/ready", "port": "http"}, "periodSeconds": 1}
    deploy(
        namespace,
        "web",
        command=["/bin/sh", "-c", SLOW_AFTER_CRASH],
        args=[],
        readinessProbe={**probe, "failureThreshold": 60},
        lifecycle={"preStop": {"exec": {"command": ["/bin/sh", "-c", PRE_STOP]}}},
    )
    pod = namespace.ready_pod("web")
    assert pod.containers[-1] == "web-twin"

    def answers() -> bool:
        with contextlib.suppress(OSError):
            return bool(response(pod))
        return False

    def ready_again() -> Pod | None:
        now = namespace.pod(pod.name)
        return now if now.ready and now.restarts > pod.restarts else None

    namespace.until("the app answers", answers)
    with contextlib.suppress(OSError):  # it crashes before it responds
        response(pod, "/crash")
    namespace.until("the pod is ready again", ready_again)
    assert answers()

    namespace.kubectl("delete", "deployment", "web", "--wait=false")
    read = ("exec", pod.name, "--", "/bin/sh", "-c", "busybox cat /tmp/stopped; :")  # in the app's
    assert namespace.until("the hook runs", lambda: namespace.kubectl(*read)) == "app\n"
