"""A metric for real HorizontalPodAutoscalers: a server of the API external.metrics.k8s.io."""

import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime

from tests.e2e.cluster import TIMEOUT, Cluster, Object
from tests.e2e.http_endpoint import LOOPBACK, Endpoint

GROUP, VERSION = "external.metrics.k8s.io", "v1beta1"
NAME = "load"
SERVICE, SERVICE_NAMESPACE = "external-metrics", "default"


class ExternalMetric:
    def __init__(self) -> None:
        self.value = 0

    def answer(self, path: str) -> Object:
        """The list of resources, or the metric."""
        if not path.partition("?")[0].endswith(f"/{NAME}"):
            kind = {"name": NAME, "singularName": "", "kind": "ExternalMetricValueList"}
            resources = [{**kind, "namespaced": True, "verbs": ["get"]}]
            group_version = f"{GROUP}/{VERSION}"
            whole = {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": group_version}
            return {**whole, "resources": resources}
        time = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        item = {"metricName": NAME, "metricLabels": {}, "timestamp": time, "value": str(self.value)}
        api = {"kind": "ExternalMetricValueList", "apiVersion": f"{GROUP}/{VERSION}"}
        return {**api, "metadata": {}, "items": [item]}


@contextmanager
def external_metric(cluster: Cluster) -> Iterator[ExternalMetric]:
    """The API server forwards requests for the metric until the block ends."""
    metric, tls = ExternalMetric(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    pki = cluster.layout.pki
    tls.load_cert_chain(pki / "apiserver.crt", pki / "apiserver.key")
    endpoint = Endpoint(metric.answer, tls)
    name = f"{VERSION}.{GROUP}"
    reference = {"name": SERVICE, "namespace": SERVICE_NAMESPACE, "port": endpoint.port}
    cluster.apply(
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": SERVICE, "namespace": SERVICE_NAMESPACE},
            "spec": {"type": "ExternalName", "externalName": LOOPBACK},
        },
        {
            "apiVersion": "apiregistration.k8s.io/v1",
            "kind": "APIService",
            "metadata": {"name": name},
            "spec": {
                "group": GROUP,
                "version": VERSION,
                "service": reference,
                "insecureSkipTLSVerify": True,
                "groupPriorityMinimum": 100,
                "versionPriority": 100,
            },
        },
    )
    try:
        cluster.kubectl("wait", "--for=condition=Available", f"apiservice/{name}", TIMEOUT)
        yield metric
    finally:
        # Without its server, no namespace could be deleted.
        cluster.kubectl("delete", "apiservice", name)
        endpoint.close()
