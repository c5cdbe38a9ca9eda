"""A workload behind the gateway, with resources of Istio."""

import json
from typing import ClassVar

from hotupgrade_api.resource import LABEL_REVISION
from tests.e2e.cluster import Object
from tests.e2e.mesh import Mesh, destination_rule, virtual_service
from tests.e2e.namespace import Namespace
from tests.e2e.routed import Routed

ROUTE = "primary"
ISTIO = {
    "virtualService": {"name": "web", "routes": [ROUTE]},
    "destinationRule": {"name": "web"},
}
USERS_ROUTE: Object = {
    "name": "others",
    "match": [{"uri": {"prefix": "/others"}}],
    "directResponse": {"status": 204},
}


class IstioRouted(Routed):
    routing: ClassVar[Object] = {"istio": ISTIO}
    wrong_routing: ClassVar[Object] = {
        "istio": {**ISTIO, "virtualService": {"name": "web", "routes": ["main"]}}
    }
    expected_message = ("'main'", repr(ROUTE))

    def __init__(self, namespace: Namespace, mesh: Mesh, *steps: Object) -> None:
        gateway, url = mesh.gateway()
        service = virtual_service(namespace.name, "web", ROUTE)
        objects = [gateway, destination_rule(namespace.name, "web"), service]
        super().__init__(namespace, url, objects, *steps)

    def weights(self) -> list[int]:
        return [d.get("weight", 0) for d in self._routes()[ROUTE]["route"]]

    def is_restored(self) -> bool:
        subsets = self.namespace.get("destinationrule", "web")["spec"]["subsets"]
        bound = any(LABEL_REVISION in s.get("labels", {}) for s in subsets)
        annotations = self.namespace.get("virtualservice", "web")["metadata"]["annotations"]
        noted = any("hotupgrade.io/" in key for key in annotations)
        return self.weights() == [100, 0] and not bound and not noted

    def change_as_user(self) -> None:
        first = [{"op": "add", "path": "/spec/http/0", "value": USERS_ROUTE},
                 {"op": "add", "path": "/spec/http/1/timeout", "value": "9s"}]  # fmt: skip
        patch = ("--type=json", "--patch", json.dumps(first))
        self.namespace.kubectl("patch", "virtualservice", "web", *patch)

    def has_users_change(self) -> bool:
        routes = self._routes()
        return routes["others"] == USERS_ROUTE and routes[ROUTE]["timeout"] == "9s"

    def _routes(self) -> dict[str, Object]:
        http = self.namespace.get("virtualservice", "web")["spec"]["http"]
        return {route["name"]: route for route in http}
