"""Admission policies restrict which parts of routes and Services the operator may change.

All changes are dry runs.
"""

import json

import pytest

from hotupgrade_api.resource import LABEL_NAME, LABEL_REVISION
from hotupgrade_operator.features.routes.original_weights import ANNOTATION
from tests.e2e.cluster import Object
from tests.e2e.namespace import AS_OPERATOR, Namespace

NOTE, REVISION = ANNOTATION.replace("/", "~1"), LABEL_REVISION.replace("/", "~1")
ISTIO, GATEWAY = "networking.istio.io/v1", "gateway.networking.k8s.io/v1"
VIRTUAL, RULE, ROUTE, SERVICE = "virtualservice", "destinationrule", "httproute", "service"
SELECTOR, LABELS = f"/spec/selector/{REVISION}", "/spec/subsets/0/labels"
THIRD = f"/spec/subsets/2/labels/{REVISION}"
DESTINATIONS = [
    {"destination": {"host": "web", "subset": subset}, "weight": weight}
    for subset, weight in (("stable", 90), ("canary", 0), ("blue", 10))
]
PAIRS = [
    {"route": [{"destination": {"host": h, "subset": s}, "weight": 50} for h, s in pair]}
    for pair in ((("web", "v1"), ("web", "v2")), (("web", "v1"), ("cart", "v2")))
]
VERSIONS = [
    {"name": "v1", "labels": {"version": "a"}},
    {"name": "v2", "labels": {"version": "a", "app": "web"}},
    {"name": "v3", "labels": {"version": "b", LABEL_REVISION: "x"}},
]
BACKENDS = [{"name": name, "port": 80, "weight": 1} for name in ("stable", "canary")]


def whole(version: str, kind: str, spec: Object, name: str = "web", **labels: str) -> Object:
    metadata: Object = {"name": name, "labels": {"app": "web", **labels}}
    metadata["annotations"] = {"team": "x"}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}


def selecting(name: str, **labels: str) -> Object:
    spec = {"selector": {"app": "web"}, "ports": [{"port": 80}]}
    return whole("v1", "Service", spec, name, **labels)


OBJECTS = [
    whole(
        ISTIO,
        "VirtualService",
        {"hosts": ["*"], "http": [{"name": "a", "timeout": "9s", "route": DESTINATIONS}]},
    ),
    whole(
        ISTIO,
        "DestinationRule",
        {
            "host": "web",
            "subsets": [
                {"name": "stable", "labels": {"app": "web", LABEL_REVISION: "x"}},
                {"name": "blue", "labels": {"app": "blue"}},
            ],
        },
    ),
    whole(
        GATEWAY, "HTTPRoute", {"hostnames": ["a.example.com"], "rules": [{"backendRefs": BACKENDS}]}
    ),
    whole(ISTIO, "VirtualService", {"hosts": ["*"], "http": PAIRS}, "pairs"),
    whole(ISTIO, "DestinationRule", {"host": "web", "subsets": VERSIONS}, "versions"),
    selecting("web", **{LABEL_NAME: "web"}),
    selecting("others"),
]

