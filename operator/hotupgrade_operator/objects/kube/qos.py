"""The QoS class that a kubelet gives a pod.

https://kubernetes.io/docs/concepts/workloads/pods/pod-qos/; if the pod itself has resources
(KEP-2837), only those count.
"""

from enum import StrEnum
from typing import Any

from hotupgrade_operator.objects.kube.quantity import parse_quantity
from hotupgrade_operator.objects.kube.resource import Object

COMPUTE = ("cpu", "memory")


class QosClass(StrEnum):
    GUARANTEED = "Guaranteed"
    BURSTABLE = "Burstable"
    BEST_EFFORT = "BestEffort"


def qos_class(spec: Object) -> QosClass:
    """spec: of the pod. A missing request is equal to the limit, as for the API server."""
    parts = [spec["resources"]] if spec.get("resources") else _of_containers(spec)
    if not any(_amounts(part) for part in parts):
        return QosClass.BEST_EFFORT
    return QosClass.GUARANTEED if all(map(_is_fixed, parts)) else QosClass.BURSTABLE


def resource_names(spec: Object, kind: str) -> set[str]:
    """The resources that any container of the pod has `requests` or `limits` for (kind)."""
    return {name for part in _of_containers(spec) for name in part.get(kind) or {}}


def _of_containers(spec: Object) -> list[Object]:
    containers = [*spec["containers"], *(spec.get("initContainers") or [])]
    return [container.get("resources") or {} for container in containers]


def _amounts(resources: Object) -> dict[tuple[str, str], Any]:
    """The amounts of cpu and memory that are not 0."""
    return {
        (kind, name): value
        for kind in ("requests", "limits")
        for name, value in (resources.get(kind) or {}).items()
        if name in COMPUTE and parse_quantity(value) > 0
    }


def _is_fixed(resources: Object) -> bool:
    amounts = _amounts(resources)
    for name in COMPUTE:
        limit = amounts.get(("limits", name))
        if limit is None:
            return False
        if parse_quantity(amounts.get(("requests", name), limit)) != parse_quantity(limit):
            return False
    return True
