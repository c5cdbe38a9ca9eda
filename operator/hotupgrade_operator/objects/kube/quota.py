"""Decides whether a workload's pods fit into the ResourceQuotas of their namespace.

The names of the resources are those of k8s.io/kubernetes/pkg/quota/v1/evaluator/core.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal

import msgspec

from hotupgrade_operator.objects.kube.dry_run import OVER_QUOTA, DryRun
from hotupgrade_operator.objects.kube.limit_range import ZERO, sum_of_containers
from hotupgrade_operator.objects.kube.quantity import format_quantity, parse_quantity
from hotupgrade_operator.objects.kube.resource import Object, ObjectName

REQUESTED = re.compile(r"requested: (\S+), used")
MEBIBYTE = 1 << 20


class _Spec(msgspec.Struct, frozen=True, rename="camel"):
    scopes: tuple[str, ...] = ()
    scope_selector: Object | None = None


class _Status(msgspec.Struct, frozen=True):
    hard: dict[str, str] = {}
    used: dict[str, str] = {}


class Quota(ObjectName, frozen=True):
    spec: _Spec = _Spec()
    status: _Status = _Status()

    def applies_to(self, pod: DryRun) -> bool:
        """A quota with scopes counts only if the API server has named it in a refusal."""
        is_for_all = {*self.spec.scopes} <= {"NotTerminating"} and not self.spec.scope_selector
        return is_for_all or f"{OVER_QUOTA}{self.metadata.name}," in pod.error


@dataclass(frozen=True)
class Shortage:
    pods: int  # that fit
    message: str


def shortage(
    quotas: Iterable[Quota], pod: DryRun, count: int, replaced: Sequence[Object]
) -> Shortage | None:
    """Returns the worst shortage, or None if `count` such pods fit. `replaced` has the specs of the
    pods that the quotas count today, and that make room for these."""
    found, spec, requested = [], (pod.admitted or pod.sent)["spec"], _requested(pod)
    for quota in (each for each in quotas if each.applies_to(pod)):
        for name, hard in quota.status.hard.items():
            each = requested.get(name) or _usage(spec, name)
            freed = sum((_usage(old, name) for old in replaced), ZERO)
            others = max(parse_quantity(quota.status.used.get(name, 0)) - freed, ZERO)
            if each and (needed := others + count * each) > parse_quantity(hard):
                text = (
                    f"ResourceQuota {quota.metadata.name} has {name} of {hard}: must be at least "
                    f"{_amount(needed)}, for {count} pod{'s' * (count != 1)} with {_amount(each)}"
                )
                found.append(Shortage(int(max(parse_quantity(hard) - others, ZERO) // each), text))
    return min(found, key=lambda each: each.pods, default=None)


def _requested(pod: DryRun) -> Mapping[str, Decimal]:
    """Reads from a quota's refusal what the pod needs of each resource that is exceeded."""
    found = REQUESTED.search(pod.error)
    pairs = (each.partition("=") for each in (found[1].split(",") if found else ()))
    return {name: parse_quantity(amount) for name, _, amount in pairs}


def _usage(spec: Object, name: str) -> Decimal:
    if name in ("pods", "count/pods"):
        return Decimal(1)
    kind = "limits" if name.startswith("limits.") else "requests"
    resource = name.removeprefix(f"{kind}.")
    of_pod = (spec.get("resources") or {}).get(kind, {}).get(resource)
    amount = parse_quantity(of_pod) if of_pod else sum_of_containers(spec, kind, resource)
    return amount + parse_quantity((spec.get("overhead") or {}).get(resource, 0))


def _amount(value: Decimal) -> str:
    return f"{-(-int(value) // MEBIBYTE)}Mi" if value >= MEBIBYTE else format_quantity(value)
