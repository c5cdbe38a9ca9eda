"""Builds all conditions of a HotUpgrade, its phase and status.delivery."""

from datetime import datetime

from msgspec.structs import replace

from hotupgrade_api.analysis_status import MetricPhase
from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_api.resource_status import (
    Condition,
    DeliveryStatus,
    DeliveryWay,
    HistoryEntry,
    HotUpgradeStatus,
    Phase,
    PreflightLevel,
)
from hotupgrade_api.upgrade_record import Method
from hotupgrade_operator.objects.kube.timestamps import format_time, seconds_since
from hotupgrade_operator.release.delivery.checks.pod_checks import no_room_beside_sidecars
from hotupgrade_operator.release.delivery.replace.rolling import STUCK
from hotupgrade_operator.release.model import metric_results
from hotupgrade_operator.release.model.causes import CauseId
from hotupgrade_operator.release.model.condition import (
    CHECKS_THAT_WAIT,
    MISSING_OBJECT_REASONS,
    ConditionContent,
    ConditionType,
    PreflightCheck,
    Reason,
    false,
    true,
    unknown,
)
from hotupgrade_operator.release.model.delivery import Finding
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.resolution import BadSource, CheckingSource
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import (
    UNFETCHED,
    RolloutState,
    failed_hand_over,
    must_stop_first,
)
from hotupgrade_operator.release.pods.sources import UNVERIFIED
from hotupgrade_operator.release.rollout.decision import AFTER_REJECTION, MOVES_PODS, Goal
from hotupgrade_operator.release.rollout.outcome import completion
from hotupgrade_operator.release.rollout.outcome.settle import Outcome
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.status import forecast, pod_reports
from hotupgrade_operator.release.status.failure import outage
from hotupgrade_operator.release.status.preflight import summary
from hotupgrade_operator.release.status.ready import progress_text, ready_condition, rejected_entry
from hotupgrade_operator.release.status.stall import stall
from hotupgrade_operator.release.status.upgrade_records import open_record

STALL_GRACE_SECONDS = 2  # less than an idle HotUpgrade waits for its second reconcile
BLOCKING_CHECKS: dict[str, CauseId] = {  # of running pods; table.py has the others
    PreflightCheck.TWIN: CauseId.NO_IMAGE_CHANGE,
    PreflightCheck.MEMORY_HEADROOM: CauseId.MEMORY_LIMIT,
    PreflightCheck.CPU_HEADROOM: CauseId.CPU_LIMIT,
    PreflightCheck.OWN_SERVERS: CauseId.OWN_SERVERS,
    PreflightCheck.NETWORK_POLICIES: CauseId.NETWORK_POLICY,
}


def with_conditions(outcome: Outcome, after: HotUpgradeStatus) -> HotUpgradeStatus:
    """The phase and status.delivery sum the conditions up."""
    wanted = outcome.wanted
    after = replace(
        after, conditions=to_conditions(wanted.seen, _contents(outcome, after), wanted.now)
    )
    delivery = _delivery(wanted, after, outcome.plan)
    return replace(after, phase=_phase(outcome, after).value, delivery=delivery)


def to_conditions(
    seen: Observation, contents: dict[ConditionType, ConditionContent], now: datetime
) -> list[Condition]:
    """Keeps each transition time while the status stays."""
    since = {(each.type, each.status): each.last_transition_time for each in seen.status.conditions}
    return [
        Condition(
            type=kind,
            status=content.status,
            reason=content.reason,
            message=content.message,
            observed_generation=seen.generation,
            last_transition_time=since.get((kind, content.status)) or format_time(now),
        )
        for kind, content in contents.items()
    ]


