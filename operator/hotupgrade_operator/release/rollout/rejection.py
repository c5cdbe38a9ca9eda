"""Decides whether a revision has failed, so that every pod rolls back or the release halts.

One failed pod is enough to keep a bad version from the others. But a failure that a new pod would
not have must not reject a good version.
"""

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.analysis_status import MetricPhase
from hotupgrade_api.pod_layout import NOT_STARTED, OTHER_FILES
from hotupgrade_operator.objects.kube.timestamps import format_unix_time, seconds_since
from hotupgrade_operator.release.delivery.data import failed_start
from hotupgrade_operator.release.delivery.hot import image_copy, whole_image
from hotupgrade_operator.release.delivery.replace.rolling import token_of
from hotupgrade_operator.release.delivery.replace.second_try import failed_under_traffic
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.metric_results import result_of_upgrade
from hotupgrade_operator.release.model.revisions import Rejection, Target
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import (
    RolloutState,
    RolloutStates,
    failed_hand_over,
    fetch_failed,
    found_other_libraries,
)
from hotupgrade_operator.release.pods.stability import find_newly_unready_pod, none_is_ready
from hotupgrade_operator.release.rollout.pace import steps
from hotupgrade_operator.release.rollout.pace.step_share import count_switched

TURNED_UNREADY = "the pod turned unready after the new process got traffic"


def find_rejection(wanted: Wanted, rollout_states: RolloutStates) -> Rejection | None:
    """Looks for a failed pod first, then at the analysis, and then at the deadline."""
    revision = wanted.target.revision
    judged = rollout_states.where(lambda pod: not _may_lack_edit(wanted, pod))
    for pod, rollout_state in judged:
        if failure := _failure_in_pod(wanted, pod, rollout_state):
            return Rejection(revision, pod.name, *failure)
    if unready := find_newly_unready_pod(judged, revision):
        # If no pod would be rolled back, the rejection can wait. One restart of the container after
        # the commit proves nothing either, because the node or a person may have caused it.
        is_first_restart = unready.restarts <= 1 and unready.has_restarted_since_upgrade
        is_recent = seconds_since(unready.unready_since, wanted.now) < failed_start.GRACE_SECONDS
        if not (is_recent and (wanted.delivery.keeps_data or is_first_restart)):
            reason = FailureReason.PROBE_FAILED.value
            return Rejection(revision, unready.name, reason, TURNED_UNREADY)
    analysis = result_of_upgrade(wanted)
    if analysis.phase is MetricPhase.FAILED:
        reason = wanted.memory.errors.reason or Reason.ANALYSIS_FAILED
        return Rejection(revision, "", reason, analysis.message)
    stuck = _aborted_at_deadline(wanted, rollout_states)
    if stuck and is_overdue(wanted, rollout_states):
        message = f"the {stuck} made no progress for {wanted.spec.progress_deadline_seconds} s"
        message += crash_suffix(wanted, wanted.target)
        return Rejection(revision, "", Reason.PROGRESS_DEADLINE_EXCEEDED, message)
    return None


def _may_lack_edit(wanted: Wanted, pod: AssessedPod) -> bool:
    """A version may fail in a pod of the earlier template only because it needs the new template.
    Such a pod is still seen for a while after the workload has reported the end of its rolling
    update."""
    memory, workload = wanted.memory, wanted.seen.workload
    has_rolled = memory.rolled_token == workload.token != "" and not workload.rolling
    is_old = memory.fallback_revision == wanted.target.revision != pod.boot_revision
    return pod.is_outgoing or (has_rolled and is_old)


def _failure_in_pod(
    wanted: Wanted, pod: AssessedPod, rollout_state: RolloutState
) -> tuple[str, str] | None:
    """Returns a reason and a message if the version is to blame, and not the pod."""
    for beginning in (OTHER_FILES, NOT_STARTED):  # no restart of its container can help
        if pod.boot_revision == wanted.target.revision and beginning in pod.start_problem:
            refusal = pod.start_problem[pod.start_problem.index(beginning) :]
            return FailureReason.START_FAILED.value, refusal
    if rollout_state is RolloutState.BOOTED and (why := _stays_unused(wanted, pod)):
        return FailureReason.START_FAILED.value, why
    if wanted.memory.touched.revision and (
        why := failed_start.persistent_start_problem(wanted, pod)
    ):
        return FailureReason.PROCESS_EXITED.value, why
    if rollout_state is RolloutState.RUNNING:
        if why := image_copy.copy_problem(wanted, pod):
            return FailureReason.FETCH_FAILED.value, why
        why = whole_image.start_problem(wanted, pod)
        return (FailureReason.START_FAILED.value, why) if why else None
    last = pod.progress
    if rollout_state is not RolloutState.FAILED or last is None:
        return None
    if failure := failed_under_traffic(pod):
        return failure
    # A new pod has no old process. It gets the version's libraries too only if the image is
    # followed.
    if wanted.followed_image:
        new_pod_helps = any((failed_hand_over(pod), found_other_libraries(pod), fetch_failed(pod)))
    else:
        new_pod_helps = failed_hand_over(pod) is not None and not found_other_libraries(pod)
    if (new_pod_helps and wanted.spec.strategy.may_roll) or failed_start.is_undecided(wanted, pod):
        return None
    message, since = last.message, last.weighted_at or last.flipped_at
    if last.reason is FailureReason.PROCESS_EXITED and 0 < since <= last.finished_at:
        message += f", after it had served for {last.finished_at - since:.0f} s"
    return last.reason.value if last.reason else Reason.FAILED, message


