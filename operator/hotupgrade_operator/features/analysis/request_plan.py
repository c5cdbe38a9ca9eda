"""Decides whose counters of requests are read, and records what they have shown in status.errors.

Nothing here pauses or drains. A plan changes only if status.errors is Failed, while the verdict is
open, and for the time in which no operator has read the counters.
"""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from itertools import islice

from msgspec.structs import replace

from hotupgrade_api.analysis import DefaultErrors, ProcessComparison
from hotupgrade_api.analysis_status import NO_ERRORS, ErrorsPhase, ErrorsStatus
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.revision import restart_of
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.features.analysis.request_comparison import Criterion
from hotupgrade_operator.features.analysis.verdict import WatchView
from hotupgrade_operator.objects.kube.timestamps import EPOCH, format_time, is_before, seconds_since
from hotupgrade_operator.objects.records.hold import HoldRecord
from hotupgrade_operator.release.delivery.replace import second_try
from hotupgrade_operator.release.delivery.replace.rolling import BY_CONTROLLER
from hotupgrade_operator.release.model import metric_results
from hotupgrade_operator.release.model.image_source import tag_of
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.revisions import entry, version_name
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted
from hotupgrade_operator.release.pods.rollout_state import RolloutState, RolloutStates
from hotupgrade_operator.release.pods.stability import is_stable
from hotupgrade_operator.release.rollout.decision import AFTER_REJECTION, Goal
from hotupgrade_operator.release.rollout.pace.step_share import has_switched
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.status.failure import command

MAX_NEW_PODS, MAX_OLD_PODS = 16, 8  # to read, whatever the workload's size
AFTER_ROLLBACK_SECONDS = 30.0
LONG_AGO = datetime.fromtimestamp(0, UTC)
FINAL = (ErrorsPhase.FAILED, ErrorsPhase.WAIVED)
UNSWITCHED = (RolloutState.WAITING, RolloutState.RUNNING, RolloutState.NOT_CAPABLE)


@dataclass(frozen=True)
class Asked:
    pod: AssessedPod
    # What its agent calls the new version, if it serves. A pod's first image has no other name.
    new_revision: str = ""


@dataclass(frozen=True)
class Survey:
    """What is read for one HotUpgrade. `status` says which release is meant, and has what was
    found so far, possibly by an earlier operator."""

    status: ErrorsStatus
    new_name: str
    old_name: str
    new_pods: tuple[Asked, ...]
    old_pods: tuple[Asked, ...]
    default: Criterion | None = None
    written: frozenset[Criterion] = frozenset()
    rolls: bool = False  # the old pods are about to end
    window_seconds: int = 0
    time: datetime = LONG_AGO  # of the plan
    # After a rollback, only the previous version is read, for so long. `retry` is the command.
    seconds_left: float | None = None
    retry: str = ""

    @property
    def subject(self) -> tuple[object, bool]:
        return _release_of(self.status), self.seconds_left is None


def default_criterion(spec: HotUpgradeSpec) -> Criterion | None:
    errors = (spec.analysis and spec.analysis.errors) or DefaultErrors()
    return Criterion("Errors", errors.tolerance_percent) if errors.enabled else None


def criteria_of(wanted: ProcessComparison) -> list[Criterion]:
    """Errors has no warm-up, because its test allows for a cold process."""
    tolerance = wanted.tolerance_percent
    both = Criterion("Errors", tolerance), Criterion("Latency", tolerance, wanted.warm_up_seconds)
    return [each for each in both if each.measure in wanted.measures]


def written_criteria(spec: HotUpgradeSpec) -> frozenset[Criterion]:
    wanted = metric_results.process_comparisons(spec)
    return frozenset(criterion for each in wanted for criterion in criteria_of(each))


