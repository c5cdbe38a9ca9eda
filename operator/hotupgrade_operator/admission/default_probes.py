"""Derives the dark probes of a HotUpgrade without spec.health from the probes of the app's
container."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, cast

import msgspec

from hotupgrade_api.health import Startup
from hotupgrade_api.json_input import decode
from hotupgrade_api.resource import Health, HttpGet, TcpSocket
from hotupgrade_api.scalars import Scheme

Object = dict[str, Any]

PORTS_INSTEAD = "instead, each port must accept a connection. Set spec.health of the HotUpgrade"
NOT_PROBED = "the kubelet may restart the container before a bad version is rolled back"
NOT_AWAITED = "the new process may get users before it has started"
# Istio rewrites probes to its proxy, with a path of this form.
ISTIO_PATH = "/app-health/"
# The kubelet parses a probe's path as a URL, and replaces its scheme and host.
SCHEME_AND_HOST = re.compile(r"^(?:[a-z][a-z0-9+.-]*://|//(?!/))[^/?#]*", re.IGNORECASE)
MAX_SECONDS = 60
MIN_PERIOD_SECONDS = 0.1


@dataclass(frozen=True)
class DarkProbe:
    """health: None if there is no probe; then note may say why."""

    health: Health | None = None
    note: str = ""


def readiness(container: Object, of_pod: Iterable[Object] = ()) -> DarkProbe:
    """of_pod: all containers. If health is None, the agent only connects to each port."""
    probe = container.get("readinessProbe")
    if not probe:
        return DarkProbe(note=f"the container has no readiness probe: {PORTS_INSTEAD}")
    found = _own_probe("readiness", probe, container, of_pod)
    if not isinstance(found, Health):
        return DarkProbe(note=f"{found}: {PORTS_INSTEAD}")
    return DarkProbe(found)


def startup(container: Object, of_pod: Iterable[Object] = ()) -> tuple[Startup, str]:
    """Also returns why the agent cannot send the startup probe; its times apply anyway.

    The kubelet counts each initialDelaySeconds from the start of the container, so they do not add
    up (pkg/kubelet/prober/worker.go).
    """
    probe, ready = container.get("startupProbe") or {}, container.get("readinessProbe") or {}
    own_delay = probe.get("initialDelaySeconds") or 0
    delay = max(own_delay, ready.get("initialDelaySeconds") or 0)
    if not probe:
        return Startup(delay_seconds=delay, limit_seconds=delay), ""
    tries = (probe.get("failureThreshold") or 3) * (probe.get("periodSeconds") or 10)
    limit = max(delay, own_delay + tries)
    found = _own_probe("startup", probe, container, of_pod)
    if not isinstance(found, Health):
        return Startup(delay_seconds=delay, limit_seconds=limit), f"{found}: {NOT_AWAITED}"
    return Startup(probe=found, delay_seconds=delay, limit_seconds=limit), ""


def _own_probe(
    name: str, probe: Object, container: Object, of_pod: Iterable[Object]
) -> Health | str:
    """As _dark_probe, but not for the port of another container."""
    found = _dark_probe(name, probe, container)
    action = found.http_get or found.tcp_socket if isinstance(found, Health) else None
    if action is not None and not _declares(container, action.port):
        for other in of_pod:
            if _declares(other, action.port):
                return f"the {name} probe calls the container {other['name']}"
    return found


def _declares(container: Object, port: int) -> bool:
    return any(each.get("containerPort") == port for each in container.get("ports") or [])


def liveness(container: Object) -> DarkProbe:
    """Fast enough to fail before the kubelet restarts the container, with the old process and its
    connections."""
    probe = container.get("livenessProbe")
    if not probe:
        return DarkProbe()
    found = _dark_probe("liveness", probe, container)
    if not isinstance(found, Health):
        return DarkProbe(note=f"{found}: {NOT_PROBED}")
    period, failures = probe.get("periodSeconds") or 10, probe.get("failureThreshold") or 3
    period, failures = pace(period, failures, found.timeout_seconds)
    paced = msgspec.structs.replace(found, period_seconds=period, failure_threshold=failures)
    return DarkProbe(paced)


def pace(period: float, failures: int, timeout: float) -> tuple[float, int]:
    """The period and the failure threshold of our probe, from those of the kubelet's.

    The kubelet restarts the container at the earliest (failures - 1) * period after the new process
    becomes unhealthy; initialDelaySeconds are over by then. Our probe fails after at most half of
    the time that its own timeouts leave of that. It never waits longer than the default of
    spec.health. If the kubelet's threshold is 1, no time is left, and our probe runs as often as it
    may.
    """
    default, kubelet = Health(), (failures - 1) * period
    for ours in range(min(failures, default.failure_threshold), 0, -1):
        seconds = (kubelet - (ours - 1) * timeout) / ours / 2
        if seconds >= MIN_PERIOD_SECONDS:
            return min(seconds, default.period_seconds), ours
    return MIN_PERIOD_SECONDS, 1


def _dark_probe(name: str, probe: Object, container: Object) -> Health | str:
    """A text says why the agent cannot run this probe."""
    kind = next((kind for kind in ("httpGet", "tcpSocket") if probe.get(kind)), "")
    if not kind:
        other = next((kind for kind in ("exec", "grpc") if probe.get(kind) is not None), "other")
        return f"a {name} probe of kind {other} does not run against the new process"
    action = probe[kind]
    port = port_number(action.get("port", 0), container)
    if port is None:
        return f"the {name} probe's port {action.get('port')!r} is not a port of the container"
    if action.get("host"):
        return f"the {name} probe calls {action['host']}, which is not the pod"
    if (action.get("path") or "").startswith(ISTIO_PATH):
        return f"the {name} probe calls istio-proxy, not the container"
    seconds = min(max(probe.get("timeoutSeconds") or 1, 1), MAX_SECONDS)
    if kind == "tcpSocket":
        found = Health(tcp_socket=TcpSocket(port=port), timeout_seconds=seconds)
    else:
        found = Health(http_get=http_get(action, port), timeout_seconds=seconds)
    try:
        # The constructors check nothing, and an agent that cannot read its settings does not start.
        return decode(msgspec.json.encode(found), Health)
    except msgspec.ValidationError as error:
        return f"cannot use the {name} probe: {error}"


def http_get(action: Object, port: int) -> HttpGet:
    path = SCHEME_AND_HOST.sub("", action.get("path") or "")
    values: dict[str, list[str]] = {}
    for each in action.get("httpHeaders") or []:
        values.setdefault(each["name"], []).append(each["value"])
    # RFC 9110, section 5.3: the same as several headers of this name.
    headers = {name: ", ".join(parts) for name, parts in values.items()}
    return HttpGet(
        path=path if path.startswith("/") else f"/{path}",  # as the kubelet takes it
        port=port,
        scheme=cast(Scheme, (action.get("scheme") or "HTTP").upper()),
        headers=headers,
    )


def port_number(port: int | str, container: Object) -> int | None:
    """port: a number, the name of a port of this container, or a number as text."""
    if isinstance(port, int):
        return port
    for candidate in container.get("ports") or []:
        if candidate.get("name") == port:
            number: int = candidate["containerPort"]
            return number
    return int(port) if port.isdigit() else None
