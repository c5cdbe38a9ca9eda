"""Records that an upgrade has fallen back to a rolling update, and why."""

from msgspec.structs import replace

from hotupgrade_api.plain_text import plain
from hotupgrade_api.resource import LABEL_HELD
from hotupgrade_api.revision import restart_of
from hotupgrade_api.upgrade_record import Method, Result, UpgradeRecord
from hotupgrade_operator.objects.kube.timestamps import is_before
from hotupgrade_operator.objects.template_edit import TEMPLATE
from hotupgrade_operator.release.delivery.replace.rolling import BEGUN, WITH_EDIT
from hotupgrade_operator.release.model.actions import ReleaseWorkload, ReplacePods
from hotupgrade_operator.release.model.causes import NO_CAUSE, Cause, CauseId
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.delivery import FallbackReason
from hotupgrade_operator.release.model.resolution import PullingForRollout
from hotupgrade_operator.release.model.wanted import Release, Wanted
from hotupgrade_operator.release.rollout.outcome import completion
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.status.failure import ready_reason
from hotupgrade_operator.release.status.upgrade_records import record_by_number, stable_record

MAX_MESSAGE_CHARACTERS = 1000
NOT_HELD = Cause(
    CauseId.NOT_HELD,
    "the rollout was not held, usually because no operator answered when the image changed",
)
HOLD_REMOVED = Cause(CauseId.HOLD_REMOVED, f"the label {LABEL_HELD} was removed during the upgrade")
UNDER_WAY = Cause(
    CauseId.ROLLOUT_UNDER_WAY, "the image changed before the last rolling update ended"
)
NO_PODS = Cause(CauseId.NO_RUNNING_POD, "the workload had no pods")
NOT_KEPT = Cause(
    CauseId.PODS_NOT_KEPT,
    "the pods were upgraded hot, but the workload replaced them when its hold ended",
)


def with_rollout(wanted: Wanted, plan: Plan, record: UpgradeRecord) -> UpgradeRecord:
    """Sets the method and the cause, if the version comes with new pods."""
    fallback, boots_target = plan.fallback, wanted.memory.fallback_revision == plan.target.revision
    if fallback and (fallback.state in BEGUN or boots_target):
        why = _with_network(plan, Cause(fallback.cause_id, fallback.message))
        return _mark_rolled(record, fallback.reason, why)
    # A restart is hot. So is a return to the pods' own program, if the spec had an artifact.
    before = stable_record(wanted.seen.status.upgrades)
    is_hot = restart_of(plan.target.revision) or (before is not None and not before.image)
    if wanted.release is Release.LEFT_TO_WORKLOAD and (wanted.seen.workload.rolling or not is_hot):
        if wanted.image.refused and wanted.image.ref == wanted.app.image:
            why = Cause(wanted.image.cause, with_edit(wanted, wanted.image.refused))
            return _mark_rolled(record, FallbackReason.REQUIRES_RESTART.value, why)
        return _mark_rolled(record, Reason.WORKLOAD_ROLLING, _why_left_to_workload(wanted, record))
    if boots_target and wanted.comes_with_edit:
        why = Cause(CauseId.TEMPLATE_CHANGED, WITH_EDIT.message)
        return _mark_rolled(record, WITH_EDIT.reason.value, why)
    return _mark_rolled(record, Reason.SCALED_TO_ZERO, NO_PODS) if boots_target else record


def _why_left_to_workload(wanted: Wanted, record: UpgradeRecord) -> Cause:
    """The webhook stores nothing about a rollout that it does not hold, so this looks for the
    conditions of admission/holds/changed_workload.py."""
    workload, before = wanted.seen.workload, wanted.seen.status
    if record.reason == Reason.WORKLOAD_ROLLING:  # the operator has ended the hold
        return Cause(record.cause, with_edit(wanted, record.message))
    if edit := wanted.seen.edit.text:
        return Cause(CauseId.TEMPLATE_CHANGED, edit)
    if workload.replicas == 0:
        return NO_PODS
    if workload.unrollable:
        return Cause(CauseId.ROLLOUT_PAUSED, f"the rollout was not held: {workload.unrollable}")
    if record.author.user:  # only a hold records the user
        return HOLD_REMOVED
    is_new = record_by_number(before, record.number) is None
    return UNDER_WAY if is_new and before.awaits_last_pod else NOT_HELD


def with_obstacle(wanted: Wanted, plan: Plan, record: UpgradeRecord) -> UpgradeRecord:
    """Records the obstacle before the hold ends. The method is recorded when the rollout has
    begun."""
    found = wanted.resolution
    obstacle = found.obstacle if isinstance(found, PullingForRollout) else NO_CAUSE
    if why := obstacle or Cause(CauseId.LABEL_IN_USE, wanted.seen.edit.used_label):
        return _with_cause(record, FallbackReason.REQUIRES_RESTART.value, why)
    if record.reason in (FallbackReason.REQUIRES_RESTART.value, Reason.WORKLOAD_ROLLING):
        record = _with_cause(record, "", NO_CAUSE)
    # This is empty unless the plan leaves the held rollout to the workload.
    why = next((each.cause for each in plan.actions if isinstance(each, ReleaseWorkload)), NO_CAUSE)
    if why and wanted.release is Release.NEW_IMAGE and not record.reason:
        return _with_cause(record, Reason.WORKLOAD_ROLLING, _with_network(plan, why))
    return record