# Kind, name, operation, path, value.
Change = tuple[str, str, str, str, object]
ALLOWED: dict[str, Change] = {
    "weights of a VirtualService": (VIRTUAL, "web", "add", "/spec/http/0/route/1/weight", 50),
    "a weight taken out": (VIRTUAL, "web", "remove", "/spec/http/0/route/1/weight", None),
    "weights of two subsets": (VIRTUAL, "pairs", "add", "/spec/http/0/route/1/weight", 10),
    "one of two subsets of the same pods": (RULE, "versions", "add", f"{LABELS}/{REVISION}", "y"),
    "any subset that selects all": (RULE, "versions", "remove", THIRD, None),
    "the record on one": (VIRTUAL, "web", "add", f"/metadata/annotations/{NOTE}", "{}"),
    "what a subset selects": (RULE, "web", "add", f"{LABELS}/{REVISION}", "y"),
    "a subset that selects all": (RULE, "web", "remove", f"{LABELS}/{REVISION}", None),
    "a subset that is missing": (
        *(RULE, "web", "add", "/spec/subsets/-"),
        {"name": "canary", "labels": {LABEL_REVISION: "y"}},
    ),
    "weights of an HTTPRoute": (ROUTE, "web", "add", "/spec/rules/0/backendRefs/1/weight", 50),
    "the record on that": (ROUTE, "web", "add", f"/metadata/annotations/{NOTE}", "{}"),
    "what a Service selects": (SERVICE, "web", "add", SELECTOR, "y"),
}
WEIGHTS, BACKENDS_ONLY = "only weights of the subsets stable and canary", "only weights of backends"
SUBSETS, SELECTORS = "only the label hotupgrade.io/revision of the", "revision of its selector"
METADATA, RECORD = "metadata", "only the annotation hotupgrade.io/traffic"
REFUSED: dict[str, tuple[Change, str]] = {
    "a host": ((VIRTUAL, "web", "add", "/spec/hosts/-", "b.example.com"), WEIGHTS),
    "gateways": ((VIRTUAL, "web", "add", "/spec/gateways", ["g"]), WEIGHTS),
    "a route more": (
        (VIRTUAL, "web", "add", "/spec/http/-", {"route": DESTINATIONS[:1]}),
        WEIGHTS,
    ),
    "a route less": ((VIRTUAL, "web", "remove", "/spec/http", None), WEIGHTS),
    "a mirror": ((VIRTUAL, "web", "add", "/spec/http/0/mirror", {"host": "evil"}), WEIGHTS),
    "a time-out": ((VIRTUAL, "web", "remove", "/spec/http/0/timeout", None), WEIGHTS),
    "where a route leads": (
        (VIRTUAL, "web", "add", "/spec/http/0/route/0/destination/host", "evil"),
        WEIGHTS,
    ),
    "the weight of another subset": (
        (VIRTUAL, "web", "add", "/spec/http/0/route/2/weight", 50),
        WEIGHTS,
    ),
    "weights of two hosts": ((VIRTUAL, "pairs", "add", "/spec/http/1/route/1/weight", 9), WEIGHTS),
    "the subset of another workload": ((RULE, "versions", "add", THIRD, "y"), SUBSETS),
    "a destination more": (
        (VIRTUAL, "web", "add", "/spec/http/0/route/-", DESTINATIONS[0]),
        WEIGHTS,
    ),
    "headers of one": (
        (VIRTUAL, "web", "add", "/spec/http/0/route/0/headers", {"request": {"remove": ["a"]}}),
        WEIGHTS,
    ),
    "another annotation": ((VIRTUAL, "web", "add", "/metadata/annotations/team", "y"), RECORD),
    "a label": ((VIRTUAL, "web", "add", "/metadata/labels/team", "y"), RECORD),
    "a policy of traffic": (
        (RULE, "web", "add", "/spec/trafficPolicy", {"tls": {"mode": "DISABLE"}}),
        SUBSETS,
    ),
    "the host of a rule": ((RULE, "web", "add", "/spec/host", "evil"), SUBSETS),
    "another label of a subset": ((RULE, "web", "add", f"{LABELS}/app", "evil"), SUBSETS),
    "no label of a subset": ((RULE, "web", "remove", f"{LABELS}/app", None), SUBSETS),
    "what another subset selects": (
        (RULE, "web", "add", f"/spec/subsets/1/labels/{REVISION}", "y"),
        SUBSETS,
    ),
    "the name of a subset": ((RULE, "web", "add", "/spec/subsets/1/name", "canary"), SUBSETS),
    "a subset less": ((RULE, "web", "remove", "/spec/subsets/1", None), SUBSETS),
    "another subset": (
        (RULE, "web", "add", "/spec/subsets/-", {"name": "c", "labels": {LABEL_REVISION: "y"}}),
        SUBSETS,
    ),
    "a subset of other pods": (
        (RULE, "web", "add", "/spec/subsets/-", {"name": "canary", "labels": {"app": "evil"}}),
        SUBSETS,
    ),
    "an annotation of a rule": (
        (RULE, "web", "add", f"/metadata/annotations/{NOTE}", "{}"),
        METADATA,
    ),
    "a hostname": ((ROUTE, "web", "add", "/spec/hostnames/-", "b.example.com"), BACKENDS_ONLY),
    "a parent": ((ROUTE, "web", "add", "/spec/parentRefs", [{"name": "g"}]), BACKENDS_ONLY),
    "a rule more": (
        (ROUTE, "web", "add", "/spec/rules/-", {"backendRefs": BACKENDS}),
        BACKENDS_ONLY,
    ),
    "a match": (
        (ROUTE, "web", "add", "/spec/rules/0/matches", [{"method": "GET"}]),
        BACKENDS_ONLY,
    ),
    "a backend more": (
        (ROUTE, "web", "add", "/spec/rules/0/backendRefs/-", {"name": "evil", "port": 80}),
        BACKENDS_ONLY,
    ),
    "another backend": (
        (ROUTE, "web", "add", "/spec/rules/0/backendRefs/0/name", "evil"),
        BACKENDS_ONLY,
    ),
    "the port of one": (
        (ROUTE, "web", "add", "/spec/rules/0/backendRefs/0/port", 81),
        BACKENDS_ONLY,
    ),
    "an annotation of a route": ((ROUTE, "web", "add", "/metadata/annotations/team", "y"), RECORD),
    "a port of a Service": ((SERVICE, "web", "add", "/spec/ports/0/port", 81), SELECTORS),
    "its kind": ((SERVICE, "web", "add", "/spec/type", "NodePort"), SELECTORS),
    "its addresses": ((SERVICE, "web", "add", "/spec/externalIPs", ["192.0.2.1"]), SELECTORS),
    "what else it selects": ((SERVICE, "web", "add", "/spec/selector/app", "evil"), SELECTORS),
    "no selector": ((SERVICE, "web", "remove", "/spec/selector", None), SELECTORS),
    "its labels": ((SERVICE, "web", "add", "/metadata/labels/team", "y"), METADATA),
    "a Service without the label": (
        (SERVICE, "others", "add", SELECTOR, "y"),
        "only the selector of a Service with the label hotupgrade.io/name",
    ),
    "the label that allows it": (
        (SERVICE, "others", "add", "/metadata/labels", {LABEL_NAME: "web"}),
        METADATA,
    ),
}


