"""The twin of a pod whose app is stopped first."""

from dataclasses import replace

import pytest

from hotupgrade_api import pod_layout as layout
from hotupgrade_api.artifact import Artifact, OciScope, OciSource, Source
from hotupgrade_operator.admission.injection.inject import inject, inject_again, without_injection
from hotupgrade_operator.objects.kube.pod_resources import qos_class
from tests.worlds.admitted_pods import RUN, by_name, init_names, pod, record, what, without_empty

IMAGE = Artifact(source=Source(oci=OciSource(scope=OciScope.IMAGE)))
KEPT = replace(what(artifact=IMAGE), stop_first=True, kubernetes=(1, 33))
LIMITS = {"cpu": "4", "memory": "8Gi", "example.com/gpu": 1}
COMMAND = {"exec": {"command": ["pg_isready"]}, "timeoutSeconds": 3}
REQUEST = {"httpGet": {"path": "/", "port": 80}, "timeoutSeconds": 3}


def database(**more):
    return pod(
        resources={"requests": LIMITS, "limits": LIMITS},
        imagePullPolicy="Always",
        securityContext={"runAsUser": 999},
        env=[{"name": "PASSWORD", "value": "secret"}],
        volumeMounts=[{"name": "data", "mountPath": "/data"}],
        lifecycle={"preStop": {"exec": {"command": ["pg_ctl", "stop"]}}},
        **more,
    )


def parts(after):
    containers = [*after["spec"]["containers"], *after["spec"]["initContainers"]]
    return [by_name(containers, name) for name in ("web", "web-twin", layout.AGENT_CONTAINER)]


def test_keeper_has_nothing_of_the_app():
    _, keeper, agent = parts(inject(database(), KEPT))
    assert (keeper["image"], keeper["securityContext"]) == ("agent:1", agent["securityContext"])
    assert keeper["resources"]["limits"] == {"cpu": "100m", "memory": "48Mi"}
    assert all(each["name"].startswith("HOTUPGRADE_") for each in keeper["env"])
    assert all(each["name"].startswith("hotupgrade-") for each in keeper["volumeMounts"])
    assert "lifecycle" not in keeper


@pytest.mark.parametrize("before", [pod(), pod(resources={"requests": {"cpu": "1"}}), database()])
def test_pod_keeps_its_class(before):
    after = inject(before, KEPT)
    assert record(after).twin
    assert qos_class(after["spec"]) is qos_class(before["spec"])
    assert "resources" not in after["spec"]


@pytest.mark.parametrize("probe", [COMMAND, REQUEST])
@pytest.mark.parametrize("names", [(), ("startupProbe",), ("readinessProbe", "startupProbe")])
def test_agent_has_the_readiness_probe_and_all_can_be_removed(probe, names):
    before = database(livenessProbe=probe, **dict.fromkeys(names, probe))
    after = inject(before, KEPT)
    app, _, agent = parts(after)
    assert not {"readinessProbe", "startupProbe"} & app.keys()
    assert app["livenessProbe"]["exec"]["command"][1:3] == ["gate", "liveness"]
    words = agent["readinessProbe"]["exec"]["command"]
    assert words[1:3] == ["gate", "readiness"]
    assert any(word.startswith("--startup=") for word in words) is ("startupProbe" in names)
    assert agent["readinessProbe"].get("failureThreshold", 3) <= 3
    assert inject_again(after) == after
    assert without_empty(without_injection(after)["spec"]) == before["spec"]


@pytest.mark.parametrize(("hook", "parks"), [(["pg_ctl", "stop"], True), (["sleep", "5"], False)])
def test_clients_wait_from_the_start_of_a_hook_that_may_end_the_app(hook, parks):
    app = parts(inject(pod(lifecycle={"preStop": {"exec": {"command": hook}}}), KEPT))[0]
    words = app["lifecycle"]["preStop"]["exec"]["command"]
    assert (words == [RUN[0], "hook", "--park", "--", *hook]) is parks


def test_hook_of_kind_http_get_is_left_to_the_kubelet():
    hooks = {"preStop": {"httpGet": {"port": 80}}}
    assert parts(inject(pod(lifecycle=hooks), KEPT))[0]["lifecycle"] == hooks


def test_new_pod_still_pulls_but_a_restart_does_not():
    after = inject(database(), KEPT)
    puller = by_name(after["spec"]["initContainers"], layout.PULL_CONTAINER)
    assert (puller["image"], puller["imagePullPolicy"]) == ("app:1", "Always")
    assert parts(after)[0]["imagePullPolicy"] == "IfNotPresent"
    assert layout.PULL_CONTAINER not in init_names(inject(pod(), KEPT))


def test_image_is_pulled_when_the_launcher_is_there_and_with_the_keepers_resources():
    after = inject(database(), KEPT)
    assert init_names(after) == [layout.AGENT_CONTAINER, layout.PULL_CONTAINER]
    assert after["spec"]["initContainers"][1]["resources"] == parts(after)[1]["resources"]


def test_policy_that_demands_always_has_the_last_word():
    after = inject(database(), KEPT)
    parts(after)[0]["imagePullPolicy"] = "Always"
    again = inject_again(after)
    assert parts(again)[0]["imagePullPolicy"] == "Always"
    assert inject_again(again) == again


def test_pod_with_a_probe_that_cannot_be_gated_gets_no_keeper():
    found = record(inject(pod(livenessProbe={"tcpSocket": {"port": 1, "host": "db"}}), KEPT))
    assert (found.twin, found.stop_first, "no host" in found.no_twin) == ("", False, True)


@pytest.mark.parametrize("name", ["web-twin", layout.PULL_CONTAINER, layout.AGENT_CONTAINER])
def test_second_call_keeps_what_another_webhook_has_changed(name):
    def found(whole):
        own = by_name([*whole["spec"]["containers"], *whole["spec"]["initContainers"]], name)
        for part in ("env", "volumeMounts"):
            own[part] = sorted(own.get(part, []), key=str)
        return own

    after = inject(database(readinessProbe=REQUEST), KEPT)
    changed = found(after)
    changed["resources"] = {"requests": {"cpu": "300m", "memory": "125Mi"}}
    changed["securityContext"] = changed["securityContext"] | {"runAsGroup": 7}
    changed["env"].append({"name": "TRACES", "value": "on"})
    changed["volumeMounts"].append({"name": "traces", "mountPath": "/traces"})
    assert found(inject_again(after)) == found(after)


@pytest.mark.parametrize("stop_first", [True, False])
@pytest.mark.parametrize("name", ["startupProbe", "readinessProbe", "livenessProbe"])
def test_each_container_has_a_probe_if_the_app_had_one(stop_first, name):
    before = pod(**{name: REQUEST})
    after = inject(before, replace(KEPT, stop_first=stop_first))
    probes = (each["livenessProbe"] for each in parts(after))
    can_fail = [2**31 - 1 not in each.values() for each in probes]
    assert can_fail == [name != "readinessProbe", False, False]
    assert inject_again(after) == after
    (app,) = without_injection(after)["spec"]["containers"]
    assert {key for key in app if key.endswith("Probe")} == {name}