def with_replacement(wanted: Wanted, plan: Plan, record: UpgradeRecord) -> UpgradeRecord:
    """Records the first pod that was replaced. The record gets its method only at the end, because
    the other pods still get the version hot."""
    if record.method or record.reason == Reason.POD_REPLACED:
        return record
    why = _replaced_pod(wanted, plan, record)
    return _with_cause(record, Reason.POD_REPLACED, why) if why else record


def after_result(wanted: Wanted, plan: Plan, record: UpgradeRecord) -> UpgradeRecord:
    """Corrects a hot upgrade's record. The operator may still replace a pod after the rejection, to
    go back, or before the hold's end. And the controller replaces upgraded pods just after that
    end, if a policy has refused their labels or their ReplicaSet."""
    if record.result == Result.REJECTED:
        return replace(record, method=Method.ROLLED.value) if _deleted_pod(plan) else record
    has_ended = ready_reason(wanted.seen.status) == Reason.UPGRADING
    rolls = completion.replaces_pods(wanted) and not wanted.seen.workload.only_unobserved
    is_same = completion.has_stable_template(wanted) and record.image == wanted.app.image
    if has_ended and rolls and is_same:
        return _mark_rolled(record, Reason.WORKLOAD_ROLLING, NOT_KEPT)
    if _deleted_pod(plan) and record.image == wanted.image_of_hold:
        return _mark_rolled(record, Reason.POD_REPLACED, _replaced_pod(wanted, plan, record))
    return record


def with_reason(record: UpgradeRecord, reason: str, message: str) -> UpgradeRecord:
    return replace(record, reason=str(reason), message=plain(message)[:MAX_MESSAGE_CHARACTERS])


def _with_cause(record: UpgradeRecord, reason: str, why: Cause) -> UpgradeRecord:
    return replace(with_reason(record, reason, why.text), cause=str(why.id))


def _mark_rolled(record: UpgradeRecord, reason: str, why: Cause) -> UpgradeRecord:
    return replace(_with_cause(record, reason, why), method=Method.ROLLED.value)


def _with_network(plan: Plan, why: Cause) -> Cause:
    """Names the NetworkPolicy, if that is why an agent does not respond."""
    if why.id == CauseId.NO_RESPONSE and plan.network and plan.network.blocking:
        return Cause(CauseId.NETWORK_POLICY, f"{why.text}; {plan.network.message}")
    return why


def with_edit(wanted: Wanted, why: str) -> str:
    """Adds the fields of the template that need new pods, unless the text names them."""
    edit = wanted.seen.edit.text
    return why if edit in why else "; ".join(filter(None, (why, edit)))


def recorded_edit(wanted: Wanted) -> str:
    """Names the fields that caused the rolling update of the template's image, which only its
    record knows."""
    last = next(reversed(wanted.seen.status.upgrades), None)
    if last is None or (last.image, last.reason) != (wanted.app.image, Reason.WORKLOAD_ROLLING):
        return ""
    return last.message if last.message.startswith(TEMPLATE) else ""


def _deleted_pod(plan: Plan) -> str:
    """Names a pod that the plan replaces, if there is one."""
    deleted = (pod for each in plan.actions if isinstance(each, ReplacePods) for pod in each.pods)
    return next((pod.name for pod in deleted), "")


def _replaced_pod(wanted: Wanted, plan: Plan, record: UpgradeRecord) -> Cause:
    """Returns which pod was replaced during this upgrade without a rolling update; empty if none
    was. Somebody other than the operator may have deleted the pod."""
    if (steps := plan.fallback) and plan.in_steps:
        is_begun = any(isinstance(each, ReplacePods) for each in plan.actions)
        return Cause(steps.cause_id or CauseId.POD_REPLACED, steps.message if is_begun else "")
    if name := _deleted_pod(plan):
        return Cause(CauseId.POD_REPLACED, f"the operator replaced the pod {name}")
    if name := _deleted_for_undo(wanted, record):
        return Cause(CauseId.POD_REPLACED, f"the pod {name} was replaced, to go back")
    if name := _created_meanwhile(wanted, record):
        return Cause(CauseId.POD_REPLACED, f"the pod {name} was created during the upgrade")
    return NO_CAUSE


def _created_meanwhile(wanted: Wanted, record: UpgradeRecord) -> str:
    """Names a pod that got the followed image by its creation. A release that goes on after a halt
    gets a new record, and its pods may have been replaced during the previous record."""
    present = wanted.active_pods if record.image else []
    if present and all(is_before(record.started_at, pod.created) for pod in present):
        return present[0].name
    since, last = record.started_at, record_by_number(wanted.seen.status, record.number - 1)
    if last and (last.result, last.image) == (Result.REJECTED, record.image):
        since = last.started_at or since
    # A pod that a scale-up has added gets the release hot.
    own = (pod for pod in present if pod.origin == record.image and not restart_of(record.revision))
    return next((pod.name for pod in own if is_before(since, pod.created)), "")


def _deleted_for_undo(wanted: Wanted, record: UpgradeRecord) -> str:
    """admission/holds/crashed_pods.py deletes pods before the undo is stored, so a successor may be
    older than the record."""
    touched, since = wanted.seen.status.touched, record.author.time or record.started_at
    if not record.image or record.image != touched.replaces or touched.image == touched.replaces:
        return ""
    stayed = {pod.name for pod in wanted.pods if not pod.terminating and pod.created < since}
    return next((name for name in touched.pods if name not in stayed), "")
