"""With the command that `enable` prints, a real autoscaler decides as for plain pods."""

import subprocess

import pytest

from hotupgrade_api.resource import LABEL_NAME
from tests.e2e import manifests
from tests.e2e.commands import plugin
from tests.e2e.manifests import GO, Options
from tests.e2e.resource_metrics import cpu_autoscaler, resource_metrics, utilization
from tests.worlds.resource_autoscalers import command_in, horizontal, metric

GUARANTEED = {"limits": {"cpu": "250m", "memory": "128Mi"}}
# 84 % of the app's request, which is beyond the target of 70 % and the controller's tolerance.
USE_OF_APP, USE_OF_OTHERS = ({"cpu": cpu, "memory": "30Mi"} for cpu in ("210m", "1m"))


def misled(namespace):
    """The messages of Preflight about autoscalers."""
    findings = namespace.status("web").preflight
    return [each.message for each in findings if each.check == "Autoscalers"]


def reading(namespace):
    return utilization(namespace.get("horizontalpodautoscaler", "web"))


def replicas(namespace):
    return namespace.get("deployment", "web")["spec"]["replicas"]


def run(command):
    subprocess.run(["sh", "-c", command], check=True, timeout=120)


@pytest.mark.parametrize("scope", ["Path", pytest.param("Image", marks=pytest.mark.long)])
def test_printed_command_lets_the_autoscaler_add_a_pod(scope, namespace, cluster):
    workload = manifests.deployment("web", GO, Options(replicas=0, resources=GUARANTEED))
    del workload["spec"]["template"]["metadata"]["labels"][LABEL_NAME]
    namespace.apply(workload, cpu_autoscaler("Deployment", "web", 70, 1, 2))
    said = plugin(namespace, "enable", "deployment/web", "--scope", scope, "--timeout=200")
    assert said.startswith("Warn: HorizontalPodAutoscaler web also measures")
    namespace.kubectl("scale", "deployment/web", "--replicas=1")
    assert namespace.ready_pod("web").qos_class == "Guaranteed"
    (message,) = namespace.until("Preflight shows it", lambda: misled(namespace))
    assert command_in(message) == command_in(said)
    with resource_metrics(cluster) as usages:
        usages[namespace.name] = lambda c: USE_OF_APP if c["name"] == "web" else USE_OF_OTHERS
        assert namespace.until("a reading", lambda: reading(namespace)) in (46, 47)
        assert replicas(namespace) == 1
        run(command_in(said))
        namespace.until("it adds a pod", lambda: replicas(namespace) == 2)
    namespace.until("Preflight is content", lambda: not misled(namespace))

    later = horizontal(metric("memory", "100Mi")) | {"metadata": {"name": "later"}}
    namespace.apply(later)
    (message,) = namespace.until("Preflight shows the later one", lambda: misled(namespace))
    assert message.startswith("HorizontalPodAutoscaler later ")
    run(command_in(message))
    namespace.until("Preflight is content again", lambda: not misled(namespace))
