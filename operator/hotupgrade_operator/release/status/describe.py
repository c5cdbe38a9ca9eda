"""Outcome -> status: adds the human-readable report to the next memory. It decides nothing."""

from datetime import datetime

from msgspec.structs import replace

from hotupgrade_api import plain_text
from hotupgrade_api.analysis_status import MetricStatus
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_api.resource_status import (
    Condition,
    DeliveryStatus,
    DeliveryWay,
    FailedPod,
    HistoryEntry,
    HotUpgradeStatus,
    Phase,
    PreflightFinding,
    RollingUpdate,
)
from hotupgrade_api.revision import program_of, revision_of
from hotupgrade_api.source_status import SourceStatus
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.delivery.hot import stop_first
from hotupgrade_operator.release.model.condition import ConditionType, Reason, false, true
from hotupgrade_operator.release.model.image_source import follows_workload, tag_of
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.revisions import last_accepted
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.rollout_state import RolloutState
from hotupgrade_operator.release.rollout.decision import Goal
from hotupgrade_operator.release.rollout.outcome.completion import is_scaled_to_zero
from hotupgrade_operator.release.rollout.outcome.settle import Outcome
from hotupgrade_operator.release.status import failure
from hotupgrade_operator.release.status.conditions import to_conditions, with_conditions
from hotupgrade_operator.release.status.pod_reports import connections, failed_pods
from hotupgrade_operator.release.status.preflight import preflight
from hotupgrade_operator.release.status.upgrade_records import stable_record
from hotupgrade_operator.release.status.upgrades import NO_RECORD, with_upgrades
from hotupgrade_operator.release.status.versions import serving_versions
from hotupgrade_operator.release.status.waits import with_wait

MAX_CHARACTERS = 4096  # of a message
NO_VERSION = "<none>"  # as kubectl prints a missing value


def describe(outcome: Outcome) -> HotUpgradeStatus:
    wanted, plan = outcome.wanted, outcome.plan
    seen, memory, is_halted = wanted.seen, wanted.memory, plan.goal is Goal.HALT
    has_generation = follows_workload(seen.spec.artifact) or is_halted
    pods = len(wanted.active_pods)
    # A pod that was only evicted does not count, because its successor has the failed version.
    all_are_back = 0 < pods == memory.updated_pods == memory.ready_pods == seen.workload.replicas
    after = replace(
        memory.written_to(seen.status),
        workload_generation=seen.workload.generation if has_generation else 0,
        pods=pods,
        versions=serving_versions(wanted, plan),
        fallback_pods=plan.rollout_states.number(RolloutState.DONE) if plan.fallback else 0,
        awaits_last_pod=memory.rolling_update == RollingUpdate.AWAITS_LAST_POD,
        lacks_failed_pod=is_halted and all_are_back,
        failed_pods=[*failed_pods(seen.status, plan, format_time(wanted.now))],
        connections=connections(wanted, plan.target.revision),
        gap=stop_first.gap_status(wanted.pods),
        preflight=preflight(wanted, plan),
        conditions=[],
    )
    after = with_upgrades(outcome, with_wait(wanted, after, plan))
    after = with_conditions(outcome, _with_stable_name(wanted, after))
    after = replace(
        after,
        wanted_name=_wanted_name(wanted, after),
        version_serving=_version_serving(wanted, after),
    )
    return with_plain_messages(replace(after, about=_about(seen, after)))


def _version_serving(wanted: Wanted, status: HotUpgradeStatus) -> str:
    """Pods without the label serve too, until the rollout that adds it has replaced them."""
    if names := ",".join(dict.fromkeys(each.version for each in status.versions)):
        return names
    others_serve = status.condition(ConditionType.AVAILABLE).reason == Reason.OTHER_PODS_READY
    return status.stable_name if others_serve or is_scaled_to_zero(wanted) else NO_VERSION


