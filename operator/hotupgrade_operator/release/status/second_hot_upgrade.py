"""Reports that a HotUpgrade's workload belongs to another one. Two would undo each other's work."""

from datetime import datetime

from msgspec.structs import replace

from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_api.resource_status import DeliveryStatus, DeliveryWay, HotUpgradeStatus, Phase
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.model.condition import ConditionType, Reason, false, true
from hotupgrade_operator.release.model.image_source import follows_workload
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.status.plain_messages import with_plain_messages
from hotupgrade_operator.release.status.render import stored_condition


def is_second(seen: Observation) -> bool:
    return seen.workload.hot_upgrade not in ("", seen.name)


def second_status(seen: Observation, now: datetime) -> HotUpgradeStatus:
    """It keeps its versions and its history, because the label may name it again."""
    ref, workload, reason = seen.spec.workload_ref, seen.workload, Reason.OTHER_HOT_UPGRADE
    text = (
        f"{ref.kind} {ref.name} belongs to the HotUpgrade {workload.hot_upgrade}, so this one does "
        f"nothing: delete it, or set the label {LABEL_NAME} of the pod template to {seen.name}"
    )
    contents = {
        ConditionType.READY: false(reason, text),
        ConditionType.RECONCILING: false(Reason.SETTLED),
        ConditionType.STALLED: true(reason, text),
        ConditionType.PROGRESSING: false(reason),
    }
    status = replace(
        seen.status,
        observed_generation=seen.generation,
        workload_generation=workload.generation if follows_workload(seen.spec.artifact) else 0,
        phase=Phase.INVALID.value,
        conditions=[
            stored_condition(seen.status, kind, content, seen.generation, format_time(now))
            for kind, content in contents.items()
        ],
        delivery=DeliveryStatus(way=DeliveryWay.BLOCKED.value, message=text),
        pods=0,
        updated_pods=0,
        ready_pods=0,
        failed_pods=[],
        connections=[],
        preflight=[],
        inspecting=False,
    )
    return with_plain_messages(status)
