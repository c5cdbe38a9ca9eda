"""Builds the condition Ready. Many people read only this one, so it names the main fact."""

import msgspec

from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_api.resource_status import HistoryEntry, HotUpgradeStatus
from hotupgrade_api.revision import restart_of
from hotupgrade_operator.objects.records import data_version
from hotupgrade_operator.release.delivery.checks.image_process import token_for_moved_tag
from hotupgrade_operator.release.delivery.checks.prerequisites import (
    missing_for_overlap,
    why_no_launcher,
)
from hotupgrade_operator.release.delivery.checks.table import is_gated
from hotupgrade_operator.release.delivery.data.failed_start import pods_that_block_edit
from hotupgrade_operator.release.delivery.replace import missed_injection
from hotupgrade_operator.release.model import metric_results
from hotupgrade_operator.release.model.condition import (
    ConditionContent,
    PreflightCheck,
    Reason,
    false,
    true,
)
from hotupgrade_operator.release.model.resolution import Resolved
from hotupgrade_operator.release.model.revisions import last_rejected, version_name
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.rollout_state import RolloutState
from hotupgrade_operator.release.pods.room import lacks_memory
from hotupgrade_operator.release.rollout.decision import Goal
from hotupgrade_operator.release.rollout.outcome import completion
from hotupgrade_operator.release.rollout.outcome.settle import Outcome
from hotupgrade_operator.release.rollout.pace import traffic
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.rollout.rejection import crash_suffix
from hotupgrade_operator.release.status import evidence, failure, stall
from hotupgrade_operator.release.status.pod_reports import summarize_pods
from hotupgrade_operator.release.status.preflight import summary
from hotupgrade_operator.release.status.waits import with_cause
from hotupgrade_operator.release.status.why_rolled import recorded_edit, with_edit

WITHOUT_LAUNCHER = (Reason.NO_PODS, RolloutState.NOT_INJECTED.value)
ROLLOUT_CONTINUES = "the workload's rollout has not ended yet"


def ready_condition(outcome: Outcome, after: HotUpgradeStatus) -> ConditionContent:
    wanted, plan, found = outcome.wanted, outcome.plan, _main_fact(outcome, after)
    if found.reason not in WITHOUT_LAUNCHER or not (missing := why_no_launcher(wanted)):
        return found
    missing += missing_for_overlap(wanted.forecast)
    if plan.network is not None and plan.network.status == "False":
        missing.append(f"NetworkPolicies block {plan.network.message}")
    pod_messages = [] if found.reason == Reason.NO_PODS else [found.message]
    return false(found.reason, "; ".join([*pod_messages, *missing]))


def _main_fact(outcome: Outcome, after: HotUpgradeStatus) -> ConditionContent:
    wanted, plan, complete = outcome.wanted, outcome.plan, outcome.is_complete
    progress = progress_text(wanted, after, plan)
    if (rejected := rejected_entry(wanted, after)) is not None:
        if undo := failure.describe_failed_undo(wanted.seen.key, after):
            text = f"{undo.happened}; serving: {undo.serving}; {undo.next_step}"
            return false(Reason.UNDO_FAILED, text)
        return false(rejected.reason, _rolled_back_text(outcome, rejected, after))
    found = wanted.resolution
    if not isinstance(found, Resolved):
        if not _waits_for_first_pod(wanted):
            text = with_cause(wanted, found.message) if wanted.is_pulling else found.message
            return false(found.reason, text)
        missing = _creation_failed(wanted, progress) or _no_pods(wanted)
        return false(missing.reason, f"{missing.message}; {found.message}")
    are_done = 0 < plan.rollout_states.number(RolloutState.DONE) == len(plan.rollout_states.present)
    has_version = complete or (are_done and not plan.overdue)
    if (
        has_version
        and plan.rollout_states
        and not after.ready_pods
        and not completion.replaces_pods(wanted)
    ):
        none_ready = false(Reason.NO_POD_READY, f"{progress}; no pod is ready")
        return stall.with_wrong_image(wanted) or none_ready
    if complete:
        stalled = stall.with_ignored_image(wanted) or stall.with_wrong_image(wanted)
        return stalled or _when_complete(outcome, after, progress)
    if plan.fallback and completion.is_fallback_under_way(wanted, plan):
        text = (
            f"{progress}; {plan.fallback.text}{crash_suffix(wanted, plan.target, names_log=True)}"
        )
        return false(Reason.ROLLING_OUT, text + ("" if plan.in_steps else _ungated_text(wanted)))
    if (stalled := stall.stall(wanted, plan)) is not None:
        # The message of PodsNotReplaced already says why the pods are kept.
        kept = "" if stalled.reason == Reason.PODS_NOT_REPLACED else _why_kept_text(wanted)
        return false(stalled.reason, f"{stalled.message}{kept}; {progress}")
    if failed := _creation_failed(wanted, progress) or _not_stored(wanted, plan, progress):
        return failed
    if completion.replaces_pods(wanted):
        return _rolling_out(wanted, plan)
    return _in_progress(outcome, after, progress)


