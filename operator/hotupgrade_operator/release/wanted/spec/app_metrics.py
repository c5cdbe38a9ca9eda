"""Decides where an agent looks for the app's metrics, from the spec and the pod template.

The agent adds the app's other ports and the usual paths. It tries only those that are open.
"""

import re
from collections.abc import Mapping

import msgspec

from hotupgrade_api.json_input import decode_or
from hotupgrade_api.request_counts import (
    DEFAULT_METRICS_PATH,
    MAX_ENDPOINTS,
    MAX_PORTS,
    MetricsEndpoint,
    MetricsSearch,
)
from hotupgrade_operator.objects.kube import service_mesh
from hotupgrade_operator.objects.kube.pod_template import Port, Template
from hotupgrade_operator.release.model.metric_results import process_comparisons
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted

ANNOTATIONS = "prometheus.io/"
METRICS_PORT_NAME = re.compile(r"metric|(^|-)prom(etheus)?(-|$)|telemetry|monitoring")
HTTP_PORT_NAME = re.compile(r"http|web|rest|(^|-)(api|ui)(-|$)")
OTHER_PORT_NAME = re.compile(
    r"rpc|sql|postgres|redis|mongo|memcache|amqp|mqtt|kafka|nats|smtp|imap|ldap|dns|ssh|syslog"
    r"|statsd|graphite|thrift|gossip|raft|peer|cluster|jmx|debug|(^|-)(tcp|tls|db)(-|$)"
)
# The ports of Prometheus itself, which many apps copy; of its guide for Go; and of OpenTelemetry's
# exporter.
USUAL_PORTS = (9090, 2112, 9464)
EXPORTER_PORTS = range(9100, 10000)  # Prometheus allocates these
ISTIO_SIDECAR = MetricsEndpoint(port=15090, path="/stats/prometheus")  # Envoy's metrics only


class _Scrape(msgspec.Struct, frozen=True):
    """The annotations, without their prefix."""

    scrape: str = ""
    port: str = ""
    path: str = ""
    scheme: str = ""


def metrics_search(wanted: Wanted, pod: AssessedPod) -> MetricsSearch:
    workload = wanted.seen.workload.spec
    ports = [each for each in workload.app(wanted.spec.container).ports if each.protocol == "TCP"]
    named = wanted.spec.metrics
    endpoints = [named] if named else _endpoints(_annotations(workload.template), ports)
    names = {each.container_port: each.name for each in ports}
    http = [port for port, name in names.items() if HTTP_PORT_NAME.search(name)]
    others = [p for p, name in names.items() if OTHER_PORT_NAME.search(name) and p not in http]
    return MetricsSearch(
        endpoints=endpoints,
        only_for_metrics=sorted({e.port for e in endpoints if _is_for_metrics(e.port, names)}),
        http=http[:MAX_PORTS],
        not_http=others[:MAX_PORTS],
        guesses=named is None,
        health=wanted.spec.health,
        sidecar=ISTIO_SIDECAR if pod.has_istio_proxy else None,
        latency=any("Latency" in each.measures for each in process_comparisons(wanted.spec)),
    )


def _endpoints(scrape: _Scrape, ports: list[Port]) -> list[MetricsEndpoint]:
    """If the annotations name no port, Prometheus scrapes each one that is declared."""
    numbers = [str(each.container_port) for each in ports if scrape.port in (each.name, "")]
    annotated = (numbers or [scrape.port]) if scrape.port or scrape.scrape == "true" else []
    path, scheme = scrape.path or DEFAULT_METRICS_PATH, scrape.scheme.upper() or "HTTP"
    found: list[dict[str, object]] = [
        {"port": each, "path": path, "scheme": scheme} for each in annotated
    ]
    found += [
        {"port": each.container_port, "scheme": "HTTPS" if "https" in each.name else "HTTP"}
        for each in ports
        if METRICS_PORT_NAME.search(each.name)
    ]
    with_name = {each.container_port for each in ports if each.name}
    found += [{"port": each} for each in USUAL_PORTS if each not in with_name]
    return list(dict.fromkeys(filter(None, map(_parse_endpoint, found))))[:MAX_ENDPOINTS]


def _parse_endpoint(fields: Mapping[str, object]) -> MetricsEndpoint | None:
    try:
        return msgspec.convert(fields, MetricsEndpoint, strict=False)
    except msgspec.ValidationError:
        return None


def _annotations(template: Template) -> _Scrape:
    """Returns the scrape annotations. The template of a custom workload is one of its pods, where
    Istio has moved the annotations into a variable of its proxy."""
    containers = (*template.spec.containers, *template.spec.init_containers)
    for variable in (each for container in containers for each in container.env):
        if variable.name == service_mesh.ISTIO_SCRAPE:
            return decode_or(variable.value.encode(), _Scrape, _Scrape())
    annotations = template.metadata.annotations
    return _Scrape(*(annotations.get(ANNOTATIONS + each, "") for each in _Scrape.__struct_fields__))


def _is_for_metrics(port: int, names: Mapping[int, str]) -> bool:
    """Returns whether the port serves only metrics. A scrape annotation is no evidence, because it
    often names the port that serves traffic."""
    if name := names.get(port):
        return bool(METRICS_PORT_NAME.search(name))
    return port in USUAL_PORTS or port in EXPORTER_PORTS
