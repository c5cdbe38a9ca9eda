"""The app's own postStart hook in a pod with a keeper."""

import json
from dataclasses import replace

import pytest

from hotupgrade_api import pod_layout as layout
from hotupgrade_api.artifact import Artifact, OciScope, OciSource, Source
from hotupgrade_operator.admission.injection.inject import inject, inject_again, without_injection
from hotupgrade_operator.objects.records.injection_record import record_of
from tests.worlds.admitted_pods import pod, what

WHOLE = what(artifact=Artifact(source=Source(oci=OciSource(scope=OciScope.IMAGE))))
KEPT = replace(WHOLE, stop_first=True)
WORDS = ["sh", "-c", "load $(cat /models) $$"]
COMMAND, SLEEP = {"exec": {"command": WORDS}}, {"sleep": {"seconds": 4}}
HOOK = [f"{layout.STORE_PATH}/{layout.LAUNCHER_FILE}", "hook"]
PROBE = {"tcpSocket": {"port": 8080}}


def variable_of(container):
    return next((e["value"] for e in container["env"] if e["name"] == layout.ENV_POST_START), None)


@pytest.mark.parametrize(("hook", "words"), [(COMMAND, WORDS), (SLEEP, [*HOOK, "--sleep", "4"])])
@pytest.mark.parametrize(
    ("probes", "option"),
    [({}, "--post-start"), ({"readinessProbe": PROBE, "startupProbe": PROBE}, "--ready")],
)
def test_launcher_gets_the_hook_and_removing_it_gives_the_hook_back(hook, words, probes, option):
    hooks = {"postStart": hook, "preStop": SLEEP}
    after = inject(pod(lifecycle=hooks, **probes), KEPT)
    app, *_, keeper = after["spec"]["containers"]
    assert keeper["name"] == record_of(after).twin
    assert app["lifecycle"]["postStart"]["exec"]["command"][:3] == [*HOOK, option]
    assert json.loads(variable_of(app)) == words
    assert "$" not in variable_of(app), "the kubelet expands a variable, but not a hook"
    assert (variable_of(keeper), keeper.get("lifecycle")) == (None, None)
    assert inject_again(after) == after
    plain = without_injection(after)["spec"]["containers"][0]
    assert (plain["lifecycle"], variable_of({"env": [], **plain})) == (hooks, None)


def test_hook_of_a_later_webhook_takes_its_place():
    after = inject(pod(lifecycle={"postStart": SLEEP}), KEPT)
    after["spec"]["containers"][0]["lifecycle"] = {"postStart": COMMAND}
    assert json.loads(variable_of(inject_again(after)["spec"]["containers"][0])) == WORDS


def test_app_without_a_hook_gets_no_variable():
    app = inject(pod(readinessProbe=PROBE), KEPT)["spec"]["containers"][0]
    assert variable_of(app) is None


@pytest.mark.parametrize(
    ("hook", "injection", "why"),
    [({"httpGet": {"port": 80}}, KEPT, "would wait with the clients"), (SLEEP, WHOLE, "only when")],
)
def test_other_hooks_leave_the_pod_without_a_twin(hook, injection, why):
    after = inject(pod(lifecycle={"postStart": hook}), injection)
    assert why in record_of(after).no_twin
    assert after["spec"]["containers"][0]["lifecycle"] == {"postStart": hook}
