"""Decides what the record of an upgrade says: its version, its author, and why it has rolled."""

from msgspec.structs import replace

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.plain_text import one_line
from hotupgrade_api.resource import LABEL_HELD
from hotupgrade_api.resource_status import HistoryEntry, HotUpgradeStatus
from hotupgrade_api.revision import program_of, restart_of
from hotupgrade_api.upgrade_record import Author, Result, UpgradeRecord
from hotupgrade_operator.objects.kube.timestamps import is_before
from hotupgrade_operator.objects.template_edit import TEMPLATE
from hotupgrade_operator.release.delivery.replace.rolling import BEGUN, Replacement
from hotupgrade_operator.release.model.actions import ReleaseWorkload, ReplacePods
from hotupgrade_operator.release.model.causes import NO_CAUSE, CauseId, Why
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.delivery import Cause
from hotupgrade_operator.release.model.image_source import tag_of
from hotupgrade_operator.release.model.resolution import Invalid
from hotupgrade_operator.release.model.revisions import entry, last_rejected, stable
from hotupgrade_operator.release.model.wanted import Release, Wanted
from hotupgrade_operator.release.rollout.decision import AFTER_REJECTION, Goal
from hotupgrade_operator.release.rollout.outcome.completion import (
    has_stable_template,
    replaces_pods,
)
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.status.failure import ready_reason
from hotupgrade_operator.release.status.upgrade_records import numbered, running

MAX_NAME_CHARACTERS = 253
NOT_HELD = Why(
    CauseId.NOT_HELD,
    "the rollout was not held, usually because no operator answered when the image changed",
)
HOLD_REMOVED = Why(CauseId.HOLD_REMOVED, f"the label {LABEL_HELD} was removed during the upgrade")
UNDER_WAY = Why(CauseId.ROLLOUT_UNDER_WAY, "the image changed before the last rolling update ended")
NO_PODS = Why(CauseId.NO_RUNNING_POD, "the workload had no pods")
NOT_KEPT = Why(
    CauseId.PODS_NOT_KEPT,
    "the pods were upgraded hot, but the workload replaced them when its hold ended",
)


def stable_version(wanted: Wanted, status: HotUpgradeStatus) -> UpgradeRecord | None:
    """Returns the first record: what the pods run without an upgrade, or None if not known yet."""
    target, workload = stable(status), wanted.seen.workload
    found = UpgradeRecord(
        number=1,
        revision=target.revision,
        version=target.version,
        image=target.image,
        result=Result.STABLE.value,
    )
    if program_of(target.revision) != IMAGE_REVISION:
        return found
    if not wanted.follows_workload:
        oldest = min(wanted.pods, key=lambda pod: pod.created, default=None)
        version = status.image_version or tag_of(oldest.first_image if oldest else "")
        return replace(found, version=version) if workload.found else None
    if workload.hold.record is not None:
        image = workload.hold.record.good_image
    elif wanted.release.holds_rollout or workload.rolling or not wanted.pods:
        image = status.stable_images[-1].ref if status.stable_images else ""
    else:
        image = wanted.app.image
    return replace(found, version=tag_of(image), image=image) if image else None


def wanted_version(wanted: Wanted, plan: Plan, status: HotUpgradeStatus) -> UpgradeRecord | None:
    """Returns what the pods go to, or None if they go nowhere."""
    target = plan.target
    if not wanted.follows_workload:
        if plan.goal is Goal.KEEP or plan.waits_for_rollout:
            return None
        is_own = program_of(target.revision) == IMAGE_REVISION
        version = status.image_version if is_own else target.version
        return UpgradeRecord(number=0, revision=target.revision, version=version)
    image, rejected = wanted.app.image, last_rejected(status)
    is_rejected = plan.goal in AFTER_REJECTION and rejected is not None and rejected.image == image
    if not image or is_rejected or isinstance(wanted.resolution, Invalid):
        return None
    unchecked = UpgradeRecord(number=0, version=tag_of(image), image=image)
    if plan.goal not in (Goal.UPGRADE, Goal.WAIT):
        return unchecked
    return replace(unchecked, revision=target.revision, version=target.version or unchecked.version)


def new_rejection(before: HotUpgradeStatus, after: HotUpgradeStatus) -> HistoryEntry | None:
    """Returns the entry of the revision that was rolled back, aborted or undone just now."""
    now, was = (entry(status, after.rejected_revision) for status in (after, before))
    if now is None or now.result != Result.REJECTED:
        return None
    return None if was is not None and (was.result, was.time) == (now.result, now.time) else now


def why_rolled(
    wanted: Wanted, plan: Plan, status: HotUpgradeStatus, record: UpgradeRecord
) -> tuple[str, Why] | None:
    """Returns the reason and the cause, if the version comes with new pods."""
    fallback = plan.fallback
    if fallback and (fallback.state in BEGUN or status.fallback_revision == plan.target.revision):
        return fallback.reason, with_network(plan, Why(fallback.cause_id, fallback.message))
    restarts = restart_of(plan.target.revision) and not wanted.seen.workload.rolling
    # Pods go back to their own program hot if the spec had an artifact before.
    before = running(status.upgrades)
    has_new_image = wanted.seen.workload.rolling or before is None or before.image
    if wanted.release is Release.LEFT_TO_WORKLOAD and has_new_image and not restarts:
        if wanted.image.refused and wanted.image.ref == wanted.app.image:
            why = Why(wanted.image.cause, with_edit(wanted, wanted.image.refused))
            return Cause.REQUIRES_RESTART.value, why
        return Reason.WORKLOAD_ROLLING.value, _why_left_to_workload(wanted, record)
    if status.fallback_revision == plan.target.revision:
        return Reason.SCALED_TO_ZERO.value, NO_PODS
    return None