def rejected_entry(wanted: Wanted, after: HotUpgradeStatus) -> HistoryEntry | None:
    """Returns the history entry of the plan's revision, if that is rejected."""
    if _waits_for_first_pod(wanted):
        return None  # the spec has changed since, and no pod is left to roll back
    known = last_rejected(after) if after.rejected_generation == wanted.generation else None
    if known is None or wanted.is_accepted:
        return known
    # A pipeline that waits for the next image must not fail because of the previous image.
    is_named = wanted.is_pulling and wanted.seen.generation != wanted.generation
    return None if is_named or wanted.followed_image not in ("", known.image) else known


def progress_text(wanted: Wanted, after: HotUpgradeStatus, plan: Plan) -> str:
    target = version_name(plan.target.revision, plan.target.version, after)
    target = f"version {target}" if target.isdecimal() else target
    pods = f"{after.updated_pods} of {after.pods} pods run {target}"
    if after.stable_revision == after.update_revision:
        return pods
    if restart_of(plan.target.revision) and after.restart.cause:
        pods += f"; a restart for {after.restart.cause}"
    pods += _step_text(wanted, after)
    if after.analysis:
        result = metric_results.result(after.analysis)
        pods += f"; analysis {result.phase.value}: {result.message}"
    problem = traffic.problem(wanted, plan.rollout_states) or _first_delay(wanted)
    return f"{pods}; {problem}" if problem else pods


def _first_delay(wanted: Wanted) -> str:
    for pod in wanted.pods:
        if pod.recovery and pod.progress and pod.stop:
            return f"{pod.name} starts again: {pod.progress.message}"
    for pod in wanted.pods:
        if pod.agent and pod.agent.waits_for:
            return f"{pod.name} waits for {pod.agent.waits_for}"
    return ""


def _waits_for_first_pod(wanted: Wanted) -> bool:
    """Only a pod can check the image in the spec. Ready must say that there is none: a tool that
    waits for the check may be the one that would create the pods."""
    return wanted.is_pulling and not wanted.pods


def _when_complete(outcome: Outcome, after: HotUpgradeStatus, progress: str) -> ConditionContent:
    """Every pod has the version. Success still waits for the image, the rollout and the record."""
    wanted, plan = outcome.wanted, outcome.plan
    if token_for_moved_tag(wanted.image_facts):
        text = "pods with the ENTRYPOINT and CMD of its former image must be replaced"
        return false(Reason.ROLLING_OUT, f"the tag of {wanted.app.image} has moved: {text}")
    if wanted.images.is_busy:
        text = f"{progress}; a pod reports the command and the stop signal of the image"
        return false(Reason.RESOLVING_IMAGE, with_cause(wanted, text))
    if after.awaits_last_pod or (wanted.follows_workload and wanted.release.holds_rollout):
        reason = Reason.WORKLOAD_ROLLING if after.awaits_last_pod else Reason.UPGRADING
        return false(reason, f"{progress}; {ROLLOUT_CONTINUES}")
    # A pipeline may delete the HotUpgrade next, and then only the workload has the version.
    is_recording = plan.stages.store and not wanted.seen.workload.data_version_refusal
    if after.unrecorded_revision and is_recording:
        return false(Reason.UPGRADING, f"{progress}; the workload does not record it yet")
    text = progress + _delivery_text(wanted, plan) + _gap_text(wanted, after)
    if missed := missed_injection.pods_missing_injection(wanted):
        text += f"; only a new pod gets all of the spec: {summarize_pods(len(missed), *missed[0])}"
        text += _why_kept_text(wanted)
    if not plan.rollout_states:
        return true(Reason.SCALED_TO_ZERO, text)
    return true(Reason.UPGRADED, "; ".join([text, *evidence.lines(wanted.spec, after)]))


def _rolling_out(wanted: Wanted, plan: Plan) -> ConditionContent:
    """Describes the workload's own rollout. A failed pull does not stall it: the node tries again,
    as it does without hotupgrade."""
    image = wanted.app.image
    failing = (pod for pod in wanted.active_pods if pod.lacks_image and pod.origin == image)
    if pod := next(failing, None):
        text = f"the node of {pod.name} cannot pull {image}: check its name, tag and pull secret"
        text += f"; `kubectl describe pod {pod.name}` says why"
        return false(Reason.IMAGE_UNAVAILABLE, text)
    if completion.awaits_controller(wanted):
        ends_hold = failure.ready_reason(wanted.seen.status) == Reason.UPGRADING
        reason = Reason.UPGRADING if ends_hold else Reason.WORKLOAD_ROLLING
        return false(reason, "the workload's controller has not seen its last change yet")
    text = "the workload is rolling out its image: its controller replaces the pods"
    why = _delivery_text(wanted, plan) if wanted.image.refused else ""
    return false(Reason.WORKLOAD_ROLLING, with_edit(wanted, text + why) + _ungated_text(wanted))


