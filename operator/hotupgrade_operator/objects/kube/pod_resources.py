"""The resources of a whole pod, and its QoS class.

https://kubernetes.io/docs/concepts/workloads/pods/pod-qos/. If the pod has `spec.resources`
(KEP-2837), only those count. Since Kubernetes 1.37, the API server adds their defaults after the
webhooks, and so counts the containers that these have added: DefaultPodLevelResources in its
pkg/api/pod/util.go.
"""

from decimal import Decimal
from enum import StrEnum
from typing import Any

from hotupgrade_operator.objects.kube.limit_range import sum_of_containers
from hotupgrade_operator.objects.kube.quantity import parse_quantity
from hotupgrade_operator.objects.kube.resource import Object

COMPUTE = ("cpu", "memory")


class QosClass(StrEnum):
    GUARANTEED = "Guaranteed"
    BURSTABLE = "Burstable"
    BEST_EFFORT = "BestEffort"


def qos_class(spec: Object) -> QosClass:
    """Returns a pod's QoS class. As in the API server, a missing request equals the limit."""
    parts = [spec["resources"]] if spec.get("resources") else _of_containers(spec)
    if not any(_amounts(part) for part in parts):
        return QosClass.BEST_EFFORT
    return QosClass.GUARANTEED if all(map(_is_fixed, parts)) else QosClass.BURSTABLE


def resource_names(spec: Object, kind: str) -> set[str]:
    """Returns the resources for which any container has `requests` or `limits` (`kind`)."""
    return {name for part in _of_containers(spec) for name in part.get(kind) or {}}


def memory_of(owner: Object, kind: str = "limits") -> int:
    """Returns the bytes in the `requests` or `limits` (`kind`) of a container or pod spec, or 0."""
    return int(_own(owner, kind, "memory") or 0)


def _of_containers(spec: Object) -> list[Object]:
    containers = [*spec["containers"], *(spec.get("initContainers") or [])]
    return [container.get("resources") or {} for container in containers]


def _amounts(resources: Object) -> dict[tuple[str, str], Any]:
    """Returns the amounts of cpu and memory that are not 0."""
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


def pod_request(spec: Object, name: str) -> Decimal:
    """Returns the pod's own request, or else its containers' sum, or else its limit, or else 0."""
    if (own := _own(spec, "requests", name)) is not None:
        return own
    return sum_of_containers(spec, "requests", name) or _own(spec, "limits", name) or Decimal(0)


def is_guaranteed(spec: Object) -> bool:
    """Returns whether the pod has `spec.resources`, and they are Guaranteed with their defaults."""
    amounts = ((pod_request(spec, name), _limit(spec, name)) for name in COMPUTE)
    return bool(spec.get("resources")) and all(0 < request == limit for request, limit in amounts)


def has_own_limits(spec: Object) -> bool:
    """Returns whether the pod sets both limits itself, so that its containers do not matter."""
    return all(_own(spec, "limits", name) is not None for name in COMPUTE)


def _limit(spec: Object, name: str) -> Decimal | None:
    """Returns the pod's limit. It has a default only since 1.37, if every container has a limit."""
    if (own := _own(spec, "limits", name)) is not None:
        return own
    containers = (*spec["containers"], *(spec.get("initContainers") or []))
    if any(_own(each, "limits", name) is None for each in containers):
        return None
    return max(pod_request(spec, name), sum_of_containers(spec, "limits", name))


def _own(owner: Object, kind: str, name: str) -> Decimal | None:
    amount = ((owner.get("resources") or {}).get(kind) or {}).get(name)
    return None if amount is None else parse_quantity(amount)