def _about(seen: Observation, status: HotUpgradeStatus) -> list[str]:
    """For a failure, these are the lines that `kubectl hotupgrade status --wait` prints."""
    if status.is_true(ConditionType.STALLED):
        return failure.describe(
            seen.key, status, follows=follows_workload(seen.spec.artifact)
        ).lines
    lines = [status.condition(ConditionType.READY).message, f"Serving: {failure.serving(status)}"]
    waits_for = status.condition(ConditionType.PAUSED).message
    return [*lines, f"Next: {waits_for}"] if waits_for else lines


def with_plain_messages(status: HotUpgradeStatus) -> HotUpgradeStatus:
    """Makes each message one line of limited length, without secrets of URLs: some quote agents,
    servers or specs."""
    return replace(
        status,
        about=[*map(_truncate, status.about)],
        conditions=[*map(_plain, status.conditions)],
        delivery=replace(_plain(status.delivery), remedy=_truncate(status.delivery.remedy)),
        failed_pods=[*map(_plain, status.failed_pods)],
        history=[*map(_plain, status.history)],
        analysis=[*map(_plain, status.analysis)],
        preflight=[*map(_plain, status.preflight)],
        sources=[*map(_plain, status.sources)],
        request_refused=_truncate(status.request_refused),
    )


def _plain[
    T: (
        Condition,
        DeliveryStatus,
        FailedPod,
        HistoryEntry,
        MetricStatus,
        PreflightFinding,
        SourceStatus,
    )
](
    item: T,
) -> T:
    return replace(item, message=_truncate(item.message))


def _truncate(text: str) -> str:
    return plain_text.plain(text)[:MAX_CHARACTERS]


def _with_stable_name(wanted: Wanted, status: HotUpgradeStatus) -> HotUpgradeStatus:
    if (program := program_of(status.stable_revision)) != IMAGE_REVISION:
        return replace(status, stable_name=status.stable_version or program)
    known = stable_record(status.upgrades) or NO_RECORD  # while pods have two images
    before = known.version if program_of(known.revision) == IMAGE_REVISION else ""
    name = status.image_version or before or IMAGE_REVISION
    # All pods may have got a broken image at once.
    if known.image and known.version and not (status.ready_pods and status.image_version):
        name = known.version
    # A pipeline may wait for stableVersion, whether the image is delivered hot or by new pods.
    version = known.version if wanted.follows_workload else ""
    return replace(status, stable_name=name, stable_version=version)


def _wanted_name(wanted: Wanted, status: HotUpgradeStatus) -> str:
    """While the spec is invalid, it names the version of the last accepted one."""
    if wanted.is_accepted:
        artifact, own = wanted.spec.artifact, tag_of(wanted.app.image) or status.image_version
        return (artifact.version if artifact else own) or revision_of(artifact)
    accepted = last_accepted(status)
    return plain_text.one_line(wanted.unresolved_name) or accepted.version or accepted.revision


def is_duplicate(seen: Observation) -> bool:
    """Returns whether the workload belongs to another HotUpgrade. Two would undo each other's
    work."""
    return seen.workload.hot_upgrade not in ("", seen.name)


def duplicate_status(seen: Observation, now: datetime) -> HotUpgradeStatus:
    """Returns the status of a HotUpgrade whose workload belongs to another one. The versions and
    the history are kept, because the label may name this HotUpgrade again."""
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
        ConditionType.FINISHED: true(reason),
    }
    status = replace(
        seen.status,
        observed_generation=seen.generation,
        workload_generation=workload.generation if follows_workload(seen.spec.artifact) else 0,
        defaults=seen.defaults or seen.status.defaults,
        phase=Phase.INVALID.value,
        conditions=to_conditions(seen, contents, now),
        delivery=DeliveryStatus(way=DeliveryWay.BLOCKED.value, message=text),
        about=[text],
        versions=[],
        version_serving="",
        pods=0,
        updated_pods=0,
        ready_pods=0,
        failed_pods=[],
        connections=[],
        preflight=[],
        inspecting=False,
    )
    return with_plain_messages(status)
