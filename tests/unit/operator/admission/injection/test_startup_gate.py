"""The startup probe of a pod with a twin, which the gates of the other probes run."""

import json
from dataclasses import replace

import pytest

from hotupgrade_api import pod_layout as layout
from hotupgrade_api.artifact import Artifact, OciScope, OciSource, Source
from hotupgrade_operator.admission.injection.inject import inject, inject_again, without_injection
from tests.worlds.admitted_pods import by_name, pod, what, without_empty

WHOLE = what(artifact=Artifact(source=Source(oci=OciSource(scope=OciScope.IMAGE))))
BOTH_WAYS = pytest.mark.parametrize("injection", [WHOLE, replace(WHOLE, stop_first=True)])
REQUEST = {"tcpSocket": {"port": 8080}, "timeoutSeconds": 2}
COMMAND = {"exec": {"command": ["check", "$(DB)", "$$"]}, "timeoutSeconds": 2}
AN_HOUR = {"initialDelaySeconds": 20, "periodSeconds": 10, "failureThreshold": 358}


def probed(**probes):
    return pod(env=[{"name": "DB", "value": "shop"}], **probes)


def parts(after):
    spec = after["spec"]
    return spec["containers"][0], by_name(spec["initContainers"], layout.AGENT_CONTAINER)


def startup_in(action):
    (word,) = (each for each in action["exec"]["command"] if each.startswith("--startup="))
    assert "$" not in word, "the kubelet would expand it"
    return json.loads(word.removeprefix("--startup="))


@BOTH_WAYS
def test_liveness_keeps_its_own_delay(injection):
    alive = REQUEST | {"initialDelaySeconds": 3}
    app, _ = parts(inject(probed(startupProbe=REQUEST | AN_HOUR, livenessProbe=alive), injection))
    assert app["livenessProbe"]["initialDelaySeconds"] == 3
    assert {"--delay=20", "--limit=3600", "--port=8080"} <= {*startup_in(app["livenessProbe"])}


@BOTH_WAYS
def test_app_without_a_liveness_probe_is_restarted_if_it_never_starts(injection):
    app, _ = parts(inject(probed(startupProbe=COMMAND | AN_HOUR), injection))
    assert "initialDelaySeconds" not in app["livenessProbe"]
    assert startup_in(app["livenessProbe"])[-4:] == ["--", "check", "shop", "$"]


@BOTH_WAYS
def test_pod_is_not_ready_before_its_startup_probe_has_passed(injection):
    app, agent = parts(inject(probed(startupProbe=COMMAND, readinessProbe=REQUEST), injection))
    assert "--remote=2" in startup_in(agent["readinessProbe"])
    assert "--remote=2" not in startup_in(app["lifecycle"]["postStart"])


@BOTH_WAYS
def test_startup_probe_alone_does_not_hide_a_restart_for_its_whole_time(injection):
    app, agent = parts(inject(probed(startupProbe=COMMAND | AN_HOUR), injection))
    probe = agent["readinessProbe"]
    assert "--limit=3600" in startup_in(probe)
    (pace,) = (each for each in probe["exec"]["command"] if each.startswith("--pace="))
    times = json.loads(pace.removeprefix("--pace="))
    seconds = times["periodSeconds"] * times["failureThreshold"]
    assert f"--limit={seconds + 5}" in app["lifecycle"]["postStart"]["exec"]["command"]
    assert seconds <= 20


def test_liveness_waits_for_the_whole_startup_time_if_the_gate_cannot_send_a_probe():
    other_host = {"httpGet": {"port": 80, "host": "other"}}
    probes = {"readinessProbe": REQUEST, "livenessProbe": REQUEST}
    app, _ = parts(inject(probed(startupProbe=other_host | AN_HOUR, **probes), WHOLE))
    assert app["livenessProbe"] == REQUEST | {"initialDelaySeconds": 3600}


@BOTH_WAYS
@pytest.mark.parametrize("startup", [REQUEST, COMMAND])
@pytest.mark.parametrize("ready", [None, REQUEST, COMMAND])
@pytest.mark.parametrize("alive", [None, REQUEST, COMMAND])
def test_second_call_changes_nothing_and_removal_restores_the_pod(injection, startup, ready, alive):
    probes = {"startupProbe": startup, "readinessProbe": ready, "livenessProbe": alive}
    before = probed(**{name: probe for name, probe in probes.items() if probe})
    after = inject(before, injection)
    assert inject_again(after) == after
    assert without_empty(without_injection(after)["spec"]) == before["spec"]
