"""How the workload's own controller replaces pods: how many at a time, and in which order.

The rounding is that of ResolveFenceposts, getStatefulSetMaxUnavailable and updatedDesiredNodeCounts
in k8s.io/kubernetes/pkg/controller.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from typing import Self

from hotupgrade_operator.objects.kube.pod_template import WorkloadSpec
from hotupgrade_operator.objects.kube.timestamps import seconds_since


@dataclass(frozen=True)
class RolloutRules:
    replicas: int
    surge: int  # pods above the replicas
    unavailable: int  # available pods below the replicas
    is_rounded_to_zero: bool  # maxUnavailable is a percentage of too few pods
    recreates: bool  # all old pods end before a new one starts
    is_ordered: bool  # the highest ordinal comes first
    min_ready_seconds: int

    @classmethod
    def of(cls, kind: str, spec: WorkloadSpec, replicas: int) -> Self:
        is_deployment = kind == "Deployment"
        strategy = spec.strategy if is_deployment else spec.update_strategy
        above, below = strategy.rolling_update.max_surge, strategy.rolling_update.max_unavailable
        above = ("25%" if is_deployment else 0) if above is None else above
        below = ("25%" if is_deployment else 1) if below is None else below
        surge = _scaled(above, replicas, math.ceil) if strategy.type == "RollingUpdate" else 0
        unavailable = _scaled(below, replicas, math.ceil if kind == "DaemonSet" else math.floor)
        recreates = strategy.type == "Recreate"
        unavailable = replicas if recreates else unavailable or int(not surge)
        return cls(
            replicas=replicas,
            surge=surge,
            unavailable=unavailable,
            is_rounded_to_zero=not unavailable and below not in (0, "0%"),
            recreates=recreates,
            is_ordered=kind == "StatefulSet",
            min_ready_seconds=spec.min_ready_seconds,
        )

    def spare(self, available: int) -> int:
        """Returns how many available pods may go down. It is negative if too many are down."""
        return available - (self.replicas - self.unavailable)

    def is_available(self, ready_since: str, now: datetime) -> bool:
        """Checks minReadySeconds of a ready pod. Times have whole seconds, so one more is added."""
        seconds = self.min_ready_seconds
        return not (seconds and ready_since) or seconds_since(ready_since, now) >= seconds + 1

    def turn(self, name: str, ready: bool) -> tuple[int, str]:
        """Returns a pod's sort key: the highest ordinal comes first, or else the unready pods."""
        ordinal = name.rpartition("-")[2]
        return (-int(ordinal) if self.is_ordered and ordinal.isdecimal() else ready), name


def _scaled(value: int | str, replicas: int, rounded: Callable[[float], int]) -> int:
    """Resolves a number or a percentage. A text that the API server would refuse counts as 0."""
    if isinstance(value, int):
        return value
    percent = value.removesuffix("%")[:9]
    return rounded(int(percent) * replicas / 100) if percent.isdecimal() else 0