def _why_left_to_workload(wanted: Wanted, record: UpgradeRecord) -> Why:
    """The webhook stores nothing about a rollout that it does not hold, so this looks for the
    conditions of admission/holds/changed_workload.py."""
    workload, before = wanted.seen.workload, wanted.seen.status
    if record.reason == Reason.WORKLOAD_ROLLING:  # the operator has ended the hold
        return Why(record.cause, with_edit(wanted, record.message))
    if edit := wanted.seen.edit.text:
        return Why(CauseId.TEMPLATE_CHANGED, edit)
    if workload.replicas == 0:
        return NO_PODS
    if workload.unrollable:
        return Why(CauseId.ROLLOUT_PAUSED, f"the rollout was not held: {workload.unrollable}")
    if record.author.user:  # only a hold names one
        return HOLD_REMOVED
    is_new = numbered(before, record.number) is None
    return UNDER_WAY if is_new and before.awaits_last_pod else NOT_HELD


def rolls_after_hold(wanted: Wanted) -> bool:
    """Returns whether a hot release's hold has just ended, and pods are left to replace."""
    has_ended = has_stable_template(wanted) and ready_reason(wanted.seen.status) == Reason.UPGRADING
    return has_ended and replaces_pods(wanted) and not wanted.seen.workload.only_unobserved


def why_hold_ends(plan: Plan) -> Why:
    """It is empty unless the plan leaves the held rollout to the workload."""
    ends = (each.why for each in plan.actions if isinstance(each, ReleaseWorkload))
    return with_network(plan, next(ends, NO_CAUSE))


def with_network(plan: Plan, why: Why) -> Why:
    """Names the NetworkPolicy, if that is why an agent does not respond."""
    if why.id == CauseId.NO_RESPONSE and plan.network and plan.network.blocking:
        return Why(CauseId.NETWORK_POLICY, f"{why.text}; {plan.network.message}")
    return why


def with_edit(wanted: Wanted, why: str) -> str:
    """Adds the fields of the template that need new pods, unless the text names them."""
    edit = wanted.seen.edit.text
    return why if edit in why else "; ".join(filter(None, (why, edit)))


def recorded_edit(wanted: Wanted) -> str:
    """Names the fields that made the template's image roll, which only its record knows."""
    last = next(reversed(wanted.seen.status.upgrades), None)
    if last is None or (last.image, last.reason) != (wanted.app.image, Reason.WORKLOAD_ROLLING):
        return ""
    return last.message if last.message.startswith(TEMPLATE) else ""


def deleted_pod(plan: Plan) -> str:
    """Names a pod that the plan replaces, if there is one."""
    deleted = (pod for each in plan.actions if isinstance(each, ReplacePods) for pod in each.pods)
    return next((pod.name for pod in deleted), "")


def replaced_pod(wanted: Wanted, plan: Plan, record: UpgradeRecord) -> Why:
    """Returns which pod has not stayed during this upgrade, without a rolling update; empty if all
    have. Somebody else may have deleted it."""
    if (steps := plan.fallback) and plan.replacement is Replacement.IN_STEPS:
        is_begun = any(isinstance(each, ReplacePods) for each in plan.actions)
        return Why(steps.cause_id or CauseId.POD_REPLACED, steps.message if is_begun else "")
    if name := deleted_pod(plan):
        return Why(CauseId.POD_REPLACED, f"the operator replaced the pod {name}")
    if name := _deleted_for_undo(wanted, record):
        return Why(CauseId.POD_REPLACED, f"the pod {name} was replaced, to go back")
    if name := _created_meanwhile(wanted, record):
        return Why(CauseId.POD_REPLACED, f"the pod {name} was created during the upgrade")
    return NO_CAUSE


def _created_meanwhile(wanted: Wanted, record: UpgradeRecord) -> str:
    """Names a pod that got the followed image by its creation. A release that goes on after a halt
    gets a new record, and its pods may have been replaced during the one before."""
    present = wanted.staying_pods if record.image else []
    if present and all(is_before(record.started_at, pod.created) for pod in present):
        return present[0].name
    since, last = record.started_at, numbered(wanted.seen.status, record.number - 1)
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


def author(wanted: Wanted, plan: Plan, new: UpgradeRecord, last: UpgradeRecord) -> Author:
    """Returns the author of the upgrade that begins now. `last` is the record before it."""
    found = _author(wanted, plan, new, last)
    user, manager = (one_line(x)[:MAX_NAME_CHARACTERS] for x in (found.user, found.field_manager))
    # An edit that is older than the last one did not start this upgrade. The removal of a field
    # leaves no trace in managedFields.
    time = found.time if found.time >= last.author.time else ""
    return Author(user=user, field_manager=manager if time or not found.time else "", time=time)


def _author(wanted: Wanted, plan: Plan, new: UpgradeRecord, last: UpgradeRecord) -> Author:
    if plan.request.done in ("retry", "restart", "undo", "undo-to"):
        return wanted.seen.authors.request
    begins_restart = plan.memory.restart.number > wanted.seen.status.restart.number
    if begins_restart and not wanted.seen.workload.hold.new_settings:
        return Author()  # the operator does not read who changed a ConfigMap or Secret
    is_again = last.result == Result.REJECTED and (
        new.image == last.image if new.image else new.revision == last.revision
    )
    if is_again and wanted.seen.generation != wanted.seen.status.accepted_generation:
        return wanted.seen.authors.spec  # any edit tries a rejected version again
    if not wanted.follows_workload:
        return wanted.seen.authors.artifact
    hold, written = wanted.seen.workload.hold.record, wanted.seen.workload.image_authors
    of_image = written.get(wanted.app.name, Author())
    return replace(of_image, user=hold.user if hold else "")
