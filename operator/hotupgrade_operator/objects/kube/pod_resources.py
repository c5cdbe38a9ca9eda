"""What the API server adds to the `spec.resources` of a pod that has some (KEP-2837).

Since Kubernetes 1.37, it does that after the webhooks, and so counts the containers that they have
added: DefaultPodLevelResources in its pkg/api/pod/util.go.
"""

from decimal import Decimal

from hotupgrade_operator.objects.kube.limit_range import sum_of_containers
from hotupgrade_operator.objects.kube.qos import COMPUTE
from hotupgrade_operator.objects.kube.quantity import parse_quantity
from hotupgrade_operator.objects.kube.resource import Object


def pod_request(spec: Object, name: str) -> Decimal:
    """The pod's own; else that of its containers; else its limit. 0: none."""
    if (own := _own(spec, "requests", name)) is not None:
        return own
    return sum_of_containers(spec, "requests", name) or _own(spec, "limits", name) or Decimal(0)


def is_guaranteed(spec: Object) -> bool:
    """Whether the pod has `spec.resources`, and they are Guaranteed with their defaults."""
    amounts = ((pod_request(spec, name), _limit(spec, name)) for name in COMPUTE)
    return bool(spec.get("resources")) and all(0 < request == limit for request, limit in amounts)


def has_own_limits(spec: Object) -> bool:
    """Whether they do not depend on its containers."""
    return all(_own(spec, "limits", name) is not None for name in COMPUTE)


def _limit(spec: Object, name: str) -> Decimal | None:
    """It has a default only since 1.37, and only if every container has a limit."""
    if (own := _own(spec, "limits", name)) is not None:
        return own
    containers = (*spec["containers"], *(spec.get("initContainers") or []))
    if any(_own(each, "limits", name) is None for each in containers):
        return None
    return max(pod_request(spec, name), sum_of_containers(spec, "limits", name))


def _own(owner: Object, kind: str, name: str) -> Decimal | None:
    amount = ((owner.get("resources") or {}).get(kind) or {}).get(name)
    return None if amount is None else parse_quantity(amount)