def _stays_unused(wanted: Wanted, pod: AssessedPod) -> str:
    """A script or a supervisor may start the version after the pod has turned ready. If it does
    not, the image's older program serves."""
    if not (pod.ready and pod.launcher and pod.launcher.version_unused):
        return ""
    upgraded = format_unix_time(pod.progress.finished_at) if pod.progress else ""
    limit = wanted.spec.handoff.ready_timeout_seconds
    if seconds_since(max(pod.ready_since, upgraded), wanted.now) <= limit:
        return ""
    return (
        f"the pod has been ready for {limit} s, and no process runs the version; set "
        "spec.artifact.replaces to the path of the program that serves, or raise "
        "spec.handoff.readyTimeoutSeconds if that starts later"
    )


def crash_suffix(wanted: Wanted, target: Target, *, names_log: bool = False) -> str:
    """Returns the end of a message: how a pod that was created with the target crashes, or "". With
    `names_log`, the text also says how to read the pod's log. That helps only if the pod stays,
    because its log is deleted with it."""
    for pod in wanted.pods:
        has_it = pod.boot_revision == target.revision or pod.origin == target.image != ""
        problem = pod.start_problem if pod.keeps_crashing or pod.restarts else ""
        if has_it and problem and not pod.terminating:
            logs = f"; its output: kubectl logs {pod.name} --namespace {wanted.seen.namespace}"
            return f"; {pod.name}: {problem}" + (logs if names_log else "")
    return ""


def is_overdue(wanted: Wanted, rollout_states: RolloutStates, *, rollback: bool = False) -> bool:
    """Returns whether progressDeadlineSeconds have passed without progress. A pause, an analysis,
    the window and a probation do not count, except in a rollback."""
    memory, spec = wanted.memory, wanted.spec
    # Pods may have made progress while no operator ran, and an edit of the spec may be the
    # solution.
    if (
        count_switched(rollout_states) != memory.updated_pods
        or wanted.generation != memory.accepted_generation
    ):
        return False
    waits = steps.step_waits(wanted) or steps.first_wave_left(wanted) > 0
    in_probation = any(pod.in_probation for pod in wanted.pods)
    is_down = not (wanted.delivery.may_overlap or all(pod.ready for pod in wanted.pods))
    in_window = memory.window_started_at and not (is_down or none_is_ready(rollout_states))
    if not memory.progressed_at or (not rollback and (waits or in_probation or in_window)):
        return False
    # An upgrade with a twin waits for two drains: of the twin's last process, and of the old one.
    moving = (pod for pod in rollout_states.at(RolloutState.RUNNING) if pod.twin)
    drains = 2 * max((pod.termination.added_seconds(spec.handoff) for pod in moving), default=0)
    deadline = spec.progress_deadline_seconds + wanted.seen.workload.min_ready_seconds + drains
    return seconds_since(memory.progressed_at, wanted.now) > deadline


def _aborted_at_deadline(wanted: Wanted, rollout_states: RolloutStates) -> str:
    """Names what is rolled back at the deadline, unless that is only reported. Pods that started
    with the revision and are not ready do not serve, unlike those of a stuck hot upgrade."""
    memory, target, token = wanted.memory, wanted.target, wanted.seen.workload.token
    # The deadline of a rolling update starts when the operator has seen it begin.
    rolled = token == memory.rolled_token == token_of(wanted.seen.uid, memory, target)
    # The launcher of a pod that crashes does not respond.
    unresponsive = {pod.committed_revision for pod in rollout_states.at(RolloutState.UNREACHABLE)}
    if rolled or rollout_states.has(RolloutState.BOOTED) or target.revision in unresponsive:
        return "rolling update"
    aborts = wanted.spec.progress_deadline_abort and not (wanted.spec.paused or memory.paused)
    is_down = any(pod.is_down for pod in wanted.pods)  # no other limit ends a slow start
    # Before the upgrade begins, the status has the progress of the previous upgrade.
    return "upgrade" if memory.update_revision == target.revision and (aborts or is_down) else ""