def record(wanted: Wanted, rollout_states: RolloutStates, watch: WatchView | None) -> Wanted:
    """Copies the watcher's findings to the status, and notes whether the release must wait for its
    verdict."""
    wanted, rollout = second_try.with_second_try(wanted), _own_rollout(wanted)
    release = rollout or _watched_upgrade(wanted)
    has_version = is_stable(wanted, rollout_states) and not (
        rollout and wanted.seen.workload.rolling
    )
    found, is_open = watch.reported if watch else NO_ERRORS, False
    if watch and release and _should_compare(wanted, release):
        is_read = _is_same(watch.release, release)
        is_open = (watch.is_open or not is_read) and _has_new_pod(wanted, rollout_states, rollout)
        if is_read:
            wanted = _with_extended_window(wanted, watch.since)
            found = watch.latest if has_version and not is_open else found
    wanted = wanted.using_memory(_with_findings(wanted, rollout, found))
    if release and wanted.memory.second_try.version:
        wanted = _in_second_try(wanted, release, rollout_states, has_version=has_version)
    # Only the next observation shows a failed rollout as held.
    has_failed = rollout is not None and wanted.memory.errors.phase is ErrorsPhase.FAILED
    is_ended_by_user = wanted.memory.window_started_at == EPOCH and rollout is None
    awaits = has_failed or (is_open and not is_ended_by_user)
    return wanted.with_memory(awaits_verdict=True) if awaits else wanted


def last_upgrade_may_fail(wanted: Wanted, watch: WatchView | None) -> bool:
    """Returns whether the upgrade of the last plan lacks a good verdict. The spec may already ask
    for another one. The pods' own image has its verdict as the workload's own rollout."""
    memory, release = wanted.memory, _release(wanted.memory)
    is_exempt = memory.going_back or memory.window_started_at == EPOCH
    if watch is None or is_exempt or release.revision == IMAGE_REVISION:
        return False
    if not _should_compare(wanted, release):
        return False
    if not _is_same(watch.release, release):
        return not _has_no_counts(memory.errors)
    return watch.is_open or watch.latest.phase is ErrorsPhase.FAILED


def _has_no_counts(errors: ErrorsStatus) -> bool:
    return bool(errors.phase) and not errors.stable_requests


def _should_compare(wanted: Wanted, release: ErrorsStatus) -> bool:
    """An upgrade begins without a result, unless a user has waived the one of its last try."""
    known = wanted.memory.errors
    is_final = known.phase in FINAL and (not release.image or _is_same(known, release))
    return default_criterion(wanted.spec) is not None and not is_final


def _has_new_pod(
    wanted: Wanted, rollout_states: RolloutStates, rollout: ErrorsStatus | None
) -> bool:
    """Returns whether the new version serves in a pod whose agent can be asked, now or soon."""
    if rollout:
        pods = [pod for pod in wanted.active_pods if pod.ready and _image(pod) == rollout.image]
    else:
        pods = [pod for pod, rollout_state in rollout_states if has_switched(pod, rollout_state)]
    return any(pod.is_agent_starting or (pod.responds if rollout else pod.agent) for pod in pods)


def _with_extended_window(wanted: Wanted, since: str) -> Wanted:
    """Extends the rollback window by the time in which no operator read the counters: from the last
    stored reading to `since`, when this operator began to read. An app without counters needs no
    extension."""
    errors, began = wanted.memory.errors, wanted.memory.window_started_at
    last = max(errors.read_at, began)
    if began in ("", EPOCH) or _has_no_counts(errors) or not is_before(last, since):
        return wanted
    missed = seconds_since(last, wanted.now) - seconds_since(since, wanted.now)
    moved = wanted.now - timedelta(seconds=round(seconds_since(began, wanted.now) - missed, 6))
    errors = replace(errors, read_at=since) if errors.phase else errors
    return wanted.with_memory(window_started_at=format_time(moved), errors=errors)


