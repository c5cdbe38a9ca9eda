"""A person resizes a running pod, and pods with `spec.resources` keep their QoS class."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest

from hotupgrade_operator.objects.kube.quantity import parse_quantity
from tests.e2e import manifests
from tests.e2e.manifests import GO, Options
from tests.e2e.whole_image import containers, deployed, release, set_image, until_upgraded
from tests.e2e.workload import response

pytestmark = pytest.mark.long

MANUAL = Path(__file__).parents[2] / "docs/rules.md"
AMOUNTS = {"cpu": "500m", "memory": "128Mi"}
GUARANTEED = {"requests": AMOUNTS, "limits": AMOUNTS}
MORE = {kind: {"memory": "512Mi"} for kind in GUARANTEED}
USUAL_PATCH = json.dumps({"spec": {"containers": [{"name": "web", "resources": MORE}]}})


def commands_of_manual():
    """Each with the output that the manual shows."""
    section = MANUAL.read_text().partition("## Resize a running pod")[2]
    block = section.partition("```console\n")[2].partition("```")[0]
    return re.findall(r"^\$ (.*\n(?: .*\n)*)([^$]*)", block, re.MULTILINE)


def until_resized(namespace, *names):
    def limits():
        found = containers(namespace)
        return {found[name]["status"]["resources"]["limits"]["memory"] for name in names}

    namespace.until("the kubelet has resized it", lambda: limits() == {"512Mi"})


def test_patch_of_the_manual_resizes_a_guaranteed_pod_with_a_twin(namespace, images):
    pod = deployed(namespace, release(images, "0", "v2"), resources=GUARANTEED)
    kubectl = f'kubectl() {{ command kubectl --namespace {namespace.name} "$@"; }}\n'
    commands = commands_of_manual()
    assert len(commands) == 2
    for command, shown in commands:
        env = {**os.environ, "POD": pod.name}
        said = subprocess.check_output(["sh", "-c", kubectl + command], env=env, timeout=120)
        assert shown.strip() in said.decode()
    until_resized(namespace, "web", "web-twin")
    after = namespace.pod(pod.name)
    assert (after.qos_class, after.restarts, after.ready) == ("Guaranteed", pod.restarts, True)
    whole = namespace.get("pod", pod.name)["status"]["resources"]["limits"]["memory"]
    assert whole == "608Mi"
    set_image(namespace, release(images, "1", "v4"))
    until_upgraded(namespace)
    assert response(pod) == "v4"


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"resources": GUARANTEED, "handoff": {"overlap": "Never"}},
        {"resources": GUARANTEED, "spec": {"artifact": {"source": {"oci": {}}}}},
    ],
    ids=["burstable with a twin", "guaranteed with a keeper", "guaranteed with scope Path"],
)
def test_usual_patch_resizes_other_pods(options, namespace, images):
    pod = deployed(namespace, release(images, "0", "v2"), **options)
    namespace.kubectl("patch", "pod", pod.name, "--subresource=resize", "--patch", USUAL_PATCH)
    until_resized(namespace, "web")
    assert namespace.pod(pod.name).restarts == pod.restarts


@pytest.mark.parametrize(
    ("of_pod", "of_app"),
    [
        ({"limits": AMOUNTS}, {}),
        ({"limits": AMOUNTS}, {"requests": AMOUNTS}),
        ({"limits": AMOUNTS}, {"requests": {"cpu": "100m"}}),
        ({"limits": {"cpu": "500m"}}, {}),
        ({"requests": AMOUNTS}, GUARANTEED),
    ],
)
def test_pod_with_defaulted_resources_keeps_its_class_and_its_request(of_pod, of_app, namespace):
    options = Options(replicas=0, resources=of_app)
    namespace.apply(manifests.hot_upgrade("web", GO, options, None))
    template = manifests.deployment("web", GO, options)["spec"]["template"]

    def admitted(labels):
        metadata, spec = {"name": "web", "labels": labels}, template["spec"] | {"resources": of_pod}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
        done = namespace.dry_run(json.dumps(pod), "create", "--output=json")
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    pods = plain, injected = admitted({}), admitted(template["metadata"]["labels"])
    assert injected["spec"]["initContainers"]
    assert injected["status"]["qosClass"] == plain["status"]["qosClass"]
    before, after = (parse_quantity(each["spec"]["resources"]["requests"]["cpu"]) for each in pods)
    assert 0 < after - before <= parse_quantity("200m")