def _contents(outcome: Outcome, after: HotUpgradeStatus) -> dict[ConditionType, ConditionContent]:
    """Tools that wait by kstatus (helm, Flux, Argo CD) read Reconciling before Stalled. During a
    rollback both are True, so these tools wait for its end. Then they report a failure with the
    message of Stalled."""
    wanted, plan, complete = outcome.wanted, outcome.plan, outcome.is_complete
    rejected, ready = rejected_entry(wanted, after), ready_condition(outcome, after)
    stuck = stall(wanted, plan) is not None or (plan.overdue and not complete)
    refused = not (wanted.is_accepted or wanted.is_pulling)
    stalled, is_halted = refused or rejected is not None or stuck, plan.goal is Goal.HALT
    available, reason, message = _available(wanted, after), ready.reason, ready.message
    if stalled and available.reason != Reason.OTHER_PODS_READY:
        message = outage(wanted.seen.name, after, is_halted) + message
    has_ended = ready.status == "True" or (stalled and not _is_stall_too_new(wanted, plan, reason))
    changes_pods = plan.goal in MOVES_PODS and not (complete or stuck)
    gets_no_pod = completion.is_scaled_to_zero(wanted) or completion.lacks_label(wanted)
    moving = (wanted.is_pulling or changes_pods) and not gets_no_pod
    ends_rollout = complete and (after.awaits_last_pod or reason == Reason.UPGRADING)
    moving = moving or ((after.inspecting or ends_rollout) and not stalled)
    progress = progress_text(wanted, after, plan)
    reconciling = true(reason, progress) if moving else false(Reason.SETTLED, progress)
    is_superseded = reason == Reason.SUPERSEDED
    superseded = true(Reason.OTHER_IMAGE, message) if is_superseded else false(Reason.BASE_MATCHES)
    return {
        ConditionType.READY: ConditionContent(ready.status, reason, message),
        ConditionType.RECONCILING: reconciling,
        ConditionType.STALLED: true(reason, message) if stalled else false(Reason.NOT_STALLED),
        ConditionType.HALTED: true(reason, message) if is_halted else false(Reason.NOT_HALTED),
        ConditionType.PROGRESSING: true(reason) if moving else false(reason),
        ConditionType.PAUSED: _paused(wanted, after, complete),
        ConditionType.AVAILABLE: available,
        ConditionType.VERIFIED: _verified(wanted, plan, rejected),
        ConditionType.HOT_CAPABLE: _hot_capable(plan),
        ConditionType.FALLBACK: _fallback(plan),
        ConditionType.SUPERSEDED: superseded,
        ConditionType.DEGRADED: _degraded(wanted, plan),
        ConditionType.NETWORK_READY: plan.network or unknown(Reason.NOT_LOOKED),
        ConditionType.PREFLIGHT: _preflight(plan, after),
        # `kubectl wait` waits for one condition, so this one has either outcome.
        ConditionType.FINISHED: true(reason) if has_ended else false(reason),
    }


def _is_stall_too_new(wanted: Wanted, plan: Plan, reason: str) -> bool:
    """Returns whether a stall is too new to be final. A missing object or label may come with the
    next file of the same `kubectl apply`. And a pipeline prints the message only once, so the
    message should have the cause from the log, which is read only after the status has the
    rejection."""
    log, last = wanted.seen.status.failure_log, wanted.seen.status.condition(ConditionType.STALLED)
    is_unread = plan.rejection is not None or bool(log.pod and not log.note)
    awaits_log = is_unread and wanted.spec.failure_log_lines > 0
    lasted = seconds_since(last.last_transition_time, wanted.now) if last.reason == reason else 0
    return (
        awaits_log or reason in (*MISSING_OBJECT_REASONS, Reason.NO_PODS)
    ) and lasted < STALL_GRACE_SECONDS


def _phase(outcome: Outcome, after: HotUpgradeStatus) -> Phase:
    wanted, plan, complete = outcome.wanted, outcome.plan, outcome.is_complete
    # While a fix or an undo is checked, the goal is still that of the failed release.
    is_back = plan.goal is Goal.ROLL_BACK and complete and wanted.is_pulling
    is_fix = (is_back or plan.goal is Goal.HALT) and not after.is_true(ConditionType.STALLED)
    if plan.goal is Goal.KEEP or is_fix:
        return Phase.PENDING if wanted.is_pulling else Phase.INVALID
    if plan.goal in AFTER_REJECTION:
        return Phase.ABORTED if complete or plan.goal is Goal.HALT else Phase.ROLLING_BACK
    if complete:
        return Phase.STABLE
    if after.is_true(ConditionType.PAUSED):
        return Phase.PAUSED
    return Phase.UPGRADING if plan.rollout_states else Phase.PENDING


