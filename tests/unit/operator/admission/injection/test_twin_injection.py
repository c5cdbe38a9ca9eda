"""The twin in a pod's spec: what it is, which pods get none, and how it is removed again."""

import copy
import json
from dataclasses import replace

import pytest

from hotupgrade_api import pod_layout as layout
from hotupgrade_api.artifact import Artifact, OciScope, OciSource, Source
from hotupgrade_api.handoff import Handoff, HandoffMode, Signalling, SignalProfile
from hotupgrade_api.twin import ANNOTATION_APP, ANNOTATION_TWIN
from hotupgrade_operator.admission.injection.file_containers import image_checker
from hotupgrade_operator.admission.injection.inject import (
    fits,
    inject,
    inject_again,
    pod_patch,
    without_injection,
)
from hotupgrade_operator.admission.injection.twin_container import APP_ARMOR, has_first_image
from hotupgrade_operator.objects.kube.limit_range import Range
from hotupgrade_operator.objects.kube.pod_resources import qos_class
from tests.worlds.admitted_pods import RUN, by_name, pod, record, what

IMAGE = Artifact(source=Source(oci=OciSource(scope=OciScope.IMAGE)))
WHOLE = what(artifact=IMAGE)
LIMITS = {"cpu": "1", "memory": "256Mi"}
BURSTABLE = {"requests": {"cpu": "100m", "memory": "64Mi"}, "limits": LIMITS}
GUARANTEED = {"requests": LIMITS, "limits": LIMITS}
ZERO = {"cpu": "0", "memory": "0"}
READY = {"httpGet": {"path": "/ready", "port": "http"}, "periodSeconds": 2, "timeoutSeconds": 1}
STARTUP = {"tcpSocket": {"port": "http"}, "periodSeconds": 5, "failureThreshold": 12}
HOOK = [RUN[0], "hook"]


def served(**more):
    return pod(ports=[{"name": "http", "containerPort": 8080}], **more)


def full(resources=BURSTABLE):
    return served(
        resources=resources,
        imagePullPolicy="Always",
        env=[{"name": "CPUS", "valueFrom": {"resourceFieldRef": {"resource": "limits.cpu"}}}],
        volumeMounts=[{"name": "config", "mountPath": "/etc/web.conf", "subPath": "web.conf"}],
        readinessProbe=READY,
        startupProbe=STARTUP,
        livenessProbe={"exec": {"command": ["alive"]}, "timeoutSeconds": 1},
        lifecycle={"preStop": {"sleep": {"seconds": 5}}},
    )


def parts(after):
    """The app's container, the twin and the agent's."""
    spec = after["spec"]
    app, twin = (by_name(spec["containers"], name) for name in ("web", "web-twin"))
    return app, twin, by_name(spec["initContainers"], layout.AGENT_CONTAINER)


def variables(container):
    return {each["name"]: each.get("value", each.get("valueFrom")) for each in container["env"]}


def volume_at(container, path):
    return next(m["name"] for m in container["volumeMounts"] if m["mountPath"] == path)


def test_twin_is_a_copy_of_the_app_with_a_socket_of_its_own():
    before = full()
    before["metadata"]["annotations"] = {f"{APP_ARMOR}web": "localhost/web"}
    after = inject(before, WHOLE)
    app, twin, agent = parts(after)
    annotations = after["metadata"]["annotations"]
    assert (after["spec"]["containers"][-1], record(after).twin) == (twin, "web-twin")
    assert not twin.keys() & {"ports", "readinessProbe", "startupProbe"}
    assert twin["livenessProbe"]["initialDelaySeconds"] == 2**31 - 1
    assert (twin["command"], twin["image"]) == (app["command"], "app:1")
    assert (app["imagePullPolicy"], twin["imagePullPolicy"]) == ("Always", "IfNotPresent")
    assert variables(twin)["CPUS"]["resourceFieldRef"]["containerName"] == "web"
    assert annotations[f"{APP_ARMOR}web-twin"] == "localhost/web"
    for container, role, annotation in (
        (app, "app", ANNOTATION_APP),
        (twin, "twin", ANNOTATION_TWIN),
    ):
        found = variables(container)
        assert (found[layout.ENV_ROLE], found[layout.ENV_IMAGE]) == (role, "app:1")
        path = found[layout.ENV_CONTAINER_VERSION]["fieldRef"]["fieldPath"]
        assert (path, annotations[annotation]) == (f"metadata.annotations['{annotation}']", "{}")
    assert volume_at(app, layout.SOCKET_DIR) == volume_at(agent, layout.SOCKET_DIR)
    assert volume_at(twin, layout.SOCKET_DIR) == volume_at(agent, layout.TWIN_SOCKET_DIR)
    assert volume_at(twin, layout.SOCKET_DIR) != volume_at(app, layout.SOCKET_DIR)
    assert by_name(after["spec"]["volumes"], layout.TWIN_SOCKET_VOLUME)["emptyDir"]
    assert variables(agent)[layout.ENV_TWIN_SOCKET] == layout.TWIN_SOCKET_PATH


