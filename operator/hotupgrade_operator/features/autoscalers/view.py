"""The observed autoscalers of one HotUpgrade."""

from dataclasses import dataclass

from hotupgrade_api.resource import WorkloadRef
from hotupgrade_operator.features.autoscalers.autoscaler import Autoscaler, held_for
from hotupgrade_operator.features.autoscalers.misreadings import Misreading


@dataclass(frozen=True)
class ObservedAutoscaler:
    """It scales the workload, or is held for the HotUpgrade. See `observed`."""

    autoscaler: Autoscaler
    scales: bool  # the workload
    held: bool  # for this HotUpgrade
    may_hold: bool  # it scales, and is not held for another HotUpgrade
    error: str = ""  # why the last patch failed
    retry_later: bool = False  # that was just now


@dataclass(frozen=True)
class AutoscalerView:
    found: tuple[ObservedAutoscaler, ...] = ()
    problem: str = ""  # why they cannot be read
    quiet_seconds: float = 0.0  # since a pod had two processes
    held: bool = False  # whether one is held for this HotUpgrade
    misread: tuple[Misreading, ...] = ()  # also if the operator may hold none


def observed(autoscaler: Autoscaler, ref: WorkloadRef, hot_upgrade: str) -> ObservedAutoscaler:
    """ref: the HotUpgrade's workload."""
    holder = held_for(autoscaler)
    is_free = not holder and not autoscaler.is_paused
    return ObservedAutoscaler(
        autoscaler,
        scales=autoscaler.target.is_workload(ref),
        held=holder == hot_upgrade,
        may_hold=autoscaler.is_resumed if holder == hot_upgrade else is_free,
    )


NO_AUTOSCALERS = AutoscalerView()
