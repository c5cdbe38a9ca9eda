"""Labels that change with the version come hot, and the history names what made a release roll."""

from dataclasses import replace

import pytest

from tests.cluster.images.artifacts import artifact
from tests.cluster.images.layer import program
from tests.e2e import manifests
from tests.e2e.cluster import TIMEOUT
from tests.e2e.followed_image import FOLLOWS
from tests.e2e.manifests import GO, Options
from tests.e2e.namespace import AS_OPERATOR
from tests.e2e.registry import PULL_SECRET, pull_secret
from tests.e2e.workload import response

pytestmark = pytest.mark.long


def deployment(image, version, **pod):
    options = Options(replicas=1, pull_secrets=(PULL_SECRET,))
    made = manifests.deployment("web", replace(GO, image=image), options)
    made["spec"]["template"]["metadata"]["labels"] |= {"version": version, "chart": f"w-{version}"}
    made["spec"]["template"]["spec"] |= pod
    return made


def service(version):
    spec = {"selector": {"hotupgrade.io/name": "web", "version": version}, "ports": [{"port": 80}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "pinned"}, "spec": spec}


def replacements(namespace):
    events = namespace.cluster.list("event", namespace.name)
    return [each["message"] for each in events if "replaces the pods" in each.get("message", "")]


def release(namespace, *objects):
    """Returns the pod, its labels, and the history."""
    namespace.apply(*objects)
    namespace.kubectl("rollout", "status", "deployment/web", TIMEOUT)
    image = objects[-1]["spec"]["template"]["spec"]["containers"][0]["image"]

    def history():
        found = namespace.cluster.get("hotupgrade", namespace.name, "web")
        records = found.get("status", {}).get("upgrades") or [{}]
        has_ended = (records[-1].get("image"), records[-1].get("result")) == (image, "Stable")
        return records if has_ended else None

    records = namespace.until("the release has ended", history)
    namespace.until_condition("web", "Ready", "Upgraded")
    pod = namespace.ready_pod("web")
    labels = namespace.cluster.get("pod", namespace.name, pod.name)["metadata"]["labels"]
    return pod, labels, records


def test_a_version_label_comes_hot_until_a_service_selects_on_it(namespace, images):
    first, second = (
        images.push_files(f"labels-{each}", [program("app/server", artifact(each).file)])
        for each in ("v2", "v4")
    )
    hot_upgrade = manifests.hot_upgrade("web", GO, Options(), FOLLOWS)
    before, _, _ = release(namespace, pull_secret(), hot_upgrade, deployment(first, "1"))

    earlier = replacements(namespace)
    pod, labels, records = release(namespace, deployment(second, "2"))
    assert pod.identity == before.identity, namespace.diagnostics()
    assert (response(pod), labels["version"], labels["chart"]) == ("v4", "2", "w-2")
    assert [each.get("method") for each in records[1:]] == ["Hot"]
    other = ("patch", "pod", pod.name, "--patch", '{"metadata":{"labels":{"version":"canary"}}}')
    with pytest.raises(AssertionError, match="only the version labels of its Deployment"):
        namespace.kubectl(*other, *AS_OPERATOR)

    pod, labels, records = release(namespace, deployment(first, "1"))
    assert pod.identity == before.identity, namespace.diagnostics()
    assert (response(pod), labels["version"], len(records)) == ("v2", "1", 3)
    assert replacements(namespace) == earlier

    pod, _, records = release(namespace, service("3"), deployment(second, "3"))
    assert (pod.uid != before.uid, records[-1]["method"]) == (True, "Rolled")
    assert "labels.version has changed, and the Service pinned selects" in records[-1]["message"]

    _, _, records = release(namespace, deployment(first, "4", hostname="other"))
    assert records[-1]["message"] == "spec.template.spec.hostname has changed"