def test_probes_move_and_the_dark_probe_keeps_them():
    app, twin, agent = parts(inject(full(), WHOLE))
    plain = by_name(inject(full(), what())["spec"]["initContainers"], layout.AGENT_CONTAINER)
    assert not app.keys() & {"readinessProbe", "startupProbe"}
    assert '"periodSeconds":2,' in " ".join(agent["readinessProbe"]["exec"]["command"])
    dark = layout.ENV_DEFAULT_HEALTH
    assert variables(agent)[dark] == variables(plain)[dark]
    sleep = {"preStop": {"exec": {"command": [*HOOK, "--sleep", "5"]}}}
    assert twin["lifecycle"] == sleep
    assert app["lifecycle"]["preStop"] == sleep["preStop"]


def test_startup_probe_that_the_gate_cannot_send_keeps_a_new_pod_unready_and_never_fails_later():
    other_host = {"tcpSocket": {"port": 8080, "host": "db"}}
    startup = {**STARTUP, **other_host, "terminationGracePeriodSeconds": 1}
    _, _, agent = parts(inject(served(startupProbe=startup), WHOLE))
    expected = {**other_host, "periodSeconds": 5, "failureThreshold": 2**31 - 1}
    assert agent["readinessProbe"] == expected


def get(**action):
    return {"readinessProbe": {"httpGet": {"port": 8080, **action}}}


@pytest.mark.parametrize(
    ("probes", "options"),
    [
        ({}, None),
        (get(host="10.0.0.1"), None),
        ({"readinessProbe": READY}, ["--limit=7", "--path=/ready"]),
        ({"startupProbe": STARTUP}, ["--limit=15"]),
        (get(scheme="HTTPS"), ["--limit=31"]),
        ({"readinessProbe": {"grpc": {"port": 8080}}}, ["--limit=31"]),
        (
            get(path="a b?c=%20", httpHeaders=[{"name": "Host", "value": "shop"}]),
            ["--limit=31", "--path=/a%20b?c=%20", "--header=Host: shop"],
        ),
    ],
)
def test_app_waits_for_its_probe_after_a_crash(probes, options):
    app, _, _ = parts(inject(served(**probes), WHOLE))
    words = options and [*HOOK, "--ready", "8080", "--delay=0", "--timeout=1", *options]
    assert app.get("lifecycle") == (words and {"postStart": {"exec": {"command": words}}})


def container_range(**amounts):
    return (Range(type="Container", **amounts),)


@pytest.mark.parametrize(
    ("resources", "ranges", "requests"),
    [
        ({}, (), None),
        ({"requests": {"cpu": "1"}}, (), {"cpu": "0"}),
        ({"limits": {"memory": "1Gi"}}, (), {"memory": "0"}),
        (BURSTABLE, (), ZERO),
        (GUARANTEED, (), ZERO),
        ({"limits": LIMITS}, (), ZERO),
        (BURSTABLE, container_range(min={"cpu": "50m"}), {**ZERO, "cpu": "50m"}),
        (GUARANTEED, container_range(min={"cpu": "50m"}), {**ZERO, "cpu": "50m"}),
        (BURSTABLE, container_range(max_limit_request_ratio={"cpu": 10}), {**ZERO, "cpu": "100m"}),
    ],
)
def test_twin_requests_the_least_and_the_qos_class_stays(resources, ranges, requests):
    before = pod(resources=resources)
    after = inject(before, replace(WHOLE, limit_ranges=ranges))
    found = parts(after)[1].get("resources", {})
    assert (found.get("requests"), found.get("limits")) == (requests, resources.get("limits"))
    assert qos_class(after["spec"]) is qos_class(before["spec"])
    assert fits(after, ranges)


