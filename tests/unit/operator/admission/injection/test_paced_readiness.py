"""A pod with a twin turns unready at once when its liveness probe has restarted the app."""

import json
from dataclasses import replace

import pytest

from hotupgrade_api import pod_layout as layout
from hotupgrade_api.artifact import Artifact, OciScope, OciSource, Source
from hotupgrade_operator.admission.injection.inject import inject, inject_again, without_injection
from tests.worlds.admitted_pods import by_name, pod, record, what, without_empty

WHOLE = what(artifact=Artifact(source=Source(oci=OciSource(scope=OciScope.IMAGE))))
BOTH_WAYS = pytest.mark.parametrize("injection", [WHOLE, replace(WHOLE, stop_first=True)])
REQUEST = {"tcpSocket": {"port": 8080}, "timeoutSeconds": 2}
COMMAND = {"exec": {"command": ["check"]}, "timeoutSeconds": 2}
BOTH_KINDS = pytest.mark.parametrize("action", [REQUEST, COMMAND])
TIMES = {"initialDelaySeconds": 4, "periodSeconds": 7, "failureThreshold": 9, "successThreshold": 2}


def readiness(after):
    return by_name(after["spec"]["initContainers"], layout.AGENT_CONTAINER)["readinessProbe"]


@BOTH_WAYS
@BOTH_KINDS
def test_one_answer_of_the_gate_decides_and_the_gate_has_the_probes_times(injection, action):
    probe = readiness(inject(pod(readinessProbe=action | TIMES, livenessProbe=action), injection))
    assert [probe[key] for key in TIMES] == [4, 1, 1, 1]
    assert probe["timeoutSeconds"] > 4 + 9 * 7 + 2
    (word,) = (each for each in probe["exec"]["command"] if each.startswith("--pace="))
    assert json.loads(word.removeprefix("--pace=")) == TIMES | {"socket": layout.SOCKET_PATH}


@BOTH_WAYS
@BOTH_KINDS
def test_second_call_changes_nothing_and_removal_restores_the_probe(injection, action):
    before = pod(readinessProbe=action | TIMES, livenessProbe=action)
    after = inject(before, injection)
    assert inject_again(after) == after
    assert without_empty(without_injection(after)["spec"]) == before["spec"]
    after["metadata"]["annotations"] = {}
    assert without_injection(after)["spec"]["containers"][0]["readinessProbe"] == action | TIMES


def test_kubelet_still_sends_the_probe_of_an_app_that_it_never_restarts():
    assert readiness(inject(pod(readinessProbe=REQUEST | TIMES), WHOLE)) == REQUEST | TIMES


def test_pod_whose_probe_the_gate_cannot_send_gets_no_twin():
    other_host = {"httpGet": {"port": 80, "host": "other"}}
    after = inject(pod(readinessProbe=other_host, livenessProbe=REQUEST), WHOLE)
    assert "cannot be sent from inside" in record(after).no_twin
