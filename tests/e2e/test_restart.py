"""New configuration comes to the same pods: by request, by a changed object, and with Helm."""

import json
import uuid
from dataclasses import replace

import pytest

from hotupgrade_api.revision import restart_of
from tests.e2e import manifests
from tests.e2e.cluster import TIMEOUT
from tests.e2e.commands import plugin, run
from tests.e2e.followed_image import FOLLOWS, identities, rolled_out
from tests.e2e.load import Load
from tests.e2e.manifests import GO, Options
from tests.e2e.registry import PULL_SECRET, pull_secret
from tests.e2e.workload import response
from tools.go_tools import binary

QUICK = {"rollbackWindowSeconds": 0}


def with_config(workload):
    """The app reads the file `conf` of the ConfigMap `file` when it starts."""
    spec = workload["spec"]["template"]["spec"]
    source = {"configMap": {"name": "file"}}
    spec["volumes"].append({"name": "file", "projected": {"sources": [source]}})
    (app,) = spec["containers"]
    app["volumeMounts"].append({"name": "file", "mountPath": "/etc/app"})
    app["env"] = [{"name": "CONFIG_FILE", "value": "/etc/app/conf"}]
    return app


def answers(namespace, *paths):
    return {tuple(response(pod, path) for path in paths) for pod in namespace.pods("web")}


def until_restart_ends(namespace, last, reason):
    """last: the number of the restart before. A kubelet updates the volumes of a changed pod at
    once, and else after a minute."""

    def has_begun():
        change = {"metadata": {"annotations": {"test": str(uuid.uuid4())}}}
        for pod in namespace.pods("web"):
            namespace.cluster.patch("pod", namespace.name, pod.name, change)
        return namespace.status("web").restart.number > last

    namespace.until("a restart", has_begun)
    return namespace.until_condition("web", "Ready", reason)


def test_a_request_and_changed_objects_restart_the_same_pods(namespace):
    options = Options(replicas=2, handoff=QUICK)
    namespace.put("ConfigMap", "file", conf="one")
    namespace.put("ConfigMap", "settings", LEVEL="one")
    namespace.put("Secret", "login", t="one")
    resource = manifests.hot_upgrade("web", GO, options, None)
    resource["spec"]["restartOn"] = ["Secret"]
    workload = manifests.deployment("web", GO, options)
    app = with_config(workload)
    app["envFrom"] = [
        {"configMapRef": {"name": "settings"}},
        {"secretRef": {"name": "no", "optional": True}},
    ]
    app["env"].append(
        {"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "login", "key": "t"}}}
    )
    namespace.apply(resource, manifests.service("web"), workload)
    rolled_out(namespace)
    namespace.until_condition("web", "Ready", "Upgraded")
    namespace.until("the agents run", lambda: all(pod.revision for pod in namespace.pods("web")))
    before, paths = identities(namespace), ("/config", "/env?LEVEL", "/env?TOKEN")
    load = Load(namespace, "web")

    namespace.put("ConfigMap", "file", conf="two")
    namespace.put("ConfigMap", "settings", LEVEL="two")
    plugin(namespace, "restart", "web")
    plugin(namespace, "status", "web", "--wait", "--timeout=120")
    assert answers(namespace, *paths) == {("two", "two", "one")}

    last = namespace.status("web").restart.number
    namespace.put("Secret", "no", LEVEL="broken")
    failed = until_restart_ends(namespace, last, "ProcessExited")
    assert "a change of Secret no" in failed.message
    assert answers(namespace, *paths) == {("two", "two", "one")}

    last = namespace.status("web").restart.number
    namespace.put("Secret", "login", t="secret three")
    namespace.put("Secret", "no", LEVEL="three")
    until_restart_ends(namespace, last, "Upgraded")
    assert answers(namespace, *paths) == {("two", "three", "secret three")}
    report = load.stop()
    assert (identities(namespace), report.failed) == (before, 0), report
    assert "secret three" not in json.dumps(
        namespace.cluster.get("hotupgrade", namespace.name, "web")
    )

    stable = namespace.status("web").stable_revision
    namespace.kubectl("scale", "deployment/web", "--replicas=3")
    namespace.until(
        "a third pod", lambda: [p.revision for p in namespace.pods("web")] == [stable] * 3
    )
    assert restart_of(stable) == namespace.status("web").restart.number


@pytest.mark.long
def test_helm_brings_an_image_a_checksum_and_a_value_and_takes_a_bad_one_back(
    namespace, images, tmp_path
):
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text("{apiVersion: v2, name: web, version: 1.0.0}")
    options = Options(replicas=1, handoff=QUICK, pull_secrets=(PULL_SECRET,))

    def release(image, conf, level):
        server = replace(GO, image=image)
        resource = manifests.hot_upgrade("web", server, options, FOLLOWS)
        resource["spec"]["restartOn"] = ["PodTemplate"]
        workload = manifests.deployment("web", server, options)
        with_config(workload)["env"].append({"name": "LEVEL", "value": level})
        checksum = "{{ include (print $.Template.BasePath `/ConfigMap.yaml`) . | sha256sum }}"
        workload["spec"]["template"]["metadata"]["annotations"] = {"checksum/config": checksum}
        file = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "file"}}
        for each in (resource, workload, file | {"data": {"conf": conf}}):
            (tmp_path / f"templates/{each['kind']}.yaml").write_text(json.dumps(each))
        words = ("--install", "--rollback-on-failure", TIMEOUT)
        return run(namespace, binary("helm"), "upgrade", "web", tmp_path, *words)

    first, second = images.push("follow-1", "v2"), images.push("follow-2", "v4")
    namespace.apply(pull_secret())
    installed = release(first, "one", "info")
    assert installed.returncode == 0, installed.stderr
    namespace.until_condition("web", "Ready", "Upgraded")
    before, paths = identities(namespace), ("/", "/config", "/env?LEVEL")

    broken = release(first, "broken", "info")
    assert "has been rolled back" in broken.stderr, broken.stderr + namespace.diagnostics()
    assert answers(namespace, *paths) == {("v2", "one", "info")}
    upgraded = release(second, "two", "$$5")
    assert upgraded.returncode == 0, upgraded.stderr + namespace.diagnostics()
    assert answers(namespace, *paths) == {("v4", "two", "$5")}

    namespace.put("ConfigMap", "file", conf="three")
    namespace.kubectl("rollout", "restart", "deployment/web")
    rolled_out(namespace)
    assert answers(namespace, *paths) == {("v4", "three", "$5")}
    assert identities(namespace) == before
