"""A stand-in for metrics-server: tells real HorizontalPodAutoscalers what containers use."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from urllib.parse import parse_qs, urlsplit

from tests.e2e.api_service import api_service
from tests.e2e.cluster import Cluster, Object

GROUP, VERSION = "metrics.k8s.io", "v1beta1"
PODS = {"name": "pods", "singularName": "", "kind": "PodMetrics", "namespaced": True}
# By namespace: a function from a container's spec to its usage, such as {"cpu": "250m"}.
Usages = dict[str, Callable[[Object], Object]]


@contextmanager
def resource_metrics(cluster: Cluster) -> Iterator[Usages]:
    """The test adds its namespace to the result. Pods of other namespaces have no metrics."""
    usages: Usages = {}

    def answer(path: str) -> Object:
        url, api = urlsplit(path), f"{GROUP}/{VERSION}"
        namespace = url.path.partition("/namespaces/")[2].partition("/")[0]
        if not namespace:
            kind = {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": api}
            return {**kind, "resources": [{**PODS, "verbs": ["get", "list"]}]}
        items = []
        if usage := usages.get(namespace):
            (selector,) = parse_qs(url.query).get("labelSelector", [""])
            items = [_measured(pod, usage) for pod in cluster.list("pod", namespace, selector)]
        return {"kind": "PodMetricsList", "apiVersion": api, "metadata": {}, "items": items}

    with api_service(cluster, GROUP, VERSION, answer):
        yield usages


def cpu_autoscaler(kind: str, name: str, percent: int, least: int, most: int) -> Object:
    """Of the workload with this kind and name. percent: of the CPU that its pods request."""
    target = {"type": "Utilization", "averageUtilization": percent}
    return {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": name},
        "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": kind, "name": name},
            "minReplicas": least,
            "maxReplicas": most,
            "metrics": [{"type": "Resource", "resource": {"name": "cpu", "target": target}}],
        },
    }


def utilization(autoscaler: Object) -> int | None:
    """In percent, as it has last read its first metric; None if it has not."""
    metrics = autoscaler.get("status", {}).get("currentMetrics") or [{}]
    metric = metrics[0].get("resource") or metrics[0].get("containerResource") or {}
    found: int | None = metric.get("current", {}).get("averageUtilization")
    return found


def _measured(pod: Object, usage: Callable[[Object], Object]) -> Object:
    spec = pod["spec"]
    sidecars = [each for each in spec.get("initContainers", []) if each.get("restartPolicy")]
    running = (*spec["containers"], *sidecars)
    return {
        "metadata": {key: pod["metadata"][key] for key in ("name", "namespace")},
        "timestamp": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
        "window": "1s",
        "containers": [{"name": each["name"], "usage": usage(each)} for each in running],
    }