def _delivery(wanted: Wanted, after: HotUpgradeStatus, plan: Plan) -> DeliveryStatus:
    fallback, expected, last = plan.fallback, wanted.forecast, open_record(after.upgrades)
    if fallback and fallback.state in STUCK:
        way, why, cause = DeliveryWay.BLOCKED, fallback.why_stuck, fallback.cause_id
    elif last and last.method == Method.ROLLED:
        way, why, cause = DeliveryWay.ROLLING, last.message, last.cause
    elif fallback:
        way, why, cause = DeliveryWay.ROLLING, fallback.message, fallback.cause_id
    elif completion.replaces_pods(wanted) and not completion.awaits_controller(wanted):
        way, why, cause = DeliveryWay.ROLLING, after.condition(ConditionType.READY).message, ""
    elif obstacle := _obstacle(wanted, after):
        return obstacle
    elif after.condition(ConditionType.HOT_CAPABLE).status == "Unknown":
        way, why, cause = DeliveryWay.UNKNOWN, "", ""
    elif expected.reasons:
        first = expected.reasons[0].finding
        way, why, cause = DeliveryWay.STOP_FIRST, first.fact, first.id
    else:
        way, why, cause = DeliveryWay.SIDE_BY_SIDE, "", ""
    return DeliveryStatus(way=way.value, message=why, cause=str(cause))


def _obstacle(wanted: Wanted, after: HotUpgradeStatus) -> DeliveryStatus | None:
    """Returns why a release would not go hot, while no rolling update is under way."""
    capable = after.condition(ConditionType.HOT_CAPABLE)
    checked, expected = after.condition(ConditionType.PREFLIGHT), wanted.forecast.obstacles
    way = DeliveryWay.ROLLING if wanted.spec.strategy.may_roll else DeliveryWay.BLOCKED
    has_rolled = after.image.refused and not wanted.is_under_way  # that obstacle is in the past
    found: Finding | None
    if expected and (expected[0].check or not has_rolled):
        found = expected[0].finding
    elif checked.status == "False":
        way = DeliveryWay.BLOCKED if checked.reason in CHECKS_THAT_WAIT else way
        found = Finding("", checked.message, id=_cause_of_blocking_check(wanted, after))
    elif capable.status == "False":  # a pod that is not capable at all blocks the preflight check
        found = Finding("", capable.message, id=CauseId.HAND_OVER_FAILED)
    else:
        found = forecast.obstacle(wanted) if forecast.is_between_releases(wanted) else None
    if found is None:
        return None
    remedy = forecast.remedy(wanted, found)
    return DeliveryStatus(way=way.value, message=found.text, cause=str(found.id), remedy=remedy)


def _cause_of_blocking_check(wanted: Wanted, after: HotUpgradeStatus) -> str:
    """Returns the ID that the next release would get from this preflight finding."""
    first = after.preflight[0]
    pod = next((each for each in wanted.pods if each.name == first.pod), None)
    is_memory = first.check == PreflightCheck.MEMORY_HEADROOM
    if is_memory and pod and no_room_beside_sidecars(wanted.spec, pod):
        return CauseId.POD_MEMORY_LIMIT
    if first.check != PreflightCheck.PODS_CAPABLE or pod is None:
        return BLOCKING_CHECKS.get(first.check, "")
    if not pod.injected:
        return CauseId.NO_LAUNCHER
    if pod.hot_capable:
        return CauseId.POD_PROBE_OR_HOOK
    return CauseId.OUTDATED_POD if pod.incapable_reason else CauseId.NOT_CAPABLE


def _paused(wanted: Wanted, after: HotUpgradeStatus, complete: bool) -> ConditionContent:
    if wanted.spec.paused:
        return true(Reason.PAUSED_BY_SPEC, "spec.paused is true")
    if after.paused:
        text = "somebody requested a pause; `resume` continues the upgrade"
        return true(Reason.PAUSED_BY_REQUEST, text)
    analysis = metric_results.result(after.analysis)
    if after.stable_revision != after.update_revision and analysis.phase in metric_results.PAUSING:
        failed = analysis.phase is MetricPhase.ERROR
        reason = Reason.ANALYSIS_ERROR if failed else Reason.ANALYSIS_INCONCLUSIVE
        text = "`resume` measures again, `promote` continues without the metric, `abort` rolls back"
        return true(reason, f"{analysis.message}; {text}")
    if not complete and wanted.awaits_promotion:
        return true(Reason.PAUSE_STEP, "the current step waits for `promote`")
    return false(Reason.NOT_PAUSED)


