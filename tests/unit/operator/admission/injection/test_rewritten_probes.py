"""Istio redirects probes and hooks to its proxy, and we move them. In any order of the two
webhooks, the proxy knows each path that the kubelet calls."""

import copy
import json
from dataclasses import replace

import pytest

from hotupgrade_api.artifact import Artifact, OciScope, OciSource, Source
from hotupgrade_api.pod_layout import METRICS_PORT
from hotupgrade_operator.admission.injection.inject import (
    inject,
    inject_again,
    is_injected,
    without_injection,
)
from hotupgrade_operator.objects.kube.service_mesh import ISTIO_PATHS, ISTIO_PROBERS
from tests.worlds.admitted_pods import NATIVE_PROXY, by_name, pod, what

WHOLE = what(artifact=Artifact(source=Source(oci=OciSource(scope=OciScope.IMAGE))))
STATUS_PORT = 15020
FIELDS = ("startupProbe", "readinessProbe", "livenessProbe", "preStop")


def probed(fields):
    actions = {name: {"httpGet": {"path": f"/{name}", "port": 8080}} for name in fields}
    hooks = {"lifecycle": {"preStop": actions.pop("preStop")}} if "preStop" in actions else {}
    return pod(**actions, **hooks)


def requests(found):
    """Container, field and request of each probe and hook of kind httpGet."""
    for container in (*found["spec"]["initContainers"], *found["spec"]["containers"]):
        for field, action in (container | container.get("lifecycle", {})).items():
            if field in ISTIO_PATHS and "httpGet" in action:
                yield container["name"], field, action["httpGet"]


def probers(found):
    return by_name(found["spec"]["initContainers"], "istio-proxy")["env"][0]


def istio(before):
    """Notes the requests that do not call its proxy yet, keeps earlier notes, and renames all."""
    after = json.loads(json.dumps(before))
    init = after["spec"].setdefault("initContainers", [])
    if not any(each["name"] == "istio-proxy" for each in init):
        init.insert(0, {**NATIVE_PROXY, "env": [{"name": ISTIO_PROBERS, "value": "{}"}]})
    known = json.loads(probers(after)["value"])
    for container, field, request in requests(after):
        path = ISTIO_PATHS[field].format(container)
        if request["port"] != STATUS_PORT:
            known.setdefault(path, {"httpGet": copy.copy(request)})
        request |= {"path": path, "port": STATUS_PORT}
    probers(after)["value"] = json.dumps(known)
    return after


def called(found):
    """The app's path for each request. Raises KeyError for one that the proxy does not know."""
    known = json.loads(probers(found)["value"])
    return {
        (container, field): known[request["path"]]["httpGet"]["path"]
        if request["port"] != METRICS_PORT  # the mesh leaves that port alone
        else request["path"]
        for container, field, request in requests(found)
    }


@pytest.mark.parametrize("order", ["IO", "IOI", "IOIO", "OI", "OIO", "OIOI"])
@pytest.mark.parametrize("fields", [FIELDS, FIELDS[:1], FIELDS[1:2]])
@pytest.mark.parametrize("injection", [WHOLE, replace(WHOLE, stop_first=True)])
def test_kubelet_reaches_the_same_paths_as_without_a_mesh(order, fields, injection):
    found = probed(fields)
    plain = {
        (name, field): each["path"] for name, field, each in requests(inject(found, injection))
    }
    for webhook in order:
        if webhook == "I":
            found = istio(found)
        else:
            found = inject_again(found) if is_injected(found) else inject(found, injection)
    assert called(found) == plain


def test_pod_that_loses_its_twin_between_two_calls_of_istio_keeps_its_probe():
    found = istio(without_injection(istio(inject(probed(FIELDS[1:2]), WHOLE))))
    assert called(found) == {("web", "readinessProbe"): "/readinessProbe"}
