"""Says why an upgrade cannot complete without help, so that no pipeline waits forever."""

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_operator.release.delivery.checks.table import pod_obstacles
from hotupgrade_operator.release.delivery.replace import wrong_image
from hotupgrade_operator.release.delivery.replace.missed_injection import why_wrong_image_stays
from hotupgrade_operator.release.delivery.replace.next_replacement import UNAVAILABLE
from hotupgrade_operator.release.delivery.replace.rolling import STUCK
from hotupgrade_operator.release.model.condition import (
    ConditionContent,
    ConditionType,
    Reason,
    false,
)
from hotupgrade_operator.release.model.delivery import Cause
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.standing import FINISHED, Standing
from hotupgrade_operator.release.rollout.outcome.completion import (
    lacks_label,
    left_behind,
    replaces_pods,
)
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.status import source_conditions
from hotupgrade_operator.release.status.pod_problems import first_of, other_image, problem_of


def stall(wanted: Wanted, plan: Plan) -> ConditionContent | None:
    """Returns why the upgrade cannot complete unless somebody changes the spec or the pods: no
    rolling update replaces the pods that are left. None if it can. A lack of memory does not count,
    because it may end at any time."""
    if lacks_label(wanted):
        return false(Reason.NO_PODS)  # `ready_condition` lists all that is missing
    return _stall_in_pods(wanted, plan)


def _stall_in_pods(wanted: Wanted, plan: Plan) -> ConditionContent | None:
    if wanted.is_pulling:  # the plan is still that of the version before
        return None
    if count := left_behind(wanted):
        why = wanted.seen.workload.unrollable
        text = f"{count} pods have an earlier pod template, and the workload keeps them: {why}"
        return false(Reason.PODS_NOT_REPLACED, text)
    if _all_have_another_image(plan):
        text = "to run the artifact with this image, change the spec (artifact.version is enough)"
        return false(Reason.SUPERSEDED, f"{other_image(plan)}; {text}")
    is_stuck = plan.replacement in STUCK
    if is_stuck and plan.fallback and plan.fallback.reason == Reason.ROLLOUT_UNDONE:
        return false(Reason.ROLLOUT_UNDONE, plan.fallback.why_stuck)
    hot_only = not wanted.spec.strategy.may_roll
    stable = plan.target.revision == plan.memory.stable_revision
    if not (hot_only or stable or is_stuck):
        return None
    if _may_still_arrive(wanted, plan):
        return None
    if any(pod.keeps_crashing for pod, _ in wrong_image.pods(wanted)):
        return with_wrong_image(wanted)  # it is not the template's version that crashes
    left = plan.standings.without(*FINISHED)
    obstacles = pod_obstacles(wanted, left)
    if not left or any(
        pod.name not in obstacles or obstacles[pod.name].cause is Cause.MEMORY_HEADROOM
        for pod, _ in left
    ):
        return None
    pod, where = left[0]
    if where in (Standing.NOT_INJECTED, Standing.NOT_CAPABLE):
        return false(where.value, f"{pod.name}: {problem_of(pod, where)}")
    if pod.crash_looping and pod.committed_revision == plan.target.revision:
        text = f"{pod.name} has the version, and its app crashes at each start: see `kubectl logs`"
        why = f"; {pod.start_problem}" if pod.start_problem else ""
        return false(FailureReason.PROCESS_EXITED.value, text + why)
    if pod.boot_failure and (
        unusable := source_conditions.of_revision(wanted, pod.awaited_revision)
    ):
        return unusable  # its successor would wait, too
    obstacle = obstacles[pod.name]
    # Here a deleted pod would boot the stable version, which may be what crashes.
    if hot_only and not stable:
        advice = "set spec.strategy.type to HotIfPossible to allow a rolling update"
        return false(obstacle.cause.value, f"{obstacle.message}; {advice}")
    text = f"{pod.name} does not run the version: {obstacle.message}; delete the pod to replace it"
    return false(obstacle.cause.value, text)


def with_wrong_image(wanted: Wanted) -> ConditionContent | None:
    """Names the pods that differ from the template, and says who has to replace them."""
    if not (wrong := wrong_image.pods(wanted)):
        return None
    why = why_wrong_image_stays(wanted)
    kept = f"{why}, so it stays: delete it"
    if not wrong_image.have_template_image(wanted):
        kept += ", or set its image in the template"
    advice = kept if why else "it is to be replaced"
    return false(Reason.PODS_NOT_REPLACED, f"{first_of(len(wrong), *wrong[0])}; {advice}")


def pods_of_new_stall(wanted: Wanted, plan: Plan) -> frozenset[str]:
    """Returns the UIDs of the pods that a stall rests on, if the status lacks it so far. Finished
    pods count too: one with a wrong image delays the replacement of the others."""
    found = stall(wanted, plan)
    if found is None or found.reason == last_ready_reason(wanted):
        return frozenset()
    return frozenset(pod.uid for pod in wanted.pods if not pod.terminating)


def _may_still_arrive(wanted: Wanted, plan: Plan) -> bool:
    """Returns whether pods are being replaced or are about to be, or the agent of a new one has not
    answered yet."""
    if replaces_pods(wanted) or (plan.fallback and plan.replacement not in STUCK):
        return True
    if wrong_image.pods(wanted) and _wrong_image_is_replaced(wanted):
        return True
    unreachable = (pod for pod, where in plan.standings if where is Standing.UNREACHABLE)
    return any(not pod.needs_replacement for pod in unreachable)


def _wrong_image_is_replaced(wanted: Wanted) -> bool:
    """A pod that starts delays the replacement only until it is ready."""
    why = why_wrong_image_stays(wanted)
    starts = any(pod.is_live and pod.may_become_ready for pod in wanted.pods)
    return not why or (why == UNAVAILABLE and starts)


def _all_have_another_image(plan: Plan) -> bool:
    """Returns whether the image of every pod was replaced before the target was stable."""
    replaced = 0 < plan.count(Standing.SUPERSEDED) == plan.present
    return replaced and plan.target.revision != plan.memory.stable_revision


def last_ready_reason(wanted: Wanted) -> str:
    conditions = wanted.seen.status.conditions
    return next((each.reason for each in conditions if each.type == ConditionType.READY), "")