def test_app_and_twin_share_the_memory_of_a_pod_with_a_limit():
    after = inject(pod(resources=GUARANTEED), WHOLE)
    assert after["spec"]["resources"]["limits"]["cpu"] == "1200m"
    own = pod()
    own["spec"]["resources"] = {"limits": {"memory": "256Mi"}}
    for injected, shared in ((after, True), (inject(own, WHOLE), True), (inject(full(), WHOLE), 0)):
        app, twin, _ = parts(injected)
        found = [int(variables(each).get(layout.ENV_SHARED_MEMORY, 0)) for each in (app, twin)]
        assert found[0] == found[1]
        assert found[0] >= 256 << 20 if shared else found[0] == 0
    assert variables(parts(after)[0])[layout.ENV_SHARED_MEMORY] == str(256 << 20)


EXEC = {"exec": {"command": ["true"]}}
SIGNAL = Handoff(mode=HandoffMode.SIGNAL, signal=Signalling(profile=SignalProfile.NGINX))
TAKEN = pod()
TAKEN["spec"]["initContainers"] = [{"name": "web-twin", "image": "other"}]
TIGHT = pod(resources={"requests": {"cpu": "100m"}})
TIGHT["spec"]["resources"] = {"requests": {"cpu": "100m"}}


@pytest.mark.parametrize(
    ("before", "change", "why"),
    [
        (pod(), {"whole_images": False}, "images.whole"),
        (pod(), {"spec": what(artifact=IMAGE, handoff=SIGNAL).spec}, "mode Signal"),
        (TAKEN, {}, "web-twin is that of another container"),
        (pod(resources={"limits": {"nvidia.com/gpu": 1}}), {}, "nvidia.com/gpu"),
        (pod(resources={"limits": {"hugepages-2Mi": "2Mi"}}), {}, "hugepages-2Mi"),
        (pod(resources={"claims": [{"name": "gpu"}]}), {}, "resources.claims"),
        (pod(lifecycle={"postStart": EXEC}), {}, "postStart"),
        (pod(lifecycle={"preStop": {"httpGet": {"port": 80}}}), {}, "preStop hook of kind httpGet"),
        (pod(restartPolicyRules=[{"action": "RestartAllContainers"}]), {}, "all containers"),
        (pod(resources=GUARANTEED), {"kubernetes": (1, 35)}, "before 1.36"),
        (pod(resources=GUARANTEED), {"kubernetes": None}, "cannot read the version"),
        (full(), {"limit_ranges": (Range(type="Pod", max={"cpu": 2}),)}, "allow 2200m or more"),
        (
            full(),
            {"limit_ranges": (Range(type="Pod", max_limit_request_ratio={"cpu": 12}),)},
            "12 times",
        ),
        (TIGHT, {"limit_ranges": container_range(min={"cpu": "100m"})}, "has no room"),
    ],
)
def test_pod_that_cannot_have_a_twin_is_injected_without_one(before, change, why):
    injection = replace(WHOLE, **change)
    after = inject(before, injection)
    assert why in record(after).no_twin
    assert record(after).twin == ""
    plain = what(
        handoff=injection.spec.handoff, artifact=Artifact(source=Source(oci=OciSource()))
    ).spec
    assert after["spec"] == inject(before, replace(injection, spec=plain))["spec"]
    assert inject_again(after) == after


def test_launcher_that_serves_runs_a_probe_of_kind_exec():
    probe = {"exec": {"command": ["sh", "-c", "ping $(DB) $$(date)"]}, "timeoutSeconds": 4}
    before = pod(env=[{"name": "DB", "value": "shop"}], readinessProbe=probe)
    after = inject(before, WHOLE)
    app, _, agent = parts(after)
    words = agent["readinessProbe"]["exec"]["command"]
    assert words[-5:] == ["--remote=4", "--", "sh", "-c", "ping shop $$(date)"]
    hook = app["lifecycle"]["postStart"]["exec"]["command"]
    assert (hook[2:4], hook[-1]) == (["--ready", "0"], "ping shop $(date)")
    assert inject_again(after) == after
    assert without_injection(after)["spec"]["containers"][0]["readinessProbe"] == probe


def test_burstable_pod_has_a_twin_in_an_old_cluster():
    assert record(inject(full(), replace(WHOLE, kubernetes=(1, 34)))).twin


@pytest.mark.parametrize("before", [full(), full(GUARANTEED), served(startupProbe=STARTUP), pod()])
def test_second_call_changes_nothing_and_removal_restores_the_pod(before):
    after = inject(before, WHOLE)
    assert inject_again(after) == after
    removed, plain = without_injection(after), without_injection(inject(before, what()))
    assert removed["spec"] == plain["spec"]
    assert removed["metadata"]["annotations"].keys() == plain["metadata"]["annotations"].keys()
    gone = {"op": "remove", "path": "/spec/resources"}
    assert (gone in pod_patch(after, removed)) == ("resources" in after["spec"])