def _ungated_text(wanted: Wanted) -> str:
    return "; no step or analysis stops this rolling update" if is_gated(wanted.spec) else ""


def _creation_failed(wanted: Wanted, progress: str) -> ConditionContent | None:
    why = wanted.seen.workload.creation_failure
    text = f"{progress}; the workload cannot create pods: {why}"
    return false(Reason.POD_CREATION_FAILED, text) if why else None


def _not_stored(wanted: Wanted, plan: Plan, progress: str) -> ConditionContent | None:
    why, kind = wanted.seen.workload.data_version_refusal, wanted.spec.workload_ref.kind
    if not (why and any(each.guards_data for each in plan.stages.store)):
        return None
    text = f"no pod stops until the operator may annotate the {kind} with {data_version.ANNOTATION}"
    return false(Reason.DATA_VERSION_REFUSED, f"{progress}; {text}: {why}")


def _rolled_back_text(outcome: Outcome, rejected: HistoryEntry, after: HotUpgradeStatus) -> str:
    wanted, plan, is_halted = outcome.wanted, outcome.plan, outcome.plan.goal is Goal.HALT
    # The log that the status has at the moment of a rejection is that of an earlier failure.
    cause = rejected.message if plan.rejection else failure.cause(rejected, after)
    text = f"{failure.outcome(rejected, after, is_halted)}: {cause}"
    # If all pods were created with the failed image, the stable revision has that image's name.
    text += f"; {progress_text(wanted, after, plan)}" if after.updated_pods or not is_halted else ""
    is_hot = not (is_halted or plan.fallback or wanted.follows_workload)
    if is_hot and after.updated_pods < after.pods == after.ready_pods:
        text += "; the others are rolling back"  # a pipeline prints this count, and none after it
    if after.lacks_failed_pod:
        retry = failure.command("retry", wanted.seen.key)
        text += f"; no pod that started it is left: deploy a fix, or run `{retry}`"
    elif is_halted:
        undo = failure.command("undo", wanted.seen.key)
        text += (
            "; it may have migrated the data, so the pods that started it keep it: "
            f"{failure.despite_errors(wanted.seen.key, after)}fix the pod "
            "template, or deploy another version; if the previous one can read that data, "
            f"`{undo}` goes back"
        )
        if blocking := pods_that_block_edit(wanted):
            text += f"; {blocking[0]} has an earlier pod template: delete it to apply the edit"
    elif restart_of(rejected.revision):
        text += _configuration_stays(wanted, after)
    elif wanted.release.holds_rollout:
        text += "; the workload's rollout is held: undo it, set another image, or ask to `retry`"
        text += ", which applies the template's edit" if wanted.seen.workload.hold.is_edited else ""
    elif wanted.follows_workload and wanted.is_accepted:
        text += "; its hold was ended, so new pods run it: set another image, or ask to `retry`"
    if rejected.reason in failure.NOT_STARTED and wanted.delivery.may_overlap:
        text += _after_failed_process(wanted, rejected, after)
    if not isinstance(wanted.resolution, Resolved):
        now = "waits" if wanted.is_pulling else "is refused"
        text += f"; the current spec {now}: {wanted.resolution.message}"
    if plan.overdue and plan.fallback is not None:
        # A StatefulSet replaces no pod while one before it is not ready.
        text += f"; {plan.fallback.message}: if this pod blocks the rolling update, delete it"
    return text


def _after_failed_process(wanted: Wanted, rejected: HistoryEntry, after: HotUpgradeStatus) -> str:
    """Says where the cause is. A process that has had traffic was able to run beside the old
    one."""
    name, namespace, text = wanted.seen.name, wanted.seen.namespace, ""
    pod = next((each for each in wanted.pods if each.name == rejected.pod), None)
    if pod is None or (last := pod.upgrade_to(rejected.revision)) is None:
        return ""
    if after.upgrades and not after.failure_log.lines:
        where = "--all-containers" if pod.twin else f"--container {pod.record.container}"
        since = f"--since-time {after.upgrades[-1].started_at}"
        text += f"; its output: kubectl logs {pod.name} --namespace {namespace} {where} {since}"
    if not (last.weighted_at or last.flipped_at):
        patch = """--type merge --patch '{"spec":{"handoff":{"overlap":"Never"}}}\'"""
        command = f"kubectl patch hotupgrade {name} --namespace {namespace} {patch}"
        text += f"; only if it cannot run beside the old process, stop that one first: {command}"
    return text


