"""Derives what the status of operators up to 0.2.0 does not state."""

from hotupgrade_api.resource_status import (
    Condition,
    DeliveryStatus,
    DeliveryWay,
    HistoryEntry,
    HotUpgradeStatus,
    Phase,
)
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.for_plugin.objects import HoldState, Workload
from hotupgrade_operator.for_plugin.statuses import PreflightCheck, Reason, condition, may_roll


def is_halted(status: HotUpgradeStatus) -> bool:
    return status.phase == Phase.ABORTED and bool(status.started.revision)


def failed_pod(rejected: HistoryEntry) -> str:
    return rejected.message.partition(": ")[0]


def delivery(spec: HotUpgradeSpec, status: HotUpgradeStatus) -> DeliveryStatus:
    found, missing = (
        {c.type: c for c in status.conditions},
        Condition(type="", status="", reason=""),
    )
    kinds = ("Fallback", "Ready", "HotCapable", "Preflight")
    fallback, ready, capable, checked = (found.get(kind, missing) for kind in kinds)
    rolls, blocked = DeliveryWay.ROLLING, DeliveryWay.BLOCKED
    unable = rolls if may_roll(spec) else blocked
    why = fallback.message.removeprefix("a rolling update replaces the pods: ")
    recorded = status.upgrades[-1].message if status.upgrades else ""
    stops = any(each.check == PreflightCheck.STOP_FIRST for each in status.preflight)
    cases = (
        (fallback.status == "True" and fallback.reason != Reason.ROLLOUT_UNDER_WAY, rolls, why),
        (fallback.reason == Reason.IMPOSSIBLE, blocked, why),
        (status.image.refused and status.phase != Phase.STABLE, unable, status.image.refused),
        (ready.reason == Reason.WORKLOAD_ROLLING, rolls, ready.message),
        (spec.strategy.type == "RollingUpdate", rolls, "spec.strategy.type is RollingUpdate"),
        (checked.reason in condition.WAITED_FOR, blocked, checked.message),
        (checked.status == "False", unable, checked.message),
        (capable.status == "False", unable, capable.message),
        (fallback.status == "True", rolls, recorded or why),
        (capable.status != "True", DeliveryWay.UNKNOWN, ""),
        (True, DeliveryWay.STOP_FIRST if stops else DeliveryWay.SIDE_BY_SIDE, ""),
    )
    return next(DeliveryStatus(way=way, message=text) for fits, way, text in cases if fits)


def has_rolled_out(status: HotUpgradeStatus, workload: Workload) -> bool:
    """Their Ready does not wait for the end of the workload's rollout."""
    none_serves = status.pods > 0 and status.ready_pods == 0
    starts = status.image.refused and status.ready_pods < (workload.replicas or 0)
    return not (workload.held or workload.rolling or none_serves or starts)


def is_current(status: HotUpgradeStatus, workload: Workload, is_early: bool) -> bool:
    """Whether it is about the present template. is_early: the operator may not have seen that."""
    hold = workload.hold
    is_open = hold.record and (hold.state is HoldState.NEW or hold.state.goes_on)
    return not ((is_early or is_open) and _has_another_image(workload, status))


def _has_another_image(workload: Workload, status: HotUpgradeStatus) -> bool:
    """Than the one that the status is about. New settings in its template count, too."""
    settings = workload.hold.new_settings.digest if workload.hold.new_settings else ""
    if settings != status.restart.template:
        return True
    if settings and not status.image.ref:
        return bool(workload.hold.record and not workload.hold.has_good_image)
    return status.image.ref not in {container.image for container in workload.containers}