def _verified(wanted: Wanted, plan: Plan, rejected: HistoryEntry | None) -> ConditionContent:
    """Returns whether an agent found that the artifact has the digest in the spec."""
    found = wanted.resolution
    if isinstance(found, BadSource) and found.reason in UNVERIFIED:
        return false(found.reason, found.message)
    for source in pod_reports.failed_sources(wanted):
        if source.reason in UNVERIFIED:
            return false(source.reason, source.message)
    if isinstance(found, CheckingSource | BadSource):
        return unknown(Reason.NOT_FETCHED)
    if rejected is not None and rejected.reason in UNVERIFIED:
        return false(rejected.reason, rejected.message)
    if plan.target.artifact is None:
        return unknown(Reason.NO_ARTIFACT)
    begun = (
        pod.progress
        for pod in plan.rollout_states.at(RolloutState.RUNNING, RolloutState.AWAITING_PROMOTION)
    )
    is_fetched = any(each and not (each.state in UNFETCHED or each.reason) for each in begun)
    is_verified = is_fetched or plan.rollout_states.has(RolloutState.DONE)
    return true(Reason.DIGEST_MATCHES) if is_verified else unknown(Reason.NOT_FETCHED)


def _hot_capable(plan: Plan) -> ConditionContent:
    responding = [pod for pod in plan.rollout_states.pods if pod.responds]
    incapable = [(pod, why) for pod in responding if (why := _why_incapable(pod)) is not None]
    if not responding:
        return unknown(Reason.NO_AGENT_ANSWERED)
    if not incapable:
        return true(Reason.HOT_CAPABLE)
    return false(Reason.NOT_HOT_CAPABLE, pod_reports.summarize_pods(len(incapable), *incapable[0]))


def _why_incapable(pod: AssessedPod) -> str | None:
    """Returns why a pod that responds cannot be upgraded hot; None if it can, as far as known."""
    if not pod.hot_capable:
        return pod.reason
    failed = None if must_stop_first(pod) else failed_hand_over(pod)
    return failed.message if failed else None


def _fallback(plan: Plan) -> ConditionContent:
    fallback = plan.fallback
    if fallback is None:
        return false(Reason.NOT_NEEDED)
    if fallback.state in STUCK:
        return false(Reason.IMPOSSIBLE, fallback.why_stuck)
    return true(fallback.reason, fallback.text)


def _available(wanted: Wanted, after: HotUpgradeStatus) -> ConditionContent:
    """The operator sees only pods with the label. While a rollout adds the label, the pods without
    it serve."""
    if after.ready_pods:
        return true(Reason.PODS_READY)
    workload = wanted.seen.workload
    has_others = workload.created_pods > sum(not pod.terminating for pod in wanted.pods)
    if has_others and workload.ready_pods and (workload.rolling or not wanted.seen.is_labelled):
        return true(Reason.OTHER_PODS_READY, f"pods without the label {LABEL_NAME} are ready")
    return false(Reason.NO_POD_READY)


def _degraded(wanted: Wanted, plan: Plan) -> ConditionContent:
    if why := wanted.memory.injection.problem:
        return true(Reason.INJECTION_SUSPENDED, f"new pods get no launcher, because {why}")
    for source in pod_reports.failed_sources(wanted):
        if source.reason not in UNVERIFIED:
            return true(Reason.SOURCE_UNAVAILABLE, source.message)
    found = pod_reports.pods_in_state(plan, *pod_reports.DEGRADED)
    degraded = [
        (p, at) for p, at in found if not (at is RolloutState.UNREACHABLE and p.is_agent_starting)
    ]
    if not degraded:
        return false(Reason.AS_EXPECTED)
    pod, where = degraded[0]
    text = pod_reports.summarize_pods(len(degraded), pod, pod_reports.problem_of(pod, where))
    return true(pod_reports.reason_of(pod, where), text)


def _preflight(plan: Plan, after: HotUpgradeStatus) -> ConditionContent:
    """Reports whether a hot upgrade is possible, also while none is under way."""
    levels = {finding.level for finding in after.preflight}
    if PreflightLevel.BLOCK in levels:
        return false(after.preflight[0].check, summary(after.preflight))
    if plan.goal is Goal.KEEP or not plan.rollout_states.present:
        return unknown(Reason.NOT_LOOKED)
    if PreflightLevel.WARN in levels:
        return true(Reason.WARNINGS, summary(after.preflight))
    return true(Reason.PASSED)