def _in_second_try(
    wanted: Wanted, release: ErrorsStatus, rollout_states: RolloutStates, *, has_version: bool
) -> Wanted:
    """Watches the rolling update that retries a release. A failure is stored as a failure of
    requests, because that also stops the workload's own rollout. An image that is rolled out in
    steps has its rollback window already."""
    if wanted.memory.errors.phase in FINAL:
        return wanted
    if found := second_try.failure(wanted):
        reason, message = found
        failed = replace(release, phase=ErrorsPhase.FAILED, reason=reason.value, message=message)
        return wanted.with_memory(errors=failed, awaits_verdict=True)
    if wanted.release.holds_rollout:
        return wanted
    return second_try.with_window(wanted, rollout_states, has_version=has_version)


def _with_findings(wanted: Wanted, release: ErrorsStatus | None, found: ErrorsStatus) -> Memory:
    """Ignores what is about another release. `release` is the workload's own rollout, if any."""
    memory, known = wanted.memory, wanted.memory.errors
    if release is not None and not _is_same(known, release):
        memory, known = replace(memory, errors=NO_ERRORS), NO_ERRORS
    if known.phase in FINAL:
        is_news = _is_same(found, known) and found.after_rollback
        return replace(memory, errors=found) if is_news else memory
    if release is None and not metric_results.has_begun(wanted):
        return memory
    if default_criterion(wanted.spec) is None:
        return replace(memory, errors=NO_ERRORS)
    # The clock of an earlier operator may have been ahead, and a failure is reported only once.
    is_later = found.read_at >= known.read_at or found.phase is ErrorsPhase.FAILED
    is_current = is_later and _is_same(found, release or _release(memory))
    return replace(memory, errors=found) if is_current else memory


def survey_of(wanted: Wanted, plan: Plan, now: datetime) -> Survey | None:
    """Returns which pods to read, or None between releases and before the new version gets
    traffic."""
    wanted, memory = wanted.using_memory(plan.memory), plan.memory
    if plan.goal in AFTER_REJECTION:
        return _survey_after_rollback(wanted, plan, now) if plan.goal is Goal.ROLL_BACK else None
    if (rollout := _own_rollout(wanted)) is not None:
        return _survey_of_own_rollout(wanted, rollout)
    # Only a prepared hold stops the workload's own rollout, so a rejection would not be true.
    is_left_to_workload = wanted.follows_workload and plan.replacement in BY_CONTROLLER
    if (release := _watched_upgrade(wanted)) is None or is_left_to_workload:
        return None
    default = None if memory.errors.phase in FINAL else default_criterion(wanted.spec)
    if not (default or written_criteria(wanted.spec)):
        return None
    new = (
        Asked(
            pod, pod.agent.revision if rollout_state is RolloutState.DONE else plan.target.revision
        )
        for pod, rollout_state in plan.rollout_states
        if has_switched(pod, rollout_state) and pod.agent
    )
    new_pods = tuple(islice(new, MAX_NEW_PODS))
    if not (new_pods or plan.fallback or memory.awaits_verdict):
        return None
    old = (
        Asked(pod)
        for pod, rollout_state in plan.rollout_states
        if rollout_state in UNSWITCHED and pod.responds and not has_switched(pod, rollout_state)
    )
    return Survey(
        _stored_findings(memory, release),
        version_name(memory.update_revision, plan.target.version, memory),
        _stable_name(memory),
        new_pods,
        tuple(islice(old, MAX_OLD_PODS)),
        default,
        written_criteria(wanted.spec),
        rolls=plan.fallback is not None,
        window_seconds=wanted.window_seconds,
        time=now,
    )


def _watched_upgrade(wanted: Wanted) -> ErrorsStatus | None:
    """Names the upgrade that the operator carries out, unless it returns to a stable version."""
    is_own = wanted.release.holds_rollout or restart_of(wanted.target.revision)
    if wanted.memory.going_back or (wanted.follows_workload and not is_own):
        return None
    return _release(wanted.memory) if metric_results.has_begun(wanted) else None


