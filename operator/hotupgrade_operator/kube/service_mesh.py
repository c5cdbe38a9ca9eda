"""What a service mesh's proxy in the pod needs, so that the operator can reach the agent, and boot
the network; and the probes that Istio has redirected to its proxy."""

from collections.abc import Callable, Collection, Iterable, Sequence

import msgspec

from hotupgrade_api.json_input import decode
from hotupgrade_operator.kube.resource import Object

Annotations = dict[str, str]

# https://istio.io/latest/docs/reference/config/annotations/
EXCLUDED_PORTS = "traffic.sidecar.istio.io/excludeInboundPorts"
# If Istio's webhook was first, it has read the annotation already, for an option of this container.
ISTIO_INIT, EXCLUDE_OPTION = "istio-init", "-d"
PROXIES = ("istio-proxy", "linkerd-proxy", "kuma-sidecar", "consul-dataplane")
VALIDATORS = {  # init container that a mesh with a CNI plugin adds -> its proxy
    "istio-validation": "istio-proxy",
    "linkerd-network-validator": "linkerd-proxy",
    "kuma-validation": "kuma-sidecar",
}
# Consul adds no such container, but tells its CNI plugin by an annotation what to capture.
CONSUL_CAPTURE, CONSUL_PROXY = "consul.hashicorp.com/redirect-traffic-config", "consul-dataplane"
# The path of a probe that Istio has rewritten, and its proxy's variable with the originals by path.
ISTIO_PATH, ISTIO_PROBERS = "/app-health/", "ISTIO_KUBE_APP_PROBERS"


def original_probe(probe: Object, containers: Iterable[Object]) -> Object | None:
    """The probe as it was before Istio rewrote it, if it did. None if the original is lost."""
    path = (probe.get("httpGet") or {}).get("path") or ""
    if not path.startswith(ISTIO_PATH):
        return probe
    variables = (each for container in containers for each in container.get("env") or [])
    text = next((each.get("value") for each in variables if each["name"] == ISTIO_PROBERS), "")
    try:
        original = decode((text or "").encode(), dict[str, Object])[path]
    except (msgspec.DecodeError, KeyError):
        return None
    return {**probe, "httpGet": None, **original}


def exclude_ports(annotations: Annotations, ports: Collection[int]) -> Annotations:
    """Adds these ports to those that the user excludes from the mesh.

    The agent demands the operator's own client certificate. A mesh in mode STRICT demands the
    mesh's, and would refuse the operator.
    """
    return _with(annotations, _with_ports(annotations.get(EXCLUDED_PORTS, ""), ports))


def include_ports(annotations: Annotations, ports: Collection[int]) -> Annotations:
    """Undoes exclude_ports."""
    return _with(annotations, _without(annotations.get(EXCLUDED_PORTS, ""), _texts(ports)))


def exclude_ports_of_init(init: Sequence[Object], ports: Collection[int]) -> list[Object]:
    """The same in the pod's init containers."""
    return [_with_option(container, lambda text: _with_ports(text, ports)) for container in init]


def include_ports_of_init(init: Sequence[Object], ports: Collection[int]) -> list[Object]:
    """Undoes exclude_ports_of_init."""
    ours = _texts(ports)
    return [_with_option(container, lambda text: _without(text, ours)) for container in init]


def late_proxy(spec: Object, annotations: Annotations, before_boot: Collection[str] = ()) -> str:
    """The proxy that starts after boot although the mesh already captures boot's traffic; empty if
    there is none.

    before_boot: init containers that another webhook put before boot. A mesh with a CNI plugin adds
    one that validates the plugin's work. Without the plugin, the container is called `...-init`: it
    sets up the capture itself, and runs after boot.
    """
    init = [container["name"] for container in spec.get("initContainers") or []]
    for validator, proxy in VALIDATORS.items():
        if validator in init and proxy not in init:
            return proxy
    names = [container["name"] for container in spec["containers"]]
    if CONSUL_CAPTURE in annotations and CONSUL_PROXY in names:
        return CONSUL_PROXY
    validated = {name.partition("-")[0] for name in before_boot if _is_validator(name)}
    for name in names:
        mesh, _, role = str(name).partition("-")
        if role == "proxy" and mesh in validated:
            return str(name)
    return ""


def _is_validator(name: str) -> bool:
    """Its name begins with that of the mesh."""
    return "-" in name and not name.endswith("-init")


def _with_ports(text: str, ports: Collection[int]) -> str:
    return ",".join(filter(None, [_without(text, _texts(ports)), *map(str, sorted(ports))]))


def _texts(ports: Collection[int]) -> set[str]:
    return {str(port) for port in ports}


def _without(text: str, ports: set[str]) -> str:
    named = [port.strip() for port in text.split(",")]
    return ",".join(port for port in named if port and port not in ports)


def _with(annotations: Annotations, ports: str) -> Annotations:
    rest = {name: value for name, value in annotations.items() if name != EXCLUDED_PORTS}
    return {**rest, EXCLUDED_PORTS: ports} if ports else rest


def _with_option(container: Object, change: Callable[[str], str]) -> Object:
    words = container.get("args") or []
    if container["name"] != ISTIO_INIT or EXCLUDE_OPTION not in words[:-1]:
        return container
    at = words.index(EXCLUDE_OPTION) + 1
    return {**container, "args": [*words[:at], change(words[at]), *words[at + 1 :]]}
