"""Long lists in one tenant's objects do not stop the operator for all.

With a function that compares each item with each other one, its test would not end.
"""

import json

import msgspec

from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.pod_layout import AGENT_CONTAINER
from hotupgrade_operator.admission.injection import agent_user
from hotupgrade_operator.admission.injection.removal import without_injection
from hotupgrade_operator.features.network_policies import connections, types
from hotupgrade_operator.features.routes.istio import route as istio_route
from hotupgrade_operator.features.routes.istio import types as istio_types
from hotupgrade_operator.features.routes.original_weights import ANNOTATION
from hotupgrade_operator.objects import default_probes
from hotupgrade_operator.objects.kube import limit_range, service_mesh
from hotupgrade_operator.objects.kube.json_patch import Metadata
from tests.worlds import mesh_world

MANY = 50_000
NAMES = [f"n{number}" for number in range(MANY)]


def test_pull_secrets_and_ports_of_an_injection_are_removed() -> None:
    agent = {"name": AGENT_CONTAINER, "ports": [{"containerPort": n} for n in range(MANY)]}
    mesh = [{"name": service_mesh.ISTIO_INIT, "args": ["-d", "1,x"]}] * MANY
    secrets = [{"name": name} for name in NAMES * 4]
    spec = {"containers": [], "initContainers": [agent, *mesh], "imagePullSecrets": secrets}
    annotations = {service_mesh.EXCLUDED_PORTS: "x," * MANY}
    pod = {"metadata": {"annotations": annotations}, "spec": spec}
    found = without_injection(pod, InjectionRecord(pull_secrets=NAMES))["spec"]
    assert found["imagePullSecrets"] == []
    assert found["initContainers"][-1]["args"] == ["-d", "x"]


def test_moved_probes_are_told_to_istio() -> None:
    path = "/app-health/web/readyz"
    variable = {"name": service_mesh.ISTIO_PROBERS, "value": f'{{"{path}": {{}}}}'}
    probed = [{"name": name, "readinessProbe": {"httpGet": {"path": path}}} for name in NAMES]
    pod = {"spec": {"containers": [*probed, {"name": "istio-proxy", "env": [variable]}]}}
    (told,) = service_mesh.with_moved_probes_known(pod)["spec"]["containers"][-1]["env"]
    assert told["value"].count("readyz") == MANY + 1


def test_unused_uid_is_found() -> None:
    containers = [{"securityContext": {"runAsUser": n}} for n in range(1, 4 * MANY)]
    assert agent_user.run_as_user({"hostPID": True, "containers": containers}) == 4 * MANY


def test_headers_of_one_name_are_joined() -> None:
    headers = [{"name": "a", "value": "x" * 8}] * 10 * MANY
    probe = {"httpGet": {"port": 80, "httpHeaders": headers}}
    health = default_probes.readiness({"readinessProbe": probe}).health
    assert health is not None
    assert health.http_get is not None
    assert health.http_get.headers == {"a": ", ".join(["x" * 8] * 10 * MANY)}


def test_resources_fit_into_limit_ranges() -> None:
    init = [{"name": n, "restartPolicy": policy} for n in NAMES for policy in ("Always", None)]
    spec = {"containers": [], "initContainers": init}
    amounts: limit_range.Amounts = dict.fromkeys(NAMES, "1")
    ranges = [limit_range.Range("Pod", amounts), *[limit_range.Range("Pod", {"cpu": "1"})] * MANY]
    fitting = limit_range.fit_resources({"limits": {"cpu": "2"}}, spec, ranges)
    assert fitting == {"limits": {"cpu": "1"}}
    of_pod = limit_range.fit_pod_resources({"limits": {**amounts, "cpu": "2"}}, ranges)
    assert of_pod == {"limits": {**amounts, "cpu": "1"}}


def test_routes_of_a_virtual_service_are_found_and_restored() -> None:
    route = msgspec.convert(mesh_world.service_object(), istio_types.VirtualService).spec.http[1]
    routes = tuple(msgspec.structs.replace(route, name=name) for name in NAMES)
    record = {name: {"destinationRule": "web", "weights": {}} for name in NAMES}
    record["web"] = {"destinationRule": "web", "weights": dict.fromkeys(NAMES, (100, 0))}
    metadata = Metadata(name="web", annotations={ANNOTATION: json.dumps(record)})
    service = istio_types.VirtualService(metadata, istio_types.ServiceSpec(routes))
    found = istio_route.splits(service, NAMES, "web")
    assert [split.name for split in found] == NAMES
    assert istio_route.conflict(service, found, "web") == ""
    patch = istio_route.restore(service, "web")
    assert patch is not None
    assert sum(each["path"].endswith("/weight") for each in patch.operations) == 2 * MANY


def test_named_ports_of_a_network_policy_are_compared_with_those_of_a_pod() -> None:
    rule = types.IngressRule(ports=tuple(types.Port(port=name) for name in NAMES))
    policy = types.Policy(types.Metadata("shop", "web"), types.Spec(ingress=(rule,)))
    pod = connections.PodEndpoint(
        "shop", {}, ports=tuple(connections.NamedPort(n, 80) for n in NAMES)
    )
    connection = connections.Connection(connections.Endpoint(), connections.Endpoint(pod=pod), 81)
    assert connections.Decisions([policy]).decide(connection).allowed is connections.Allowed.NO
