"""Says why an upgrade cannot complete without help, so that no pipeline waits forever."""

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_operator.release.delivery.checks.table import pod_obstacles
from hotupgrade_operator.release.delivery.replace import wrong_image
from hotupgrade_operator.release.delivery.replace.missed_injection import (
    UNAVAILABLE,
    why_wrong_image_stays,
)
from hotupgrade_operator.release.delivery.replace.rolling import STUCK
from hotupgrade_operator.release.model.condition import ConditionContent, Reason, false
from hotupgrade_operator.release.model.delivery import FallbackReason
from hotupgrade_operator.release.model.revisions import version_name
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.rollout_state import FINISHED, RolloutState
from hotupgrade_operator.release.rollout.outcome import completion
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.status import pod_reports
from hotupgrade_operator.release.status.failure import command, ready_reason


def stall(wanted: Wanted, plan: Plan) -> ConditionContent | None:
    """Returns why the upgrade cannot complete unless somebody changes the spec or the pods: no
    rolling update replaces the pods that are left. Returns None if the upgrade can complete. A lack
    of memory does not count, because it may end at any time."""
    if completion.lacks_label(wanted):
        return false(Reason.NO_PODS)  # `ready_condition` lists all that is missing
    if wanted.is_pulling:  # the plan is still for the previous version
        return None
    if count := completion.count_left_behind(wanted):
        why = wanted.seen.workload.unrollable
        text = f"{count} pods have an earlier pod template, and the workload keeps them: {why}"
        return false(Reason.PODS_NOT_REPLACED, text)
    is_stable = plan.target.revision == plan.memory.stable_revision
    if ignored := with_ignored_image(wanted):
        return ignored
    is_stuck = plan.replacement in STUCK
    if is_stuck and plan.fallback and plan.fallback.reason == Reason.ROLLOUT_UNDONE:
        return false(Reason.ROLLOUT_UNDONE, plan.fallback.why_stuck)
    may_roll = wanted.spec.strategy.may_roll and not (is_stable or is_stuck)
    if may_roll or _may_still_complete(wanted, plan):
        return None
    if any(pod.keeps_crashing for pod, _ in wrong_image.pods(wanted)):
        return with_wrong_image(wanted)  # it is not the template's version that crashes
    return _stall_of_remaining_pods(wanted, plan, is_stable=is_stable)


def _stall_of_remaining_pods(
    wanted: Wanted, plan: Plan, *, is_stable: bool
) -> ConditionContent | None:
    """Names the first pod that lacks the version, if none of them can get it hot."""
    left = plan.rollout_states.without(*FINISHED)
    obstacles = pod_obstacles(wanted, left)
    lasting = [
        each for each in obstacles.values() if each.reason is not FallbackReason.MEMORY_HEADROOM
    ]
    if not left or len(lasting) < len(left):
        return None
    pod, where = left[0]
    if where in (RolloutState.NOT_INJECTED, RolloutState.NOT_CAPABLE):
        return false(where.value, f"{pod.name}: {pod_reports.problem_of(pod, where)}")
    if pod.crash_looping and pod.committed_revision == plan.target.revision:
        text = f"{pod.name} has the version, and its app crashes at each start: see `kubectl logs`"
        why = f"; {pod.start_problem}" if pod.start_problem else ""
        return false(FailureReason.PROCESS_EXITED.value, text + why)
    for source in pod_reports.failed_sources(wanted):
        if pod.boot_failure and source.revision == pod.awaited_revision:
            return false(Reason.SOURCE_UNAVAILABLE, source.message)  # its successor would wait, too
    obstacle = obstacles[pod.name]
    # Here a deleted pod would boot the stable version, which may be what crashes.
    if not (wanted.spec.strategy.may_roll or is_stable):
        advice = "set spec.strategy.type to HotIfPossible to allow a rolling update"
        return false(obstacle.reason.value, f"{obstacle.message}; {advice}")
    text = f"{pod.name} does not run the version: {obstacle.message}; delete the pod to replace it"
    return false(obstacle.reason.value, text)


def with_ignored_image(wanted: Wanted) -> ConditionContent | None:
    """Says that a new image has a program which does not run. A release under way comes first."""
    image, target = wanted.memory.programs.ignored, wanted.target
    if not (image and wanted.is_accepted) or target.revision != wanted.memory.stable_revision:
        return None
    name = version_name(target.revision, target.version, wanted.memory)
    text = (
        f"the image {image} has a new program, and the pods run version {name} in its place: "
        "to run the image's program, remove spec.artifact; "
        f"to keep version {name}, run `{command('retry', wanted.seen.key)}`"
    )
    return false(Reason.IMAGE_IGNORED, text)


def with_wrong_image(wanted: Wanted) -> ConditionContent | None:
    """Names the pods that differ from the template, and says who has to replace them."""
    if not (wrong := wrong_image.pods(wanted)):
        return None
    why = why_wrong_image_stays(wanted)
    kept = f"{why}, so it stays: delete it"
    if not wrong_image.have_template_image(wanted):
        kept += ", or set its image in the template"
    first = pod_reports.summarize_pods(len(wrong), *wrong[0])
    return false(Reason.PODS_NOT_REPLACED, f"{first}; {kept if why else 'it is to be replaced'}")


def pods_of_new_stall(wanted: Wanted, plan: Plan) -> frozenset[str]:
    """Returns the UIDs of the pods that a stall rests on, if the status lacks it so far. Finished
    pods count too: one with a wrong image delays the replacement of the others."""
    found = stall(wanted, plan)
    if found is None or found.reason == ready_reason(wanted.seen.status):
        return frozenset()
    return frozenset(pod.uid for pod in wanted.pods if not pod.terminating)


def _may_still_complete(wanted: Wanted, plan: Plan) -> bool:
    """Returns whether pods are being replaced or are about to be, or the agent of a new one has not
    answered yet."""
    if completion.replaces_pods(wanted) or (plan.fallback and plan.replacement not in STUCK):
        return True
    if wrong_image.pods(wanted):
        why = why_wrong_image_stays(wanted)
        # A pod that starts delays the replacement only until it is ready.
        starts = any(pod.may_become_ready for pod in wanted.live_pods)
        if not why or (why == UNAVAILABLE and starts):
            return True
    return any(
        not pod.needs_replacement for pod in plan.rollout_states.at(RolloutState.UNREACHABLE)
    )