def patch(namespace: Namespace, change: Change, *options: str) -> str:
    kind, name, operation, path, value = change
    made: Object = {"op": operation, "path": path}
    if operation != "remove":
        made["value"] = value
    command = ("patch", kind, name, "--type=json", "--patch", json.dumps([made]))
    return namespace.kubectl(*command, "--dry-run=server", *options)


@pytest.fixture(scope="module")
def routed(operator: Namespace, route_crds: None) -> Namespace:
    """A namespace with one object of each kind that the operator may change for a route."""
    name = "confined-routes"
    operator.cluster.create_namespace(name, {})
    namespace = Namespace(operator.cluster, name)
    namespace.apply(*OBJECTS)
    return namespace


@pytest.mark.parametrize("what", ALLOWED)
def test_changes_of_the_operator_are_allowed(what: str, routed: Namespace) -> None:
    assert patch(routed, ALLOWED[what], *AS_OPERATOR)


@pytest.mark.parametrize("what", REFUSED)
def test_other_changes_are_refused(what: str, routed: Namespace) -> None:
    change, why = REFUSED[what]
    with pytest.raises(AssertionError, match=why):
        patch(routed, change, *AS_OPERATOR)


@pytest.mark.parametrize("what", ["a mirror", "a backend more", "what else it selects"])
def test_administrator_is_not_restricted(what: str, routed: Namespace) -> None:
    assert patch(routed, REFUSED[what][0])


@pytest.mark.parametrize("kind", [VIRTUAL, RULE, ROUTE, SERVICE])
def test_operator_may_not_change_the_status(kind: str, routed: Namespace) -> None:
    change = [{"op": "add", "path": "/status", "value": {}}]
    command = ("patch", kind, "web", "--type=json", "--patch", json.dumps(change))
    with pytest.raises(AssertionError, match="status"):
        routed.kubectl(*command, "--subresource=status", "--dry-run=server", *AS_OPERATOR)
