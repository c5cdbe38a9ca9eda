"""Decides whether a release goes hot, and so explains each rolling update.

A hot upgrade must give the app what a new pod would. So a release goes hot only if no check in the
tables below excludes the hot way of its spec. Otherwise Kubernetes replaces the pods, unless
spec.strategy.type is HotOnly. status/why_rolled.py then writes a reason, the
row's ID and the check's message to status.upgrades:

    RequiresRestart   "needs new pods": a row of CHECKS or IMAGE_CHECKS. `required_restart` passes
                      on what a node found in a followed image (status.image.refused): files outside
                      the copied path, or another command or stop signal
    NotHotCapable     a row of POD_CHECKS; also a pod that is older than a field of the spec, or
                      cannot restart hot
    ResourceShortage  a pod lacked processes, files or kernel memory in each of its tries
    another reason    the row that has it
    WorkloadRolling   no check: a FALL_BACK rule of rollout/actions/end_of_hold.py has ended the
                      hold. Or none began: the template has changed in more than a hot upgrade
                      brings, a rollout was paused or under way, or the webhook did not answer
    PodReplaced       no check: a single pod did not stay (`with_replacement` in why_rolled.py)
    ScaledToZero      no check: there were no pods

tools/rolling_causes.py has the cause and the cure of each ID, for the manual.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from functools import lru_cache, partial

from hotupgrade_api.analysis import has_metrics
from hotupgrade_api.artifact import OciScope
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.release.delivery.checks import (
    init_checks,
    lifecycle_checks,
    overlap_checks,
    pod_checks,
    workload_checks,
)
from hotupgrade_operator.release.delivery.checks.facts import Facts, scope_of
from hotupgrade_operator.release.model.causes import NO_CAUSE, Cause
from hotupgrade_operator.release.model.causes import CauseId as Id
from hotupgrade_operator.release.model.condition import PreflightCheck as Report
from hotupgrade_operator.release.model.delivery import (
    HOT,
    OVERLAPPING,
    STOPPING,
    CheckResults,
    Delivery,
    FallbackReason,
    Finding,
    Obstacle,
    Obstacles,
    Way,
)
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import (
    RolloutState,
    RolloutStates,
    is_permanently_blocked,
    killed_for_memory,
)


@dataclass(frozen=True)
class Check:
    find: Callable[[Facts], Iterable[Finding]]
    id: Id | None  # None: the check only warns
    # None: not reported, as it concerns one release or a user's choice.
    reported_as: Report | None = None
    reason: FallbackReason = FallbackReason.REQUIRES_RESTART
    excludes: frozenset[Way] = HOT


def _check_from_fact(why: Callable[[Facts], str]) -> Callable[[Facts], Iterable[Finding]]:
    """Makes a check from a fact whose value is the message."""
    return lambda facts: [Finding("", why(facts))] if why(facts) else []


STOP_WITH_PATH, TWIN = frozenset({Way.STOP_FIRST}), frozenset({Way.TWIN})
WHOLE, NOT_KEEPER = TWIN | {Way.KEEPER}, HOT - {Way.KEEPER}
_overlap_check = partial(Check, reported_as=Report.OVERLAP, reason=FallbackReason.NO_OVERLAP)
_stop_check = partial(_overlap_check, excludes=STOPPING)
_node_check = partial(Check, reported_as=Report.NODES, reason=FallbackReason.NOT_CAPABLE)
_hook_check = partial(Check, reported_as=Report.PRE_STOP_HOOKS)
# A finding of any of these checks makes the old process stop first.
STOP_FIRST_CHECKS = (
    _overlap_check(overlap_checks.recreate, Id.RECREATE),
    Check(
        overlap_checks.persistent_volumes,
        Id.DATA_VOLUME,
        Report.SHARED_VOLUMES,
        FallbackReason.NO_OVERLAP,
    ),
    _overlap_check(overlap_checks.devices, Id.DEVICE),
    _overlap_check(init_checks.shared_volumes, Id.INIT_WRITES_VOLUME),
    _overlap_check(overlap_checks.stateful_set, Id.STATEFUL_SET),
    _overlap_check(overlap_checks.no_surge, Id.NO_SURGE),
    _overlap_check(overlap_checks.one_identity, Id.ONE_IDENTITY),
    _overlap_check(overlap_checks.overlap_never, Id.OVERLAP_NEVER),
    Check(
        _check_from_fact(lambda facts: facts.no_overlap),
        Id.LOCK_OR_WORKER,
        reason=FallbackReason.NO_OVERLAP,
    ),
)
# For all pods. The first obstacle is the one that the status names.
CHECKS = (
    Check(
        workload_checks.rolling_strategy, Id.ROLLING_STRATEGY, reason=FallbackReason.ROLLING_UPDATE
    ),
    Check(
        workload_checks.suspended_injection,
        Id.INJECTION_SUSPENDED,
        Report.INJECTION,
        FallbackReason.NOT_INJECTED,
    ),
    Check(workload_checks.on_delete, Id.ON_DELETE, Report.ROLLOUT),
    Check(workload_checks.owner, None, Report.ROLLOUT),
    _node_check(workload_checks.kernels, Id.OLD_KERNEL, excludes=OVERLAPPING),
    _node_check(workload_checks.kernels_for_a_stop, Id.OLD_KERNEL_FOR_STOP, excludes=STOPPING),
    _stop_check(overlap_checks.mode_cannot_stop, Id.MODE_CANNOT_STOP),
    _stop_check(overlap_checks.no_unavailable_pod, Id.MAX_UNAVAILABLE),
    _stop_check(overlap_checks.step_needs_overlap, Id.STEP_NEEDS_OVERLAP),
    Check(overlap_checks.migration, Id.INIT_MIGRATES, Report.POD_START, excludes=STOP_WITH_PATH),
    Check(overlap_checks.named_version, None, Report.POD_START, excludes=STOPPING),
    Check(workload_checks.edited_template, Id.TEMPLATE_CHANGED),
    Check(_check_from_fact(lambda facts: facts.edit.used_label), Id.LABEL_IN_USE),
    Check(workload_checks.required_restart, Id.REQUIRES_RESTART),
    Check(workload_checks.refused_pod, Id.POD_REFUSED),
    Check(workload_checks.changed_by_others, Id.WEBHOOK_VALUE),
    Check(workload_checks.added_at_start, Id.WEBHOOK_AT_START, Report.ADMISSION),
    Check(workload_checks.unreadable_template, Id.UNREADABLE_TEMPLATE, Report.UNKNOWN_FIELDS),
    Check(workload_checks.changed_unknown_fields, Id.UNKNOWN_FIELD),
    Check(lifecycle_checks.post_start, Id.POST_START_HOOK, Report.POD_START, excludes=NOT_KEEPER),
    Check(lifecycle_checks.post_start_request, Id.POST_START_REQUEST, Report.POD_START),
    Check(workload_checks.readiness_gates, Id.READINESS_GATE, Report.POD_START),
    Check(workload_checks.fetched_volumes, Id.FETCHED_VOLUME, Report.POD_START),
    Check(workload_checks.other_containers, Id.OTHER_CONTAINER, Report.POD_START),
    Check(workload_checks.prepared_files, Id.INIT_PREPARES_FILES, Report.POD_START),
    Check(init_checks.not_allowed, Id.INIT_NOT_ALLOWED, Report.POD_START),
    Check(init_checks.cannot_run, Id.INIT_CANNOT_RUN, Report.POD_START),
    Check(init_checks.other_repository, Id.INIT_REPOSITORY),
    Check(init_checks.memory, Id.INIT_MEMORY, Report.POD_START, excludes=OVERLAPPING),
    Check(
        _check_from_fact(lambda f: f.unknown_stop_signal),
        Id.UNKNOWN_STOP_SIGNAL,
        Report.STOP_SIGNAL,
    ),
    Check(workload_checks.real_path, Id.REAL_PATH, Report.POD_START, excludes=HOT - WHOLE),
    Check(workload_checks.ports, Id.SCTP_PORT, Report.PORTS),
    Check(lifecycle_checks.probes, Id.UNUSABLE_PROBE, Report.PROBES),
    Check(
        lifecycle_checks.probes_of_processes, Id.PROCESS_PROBE, Report.PROBES, excludes=OVERLAPPING
    ),
    Check(lifecycle_checks.probes_of_files, Id.FILE_PROBE, Report.PROBES, excludes=NOT_KEEPER),
    Check(lifecycle_checks.exec_probes, None, Report.PROBES, excludes=OVERLAPPING),
    _hook_check(lifecycle_checks.pre_stop_hook, Id.PRE_STOP_HOOK, excludes=OVERLAPPING),
    _hook_check(lifecycle_checks.app_terminates_tls, Id.OWN_TLS, excludes=OVERLAPPING),
    _hook_check(lifecycle_checks.pre_stop_request, Id.PRE_STOP_REQUEST, excludes=STOP_WITH_PATH),
    _hook_check(lifecycle_checks.pre_stop_of_replica, Id.PRE_STOP_OF_REPLICA, excludes=STOPPING),
    Check(workload_checks.twin, Id.CONTAINER_CANNOT_RESTART, Report.TWIN, excludes=WHOLE),
    Check(workload_checks.second_container, Id.SECOND_CONTAINER, Report.TWIN, excludes=TWIN),
    Check(_check_from_fact(lambda facts: facts.no_twin), Id.NO_TWIN, Report.TWIN, excludes=WHOLE),
    Check(overlap_checks.overlap_missing, Id.OVERLAP_MISSING, Report.OVERLAP, excludes=OVERLAPPING),
    Check(overlap_checks.autoscaler, Id.AUTOSCALER, Report.AUTOSCALERS, excludes=OVERLAPPING),
    Check(workload_checks.folder, None, Report.SCOPE, excludes=HOT - WHOLE),
    Check(overlap_checks.scratch_volumes, None, Report.SHARED_VOLUMES, excludes=OVERLAPPING),
    Check(workload_checks.present_unknown_fields, None, Report.UNKNOWN_FIELDS),
)
# For each pod, while a followed image is held. An obstacle in one pod applies to all.
_CHECKS_OF_ANY_SCOPE = (
    (pod_checks.no_init_container, Id.INIT_CANNOT_START),
    (pod_checks.abandoned_container, Id.ABANDONED_CONTAINER),
)
IMAGE_CHECKS = {
    OciScope.PATH: ((pod_checks.no_copy, Id.NO_COPY), *_CHECKS_OF_ANY_SCOPE),
    OciScope.IMAGE: ((pod_checks.no_image_change, Id.NO_IMAGE_CHANGE), *_CHECKS_OF_ANY_SCOPE),
}
# For each pod in this state. A pod in another state keeps the way with which it began.
POD_CHECKS: dict[
    RolloutState, list[tuple[Callable[[HotUpgradeSpec, AssessedPod], str], Id, FallbackReason]]
] = {
    RolloutState.WAITING: [
        (pod_checks.old_values, Id.CONFIGURATION, FallbackReason.NOT_CAPABLE),
        (pod_checks.not_created_for_way, Id.POD_CANNOT_STOP, FallbackReason.NO_OVERLAP),
        (lifecycle_checks.unusable_probe_or_hook, Id.POD_PROBE_OR_HOOK, FallbackReason.NOT_CAPABLE),
        (pod_checks.no_cpu, Id.CPU_LIMIT, FallbackReason.NOT_CAPABLE),
        (pod_checks.no_memory, Id.MEMORY_LIMIT, FallbackReason.MEMORY_HEADROOM),
        (pod_checks.no_room_beside_sidecars, Id.POD_MEMORY_LIMIT, FallbackReason.NOT_CAPABLE),
        (pod_checks.mixed_versions, Id.OWN_SERVERS, FallbackReason.NOT_CAPABLE),
    ],
    RolloutState.FAILED: [
        (pod_checks.no_version_starts, Id.NO_VERSION_STARTS, FallbackReason.NOT_CAPABLE),
        (pod_checks.found_tls, Id.OWN_TLS, FallbackReason.HAND_OVER_FAILED),
        (pod_checks.found_shared_file, Id.SHARED_FILE, FallbackReason.HAND_OVER_FAILED),
        (pod_checks.failed_in_pod, Id.HAND_OVER_FAILED, FallbackReason.HAND_OVER_FAILED),
        (pod_checks.incomplete_program, Id.PROGRAM_INCOMPLETE, FallbackReason.HAND_OVER_FAILED),
    ],
    RolloutState.NOT_INJECTED: [
        (pod_checks.no_launcher, Id.NO_LAUNCHER, FallbackReason.NOT_INJECTED)
    ],
    RolloutState.NOT_CAPABLE: [
        (pod_checks.no_hot_restart, Id.CONFIGURATION, FallbackReason.NOT_CAPABLE),
        (pod_checks.outdated, Id.OUTDATED_POD, FallbackReason.NOT_CAPABLE),
        (pod_checks.not_capable, Id.NOT_CAPABLE, FallbackReason.NOT_CAPABLE),
    ],
    RolloutState.UNREACHABLE: [
        (pod_checks.no_response, Id.NO_RESPONSE, FallbackReason.UNREACHABLE)
    ],
}


@lru_cache(maxsize=16)  # the facts rarely change between the reconciles of a release
def delivery(facts: Facts) -> Delivery:
    """A reconcile chooses the way once, in wanted/find.py, and reads `wanted.delivery`."""
    is_whole, overlap_findings = (
        facts.scope is OciScope.IMAGE,
        _run_checks(facts, STOP_FIRST_CHECKS),
    )
    hot = Way.TWIN if is_whole else Way.SIDE_BY_SIDE
    if reasons := tuple(each for each in overlap_findings if not each.finding.warning):
        hot, overlap_findings = Way.KEEPER if is_whole else Way.STOP_FIRST, []
    checks = [check for check in CHECKS if hot in check.excludes]
    found = overlap_findings + _run_checks(facts, checks)
    obstacles = tuple(_with_reason(each, reasons) for each in found if not each.finding.warning)
    # A pod is made to stop first only for what its template shows.
    if not obstacles and (admitted := facts.as_admitted()):
        pod_findings = _run_checks(admitted, checks if reasons else [*STOP_FIRST_CHECKS, *checks])
        obstacles = tuple(_as_admitted(each) for each in pod_findings if not each.finding.warning)
    otherwise = Way.ROLLING if facts.spec.strategy.may_roll else None
    goes_back = overlap_checks.goes_back(facts)
    can_replace = _can_replace_pods(facts, keeps_data=bool(reasons) and not goes_back)
    return Delivery(
        way=otherwise if obstacles else hot,
        scope=facts.scope,
        obstacles=obstacles,
        warnings=tuple(each for each in found if each.finding.warning),
        reasons=reasons,
        rules=facts.rules,
        reruns=facts.reruns,
        goes_back=goes_back,
        can_replace_pods=can_replace,
        can_roll_in_steps=can_replace and is_gated(facts.spec),
    )


def forecast(
    seen: Observation,
    spec: HotUpgradeSpec,
    scope: OciScope,
    refused: Cause = NO_CAUSE,
    no_signal: str = "",
) -> CheckResults:
    """Finds what would prevent a hot upgrade to a new image, before any pod has pulled it."""
    return delivery(Facts.of_reconcile(seen, spec, scope, refused, no_signal))


def distance_from_hot(found: CheckResults) -> tuple[int, int]:
    """Returns a sort key that says how hard it is for the user to make a release go hot. A missing
    `overlap` does not count, because it only has to be set."""
    left = [each.finding for each in found.obstacles if each.finding.id != Id.OVERLAP_MISSING]
    return sum(not each.remedy for each in left), len(left)


def _as_admitted(obstacle: Obstacle) -> Obstacle:
    text = f"as other webhooks change the pod, {obstacle.finding.fact}"
    return Obstacle(obstacle.reason, Finding("", text, id=obstacle.finding.id), Report.ADMISSION)


def _with_reason(obstacle: Obstacle, reasons: tuple[Obstacle, ...]) -> Obstacle:
    """Adds to an obstacle to stopping first why the app must stop first."""
    if obstacle.reason is not FallbackReason.NO_OVERLAP:
        return obstacle
    message = f"{obstacle.finding.message} ({reasons[0].finding.fact})"
    return replace(obstacle, finding=replace(obstacle.finding, message=message))


def _run_checks(facts: Facts, checks: Iterable[Check]) -> list[Obstacle]:
    """Runs the checks. It drops repetitions, because two checks may find the same."""
    found = dict[tuple[str, bool], Obstacle]()
    for check in checks:
        for finding in check.find(facts):
            key = finding.text, check.reported_as is None
            named = replace(finding, id=finding.id or str(check.id or ""))
            found.setdefault(key, Obstacle(check.reason, named, check.reported_as))
    return [*found.values()]


def is_gated(spec: HotUpgradeSpec) -> bool:
    """Returns whether steps or an analysis decide how far a release gets."""
    return bool(spec.strategy.steps) or has_metrics(spec.analysis)


def _can_replace_pods(facts: Facts, *, keeps_data: bool) -> bool:
    """Returns whether the operator can replace single pods during a hold. The workload must allow
    two versions at a time. If the app keeps data, it must be a StatefulSet, because only there do
    the pods' names show which data a version has touched."""
    kind = facts.rules.kind
    if not facts.spec.strategy.may_roll or facts.rules.recreates:
        return False
    if facts.workload.hold.rolls and not kind.has_replica_sets:
        return False  # only a ReplicaSet keeps the whole good template
    if kind.is_per_node and not facts.rules.unavailable:
        return False  # only its controller can start a second pod on a node
    return kind.is_ordered or not keeps_data