def test_twin_follows_what_a_later_webhook_does_to_the_app():
    after = inject(full(GUARANTEED), WHOLE)
    app = parts(after)[0]
    app |= {"image": "mirror/app:1", "securityContext": {"runAsUser": 7}}
    app["env"].append({"name": "TRACES", "value": "on"})
    app["volumeMounts"].append({"name": "vault", "mountPath": "/vault"})
    logs = {"name": "logs", "image": "logs", "env": [*app["env"]], "resources": GUARANTEED}
    after["spec"]["containers"].append(logs)
    again = inject_again(after)
    twin = again["spec"]["containers"][-1]
    assert [each["name"] for each in again["spec"]["containers"]] == ["web", "logs", "web-twin"]
    assert (twin["image"], twin["securityContext"]) == ("mirror/app:1", {"runAsUser": 7})
    assert (variables(twin)["TRACES"], variables(twin)[layout.ENV_IMAGE]) == ("on", "app:1")
    assert volume_at(twin, "/vault") == "vault"
    assert again["spec"]["resources"]["limits"]["cpu"] == "2200m"


def test_twin_keeps_an_autoscalers_requests_and_a_forced_pull_but_has_the_apps_limits():
    after = inject(served(resources={"limits": {"cpu": "1", "memory": "1Gi"}}), WHOLE)
    requests = {"cpu": "2", "memory": "125Mi"}
    parts(after)[1].update(
        resources={"requests": requests, "limits": requests}, imagePullPolicy="Always"
    )
    twin = parts(inject_again(after))[1]
    assert twin["resources"] == {"requests": requests, "limits": {"cpu": "2", "memory": "1Gi"}}
    assert twin["imagePullPolicy"] == "Always"


def test_twin_is_removed_if_a_later_webhook_adds_a_device():
    after = inject(full(), WHOLE)
    parts(after)[0]["resources"] = {"limits": {"example.com/card": 1}}
    again = inject_again(after)
    (app,) = again["spec"]["containers"]
    assert (app["readinessProbe"], record(again).twin) == (READY, "")
    assert "example.com/card" in record(again).no_twin


def test_probe_that_istio_redirected_stays_redirected():
    after = inject(served(readinessProbe=READY), WHOLE)
    proxy = {"path": "/app-health/hotupgrade-agent/readyz", "port": 15020}
    parts(after)[2]["readinessProbe"]["httpGet"] = proxy
    assert parts(inject_again(after))[2]["readinessProbe"] == {**READY, "httpGet": proxy}
    (app,) = without_injection(after)["spec"]["containers"]
    assert app["readinessProbe"] == {**READY, "httpGet": proxy}


def test_copy_of_an_upgraded_pod_begins_with_its_own_image():
    after = inject(full(), WHOLE)
    assert has_first_image(after)
    parts(after)[0]["image"] = "app:2"
    after["metadata"]["annotations"][ANNOTATION_APP] = '{"revision":"3fa9","upgrade":"u1"}'
    assert not has_first_image(after)
    fresh = inject(without_injection(after), WHOLE)
    assert has_first_image(fresh)
    assert [variables(each)[layout.ENV_IMAGE] for each in parts(fresh)[:2]] == ["app:2"] * 2


def test_copy_without_annotations_loses_its_twin_and_keeps_its_probe():
    after = copy.deepcopy(inject(full(), WHOLE))
    after["metadata"]["annotations"] = {}
    (app,) = without_injection(after)["spec"]["containers"]
    assert app["readinessProbe"]["httpGet"] == {"path": "/ready", "port": 8080}


def test_image_is_checked_with_the_user_and_the_mount_points_of_the_app():
    before = full()
    before["spec"]["containers"][0] |= {"workingDir": "/$(A)", "securityContext": {"runAsUser": 7}}
    checker = image_checker("c", "app:2", parts(inject(before, WHOLE))[0], ["/etc/web.conf"])
    assert checker["command"][:2] == [RUN[0], "fits"]
    assert json.loads(checker["command"][2]) == {
        "files": ["/etc/web.conf"],
        "folders": [layout.SOCKET_DIR, layout.STORE_PATH],
        "workDir": "/$$(A)",
    }
    assert checker["securityContext"]["runAsUser"] == 7
    assert [mount["readOnly"] for mount in checker["volumeMounts"]] == [True]