def _own_rollout(wanted: Wanted) -> ErrorsStatus | None:
    """Names the release that the workload rolls out by itself, if a verdict would stop it. A return
    to a stable image is urgent, and a user may have overruled a verdict. The release stays open
    after its last old pod, until it has a verdict."""
    memory, hold = wanted.memory, wanted.seen.workload.prepared_hold.record
    if not (hold and wanted.release is Release.LEFT_TO_WORKLOAD):
        return None
    if hold.good_image != memory.last_stable_image or not _can_roll_back(wanted, hold):
        return None
    is_waived = (memory.errors.phase, memory.errors.image) == (ErrorsPhase.WAIVED, hold.image)
    if is_waived or any(each.ref == hold.image for each in memory.stable_images):
        return None
    latest = memory.images_since_stable[:1] if memory.has_open_release else ()
    return next((ErrorsStatus(image=e, started_at=at) for e, at in latest if e == hold.image), None)


def _can_roll_back(wanted: Wanted, hold: HoldRecord) -> bool:
    """Returns whether the operator could act on a bad verdict. An app with data is halted. Any
    other app must be rolled back, which may need the whole good template, and only a Deployment
    keeps that."""
    seen, delivery = wanted.seen, wanted.delivery
    is_lost = not wanted.kind.has_replica_sets and (hold.rolls or seen.edit.fields)
    goes_back = delivery.can_replace_pods and not is_lost
    return (goes_back or delivery.keeps_data) and not seen.workload.unrollable


def _survey_of_own_rollout(wanted: Wanted, rollout: ErrorsStatus) -> Survey | None:
    """The agents of both versions may call them by the same revision."""
    default, good = default_criterion(wanted.spec), wanted.memory.last_stable_image
    if default is None or wanted.memory.errors.phase in FINAL:
        return None
    pods = [(pod, _image(pod)) for pod in wanted.active_pods if pod.responds]
    serving = (pod for pod, image in pods if image == rollout.image and pod.ready)
    new = (Asked(pod, pod.agent.revision) for pod in serving if pod.agent)
    old = (Asked(pod) for pod, image in pods if image == good)
    new_name, old_name = (tag_of(each) or each for each in (rollout.image, good))
    new_pods, old_pods = tuple(islice(new, MAX_NEW_PODS)), tuple(islice(old, MAX_OLD_PODS))
    return Survey(
        _stored_findings(wanted.memory, rollout),
        new_name,
        old_name,
        new_pods,
        old_pods,
        default,
        rolls=True,
        window_seconds=wanted.window_seconds,
        time=wanted.now,
    )


def _image(pod: AssessedPod) -> str:
    return pod.running_image or pod.origin


def _survey_after_rollback(wanted: Wanted, plan: Plan, now: datetime) -> Survey | None:
    memory, errors = plan.memory, plan.memory.errors
    if errors.phase is not ErrorsPhase.FAILED or errors.after_rollback or errors.reason:
        return None
    rejected = entry(memory, errors.revision)
    if rejected is None or errors.revision != memory.rejected_revision:
        return None
    if (left := AFTER_ROLLBACK_SECONDS - seconds_since(rejected.time, now)) <= 0:
        return None
    back = (
        pod
        for pod, rollout_state in plan.rollout_states
        if rollout_state is RolloutState.DONE and pod.responds
    )
    pods = tuple(map(Asked, islice(back, MAX_OLD_PODS)))
    names = version_name(errors.revision, "", memory), _stable_name(memory)
    retry = command("retry", wanted.seen.key)
    return Survey(errors, *names, (), pods, time=now, seconds_left=left, retry=retry)


def _release(memory: Memory) -> ErrorsStatus:
    return ErrorsStatus(revision=memory.update_revision, started_at=memory.upgrade_started_at)


def _stored_findings(memory: Memory, release: ErrorsStatus) -> ErrorsStatus:
    return memory.errors if _is_same(memory.errors, release) else release


def _is_same(one: ErrorsStatus, other: ErrorsStatus) -> bool:
    return _release_of(one) == _release_of(other)


def _release_of(status: ErrorsStatus) -> tuple[str, str, str]:
    return status.revision, status.image, status.started_at


def _stable_name(memory: Memory) -> str:
    return version_name(memory.stable_revision, memory.stable_version, memory)
