"""A workload behind the gateway, with an HTTPRoute of the Gateway API."""

import json
from typing import ClassVar

from hotupgrade_api.resource import LABEL_NAME, LABEL_REVISION
from tests.e2e import manifests
from tests.e2e.cluster import Object
from tests.e2e.mesh import Mesh
from tests.e2e.namespace import Namespace
from tests.e2e.routed import Routed

RULE, STABLE, CANARY = "primary", "web-stable", "web-canary"
GATEWAY = {
    "httpRoute": {"name": "web", "rules": [RULE]},
    "stableService": STABLE,
    "canaryService": CANARY,
}
USERS_RULE: Object = {
    "name": "others",
    "matches": [{"path": {"type": "PathPrefix", "value": "/others"}}],
    "backendRefs": [{"name": "web", "port": 80}],
}


def track(name: str) -> Object:
    """A Service only for the route, whose selector the operator may narrow."""
    made = manifests.service("web")
    return {**made, "metadata": {"name": name, "labels": {LABEL_NAME: "web"}}}


def http_route(parent: Object) -> Object:
    backends = [
        {"name": name, "port": 80, "weight": weight}
        for name, weight in ((STABLE, 100), (CANARY, 0))
    ]
    return {
        "apiVersion": "gateway.networking.k8s.io/v1",
        "kind": "HTTPRoute",
        "metadata": {"name": "web"},
        "spec": {"parentRefs": [parent], "rules": [{"name": RULE, "backendRefs": backends}]},
    }


class GatewayRouted(Routed):
    routing: ClassVar[Object] = {"gatewayAPI": GATEWAY}
    wrong_routing: ClassVar[Object] = {
        "gatewayAPI": {**GATEWAY, "httpRoute": {"name": "web", "rules": ["main"]}}
    }
    expected_message = ("'main'", repr(RULE))

    def __init__(self, namespace: Namespace, mesh: Mesh, *steps: Object) -> None:
        parent, url = mesh.parent()
        objects = [track(STABLE), track(CANARY), http_route(parent)]
        super().__init__(namespace, url, objects, *steps)

    def weights(self) -> list[int]:
        return [backend["weight"] for backend in self._rules()[RULE]["backendRefs"]]

    def is_restored(self) -> bool:
        services = [self.namespace.get("service", name) for name in (STABLE, CANARY)]
        bound = any(LABEL_REVISION in service["spec"]["selector"] for service in services)
        annotations = self.namespace.get("httproute", "web")["metadata"]["annotations"]
        noted = any("hotupgrade.io/" in key for key in annotations)
        return self.weights() == [100, 0] and not bound and not noted

    def change_as_user(self) -> None:
        timeouts = {"request": "9s"}
        first = [
            {"op": "add", "path": "/spec/rules/0", "value": USERS_RULE},
            {"op": "add", "path": "/spec/rules/1/timeouts", "value": timeouts},
        ]
        patch = ("--type=json", "--patch", json.dumps(first))
        self.namespace.kubectl("patch", "httproute", "web", *patch)

    def has_users_change(self) -> bool:
        rules = self._rules()
        others, primary = rules["others"], rules[RULE]
        backends = [(backend["name"], backend["weight"]) for backend in others["backendRefs"]]
        same = others["matches"] == USERS_RULE["matches"] and backends == [("web", 1)]
        return same and primary["timeouts"] == {"request": "9s"}

    def _rules(self) -> dict[str, Object]:
        rules = self.namespace.get("httproute", "web")["spec"]["rules"]
        return {rule["name"]: rule for rule in rules}