def image_obstacle(spec: HotUpgradeSpec, observed: Iterable[PodObservation]) -> Cause:
    """Returns why a pod cannot get the followed image, without asking its agent."""
    checks, present = IMAGE_CHECKS[scope_of(spec)], (p for p in observed if not p.terminating)
    found = (Cause(cause_id, check(spec, pod)) for pod in present for check, cause_id in checks)
    return next(filter(None, found), NO_CAUSE)


def pod_obstacles(wanted: Wanted, rollout_states: RolloutStates) -> Obstacles:
    """Returns the first obstacle of each pod that has not begun, and cannot go hot."""
    if common := wanted.delivery.obstacles:
        # A step would wait forever for a pod that has begun its upgrade, but cannot continue.
        stuck = (
            pod for pod, at in rollout_states if at in POD_CHECKS or is_permanently_blocked(pod, at)
        )
        return {pod.name: common[0] for pod in stuck}
    left = [(pod, at) for pod, at in rollout_states if at in POD_CHECKS]
    found = {pod.name: why for pod, at in left if (why := _pod_obstacle(wanted.spec, pod, at))}
    # No pod is to stop twice, or out of order.
    is_new = not wanted.delivery.may_overlap and wanted.is_under_way
    if found and is_new and wanted.spec.strategy.may_roll:
        return {pod.name: found.get(pod.name, next(iter(found.values()))) for pod, _ in left}
    failed = [
        name for name, each in found.items() if each.reason is FallbackReason.HAND_OVER_FAILED
    ]
    if not failed:
        return found
    text = f"in {len(failed)} pods, {found[failed[0]].message}"
    counted = Obstacle(
        FallbackReason.HAND_OVER_FAILED, Finding("", text, id=found[failed[0]].finding.id)
    )
    found |= dict.fromkeys(failed, counted)
    was_oom_killed = any(map(killed_for_memory, rollout_states.at(RolloutState.FAILED)))
    if len(failed) < wanted.spec.strategy.fallback_after and not was_oom_killed:
        return found
    return {pod.name: found.get(pod.name, counted) for pod, _ in left}  # the others would fail too


def next_obstacle(spec: HotUpgradeSpec, pod: AssessedPod) -> Obstacle | None:
    """Returns what a release that began now would find in the pod."""
    return _pod_obstacle(spec, pod, RolloutState.WAITING)


def _pod_obstacle(
    spec: HotUpgradeSpec, pod: AssessedPod, rollout_state: RolloutState
) -> Obstacle | None:
    for check, cause_id, reason in POD_CHECKS[rollout_state]:
        if why := check(spec, pod):
            is_permanent = (
                reason is FallbackReason.NOT_INJECTED
                and bool(pod.refused)
                and not pod.no_launcher_reason
            )
            room = pod.headroom if reason is FallbackReason.MEMORY_HEADROOM else None
            may_be_temporary = room is not None and room.fits_twice
            finding = Finding("", why, id=cause_id)
            return Obstacle(
                reason, finding, is_permanent=is_permanent, may_be_temporary=may_be_temporary
            )
    return None