def _configuration_stays(wanted: Wanted, after: HotUpgradeStatus) -> str:
    """Says what a restart that was rolled back leaves behind."""
    text = f"; the restart was for {after.restart.cause}" if after.restart.cause else ""
    if wanted.release.holds_rollout:
        text += "; the workload's rollout is held, and new pods get the template from before it"
    if wanted.seen.workload.objects.get(wanted.app.name):
        text += (
            "; the old processes serve on, but their mounted files are the new ones, and a new pod "
            "or a restarted container starts with the new ConfigMaps and Secrets: correct or "
            "revert them"
        )
    return text


def _delivery_text(wanted: Wanted, plan: Plan) -> str:
    """Says how the followed image was delivered to the pods."""
    image = wanted.image
    if wanted.follows_workload and image.refused:
        return f"; {image.ref} could not come hot: {image.refused}"
    if edit := recorded_edit(wanted):
        return f"; {wanted.app.image} could not come hot: {edit}"
    if not plan.target.image or plan.target.image != image.ref:
        return ""
    hot = any(pod.committed_revision == plan.target.revision for pod in wanted.pods)
    return f"; a hot upgrade brought {image.path or 'the whole image'}" if hot else ""


def _why_kept_text(wanted: Wanted) -> str:
    return f"; it is not replaced: {why}" if (why := missed_injection.why_kept(wanted)) else ""


def _gap_text(wanted: Wanted, after: HotUpgradeStatus) -> str:
    gap = after.gap
    seconds = f"{gap.longest_milliseconds / 1000:.1f} s"
    if gap.longest_milliseconds > (limit := wanted.spec.handoff.max_wait_seconds) * 1000:
        return f"; {gap.pod} did not serve for {seconds}, and refused clients after {limit} s"
    return f"; {gap.waited_clients} clients waited, for at most {seconds}" if gap.pod else ""


def _in_progress(outcome: Outcome, after: HotUpgradeStatus, progress: str) -> ConditionContent:
    """Says what a hot upgrade waits for, if it can still complete."""
    wanted, plan = outcome.wanted, outcome.plan
    if plan.waits_for_rollout:
        what = "another image" if wanted.rolls_out_image else "its pod template"
        text = f"the workload is rolling out {what}; the upgrade begins after that"
        return false(Reason.WORKLOAD_ROLLING, text)
    waiting = plan.rollout_states.at(RolloutState.WAITING)
    is_due = (
        waiting and plan.goal is Goal.UPGRADE and not plan.rollout_states.has(RolloutState.RUNNING)
    )
    if is_due and all(lacks_memory(pod, wanted.spec) for pod in waiting):
        findings = [e for e in after.preflight if e.check == PreflightCheck.MEMORY_HEADROOM]
        return false(Reason.PREFLIGHT, f"{progress}; {summary(findings)}")
    if plan.overdue:
        deadline = wanted.spec.progress_deadline_seconds
        text = with_cause(wanted, f"no progress for {deadline} s; {progress}")
        return false(Reason.PROGRESS_DEADLINE_EXCEEDED, text)
    if plan.goal is Goal.WAIT or wanted.awaits_promotion:
        return false(Reason.PAUSED, progress)
    if plan.network is not None and plan.network.blocking:
        return false(plan.network.reason, f"{progress}; {plan.network.message}")
    if not plan.rollout_states:
        return _no_pods(wanted)
    # The last pod of a rolling update may wait for its agent. That is not a hot upgrade.
    if after.awaits_last_pod and not wanted.release.holds_rollout:
        return false(Reason.WORKLOAD_ROLLING, f"{progress}; {ROLLOUT_CONTINUES}")
    return false(Reason.UPGRADING, with_cause(wanted, progress))


def _no_pods(wanted: Wanted) -> ConditionContent:
    if completion.is_scaled_to_zero(wanted):
        text = "the workload has no replicas; the upgrade begins with its next pods"
        return false(Reason.SCALED_TO_ZERO, text)
    ref, label = wanted.spec.workload_ref, f"{LABEL_NAME}: {wanted.seen.name}"
    text = f"no pod of {ref.kind} {ref.name} has the label {label}: add it to the pod template"
    if wanted.seen.is_labelled:
        text = f"{ref.kind} {ref.name} has not created a pod yet; if that lasts, see its Events"
    return false(Reason.NO_PODS, text)


def _step_text(wanted: Wanted, after: HotUpgradeStatus) -> str:
    steps, index = wanted.spec.strategy.steps, after.current_step_index
    if after.going_back:
        return "; it was stable before, so all pods get it at once"
    if not steps:
        return "; rollback window" if after.window_started_at else ""
    if index >= len(steps):
        return "; all steps are done" + (", rollback window" if after.window_started_at else "")
    text = msgspec.json.encode(steps[index]).decode()
    return f"; step {index + 1} of {len(steps)}: {text}"
