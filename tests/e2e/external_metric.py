"""A metric for real HorizontalPodAutoscalers: a server of the API external.metrics.k8s.io."""

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime

from tests.e2e.api_service import api_service
from tests.e2e.cluster import Cluster, Object

GROUP, VERSION = "external.metrics.k8s.io", "v1beta1"
NAME = "load"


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
    metric = ExternalMetric()
    with api_service(cluster, GROUP, VERSION, metric.answer):
        yield metric
