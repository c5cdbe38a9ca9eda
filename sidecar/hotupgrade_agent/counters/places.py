"""Pure: where a process may serve its metrics, and whether users come to the same port."""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from hotupgrade_api.health import Health
from hotupgrade_api.launcher_status import ProcessGeneration
from hotupgrade_api.request_counts import (
    USUAL_PATH,
    MetricsEndpoint,
    MetricsPorts,
    MetricsSearch,
)

# A probe's path shows the framework: Spring Boot, or Quarkus.
PATHS_OF_FRAMEWORKS = {"/actuator/": "/actuator/prometheus", "/q/": "/q/metrics"}


def places(
    search: MetricsSearch, probes: Sequence[Health], process: ProcessGeneration
) -> list[MetricsEndpoint]:
    """Only on the process's own sockets. Another container, such as an exporter or Istio's merged
    port, would answer with the counters of whichever process it reaches."""
    found = list(search.endpoints)
    if search.guesses:
        gets = [each.http_get for each in probes if each.http_get]
        found += [MetricsEndpoint(port=each.port, scheme=each.scheme) for each in gets]
        found += [
            replace(each, path=path)
            for each in found
            for prefix, path in PATHS_OF_FRAMEWORKS.items()
            if each.path == USUAL_PATH and any(get.path.startswith(prefix) for get in gets)
        ]
    is_own = (any(socket.has_port(each.port) for socket in process.sockets) for each in found)
    return list(dict.fromkeys(each for each, own in zip(found, is_own, strict=True) if own))


def own_paths(probes: Sequence[Health], place: MetricsEndpoint) -> set[str]:
    return {place.path, *(each.http_get.path for each in probes if each.http_get)}


def metrics_ports(
    found: Iterable[int],
    search: MetricsSearch,
    probes: Sequence[Health],
    process: ProcessGeneration,
) -> MetricsPorts:
    """found: the ports that have answered with metrics. In doubt a port is shared, because one of
    its own may be without a process after a rollback. The kubelet's probes would then fail."""
    ports, probed = sorted(set(found)), {each.port for each in probes}
    own = [port for port in ports if port in search.only_for_metrics and port not in probed]
    if all(any(socket.has_port(port) for port in own) for socket in process.sockets):
        own = []  # its users have no other
    return MetricsPorts(own=own, shared=[port for port in ports if port not in own])


def describe(place: MetricsEndpoint) -> str:
    return f":{place.port}{place.path}"
