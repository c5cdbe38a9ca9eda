"""Phase 2 of a plan: carries out or refuses the request in the annotation hotupgrade.io/request.

Each request is handled once: status.handledRequest keeps it, even if it was refused.
"""

from msgspec.structs import replace

from hotupgrade_api.analysis_status import ErrorsPhase
from hotupgrade_api.image_status import ImagePrograms
from hotupgrade_api.request import MAX_CHARACTERS, Request, Verb, parse
from hotupgrade_api.resource_status import RememberedStatus
from hotupgrade_api.revision import program_of
from hotupgrade_operator.objects.kube.timestamps import EPOCH, format_time
from hotupgrade_operator.release.delivery.data.data_versions import DataVersions
from hotupgrade_operator.release.model import metric_results, revisions
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.resolution import Resolved
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.rollout.pace import steps
from hotupgrade_operator.release.rollout.pace.stable_versions import find_by_name, stable_revisions
from hotupgrade_operator.release.wanted.restart import why_no_restart

MIGRATED = ", but not data that this one may have migrated"
GO_BACK = (Verb.ABORT, Verb.UNDO, Verb.UNDO_TO)
NEEDS_VALID_SPEC = (Verb.PROMOTE, Verb.PROMOTE_FULL, Verb.RETRY, Verb.RESTART)


class RequestRefusedError(Exception):
    """The message says why, and what can be done instead."""


def handle(wanted: Wanted) -> Wanted:
    text = wanted.seen.request[:MAX_CHARACTERS]
    if text in ("", wanted.memory.handled_request):
        return wanted
    wanted = wanted.with_memory(handled_request=text, request_refused="")
    try:
        return _carry_out(wanted, _read(wanted, text))
    except RequestRefusedError as error:
        return wanted.with_memory(request_refused=str(error))


def handled_verb(before: RememberedStatus, after: RememberedStatus) -> str:
    """Returns the verb of the request that was carried out in between, or ""."""
    is_done = after.handled_request != before.handled_request and not after.request_refused
    return after.handled_request.partition("/")[0] if is_done else ""


def _read(wanted: Wanted, text: str) -> Request:
    if (request := parse(text)) is None:
        rule = f"must be VERB/TOKEN; the verbs are {', '.join(Verb)}"
        raise RequestRefusedError(f"cannot read the request {text[:80]!r}: {rule}")
    if not isinstance(wanted.resolution, Resolved) and request.verb in NEEDS_VALID_SPEC:
        raise RequestRefusedError(f"cannot {request.verb}: {wanted.resolution.message}")
    return request


def _carry_out(wanted: Wanted, request: Request) -> Wanted:
    if request.verb in GO_BACK and wanted.memory.touched.revision:
        wanted = DataVersions(wanted).allowed_to_go_back().wanted
        is_halted = wanted.is_rejected and not wanted.memory.touched.revision
        if is_halted and request.verb is not Verb.UNDO_TO:
            return wanted
    match request.verb:
        case Verb.PAUSE:
            if not wanted.is_under_way:
                raise RequestRefusedError("cannot pause: no upgrade is under way")
            return wanted.with_memory(paused=True)
        case Verb.RESUME:
            return _resume(wanted)
        case Verb.PROMOTE | Verb.PROMOTE_FULL:
            return _promote(wanted, full=request.verb is Verb.PROMOTE_FULL)
        case Verb.ABORT:
            return _abort(wanted)
        case Verb.RETRY:
            return _retry(wanted)
        # Wanted/restart.py has begun the restart, because a restart changes the target.
        case Verb.RESTART:
            if why := why_no_restart(wanted.seen, wanted.spec, wanted.memory):
                raise RequestRefusedError(f"cannot restart: {why}")
            return wanted
        case Verb.UNDO:
            return _undo(wanted)
        case Verb.UNDO_TO:
            return _undo_to(wanted, request.version)


def _resume(wanted: Wanted) -> Wanted:
    """Metrics that paused the upgrade are measured again from the beginning."""
    analysis = wanted.memory.analysis
    if not (
        wanted.memory.paused
        or (wanted.is_under_way and metric_results.pausing_metric_names(analysis))
    ):
        raise RequestRefusedError(
            "cannot resume: no request has paused it; for spec.paused edit the spec"
        )
    return wanted.with_memory(
        paused=False, analysis=metric_results.restart_pausing_metrics(analysis, wanted.now)
    )


def _promote(wanted: Wanted, *, full: bool) -> Wanted:
    """Skips what the upgrade waits for: a metric, the current step, the first wave, or the rollback
    window. With `full`, it skips all steps. A version that was halted for its errors continues."""
    is_halted = wanted.is_rejected and wanted.memory.touched.revision == wanted.target.revision
    if is_halted and metric_results.is_rejected_for_errors(wanted.memory):
        waived = replace(wanted.memory.errors, phase=ErrorsPhase.WAIVED)
        return steps.begin(_retry(wanted), wanted.target).with_memory(errors=waived)
    if not wanted.is_under_way:
        raise RequestRefusedError("cannot promote: no upgrade is under way")
    wanted = steps.begin(wanted, wanted.target)
    memory, pausing = wanted.memory, metric_results.pausing_metric_names(wanted.memory.analysis)
    wanted = wanted.with_memory(
        paused=False, analysis=metric_results.waive_pausing_metrics(memory.analysis)
    )
    if (step := wanted.step) is None:
        if memory.window_started_at or steps.in_own_window(wanted, wanted.target):
            return wanted.with_memory(window_started_at=EPOCH)  # this ends the window
        if steps.first_wave_left(wanted):
            return wanted.with_memory(first_wave_at=EPOCH)
        if pausing:
            return wanted
        raise RequestRefusedError(
            "cannot promote: no step is left, and not every pod serves it yet"
        )
    if full:
        return steps.go_to_step(wanted, len(wanted.spec.strategy.steps))
    if pausing and pausing.isdisjoint(step.analysis.metrics if step.analysis else ()):
        return wanted  # a background metric paused the upgrade, so the step stays
    return steps.go_to_step(wanted, memory.current_step_index + 1)


def _abort(wanted: Wanted) -> Wanted:
    if wanted.is_under_way:
        return _reject(wanted, Reason.ABORTED, "aborted by request")
    why = _rolled_back_message(wanted) if wanted.is_rejected else _why_no_undo(wanted)
    instead = why or f"`undo` restores the previous version{MIGRATED}"
    raise RequestRefusedError(f"cannot abort: no upgrade is under way; {instead}")


def _retry(wanted: Wanted) -> Wanted:
    """Restarts the upgrade from its first step. If the status reports an ignored image instead, the
    request confirms that the named version stays."""
    memory = wanted.memory
    if memory.programs.ignored and not wanted.is_rejected:
        return wanted.with_memory(programs=ImagePrograms(artifact=memory.programs.artifact))
    # A followed image that a user rolled out in spite of its rejection is no longer the target.
    if not memory.rejected_revision or memory.rejected_generation != wanted.generation:
        raise RequestRefusedError(
            f"cannot retry: version {_name(wanted, wanted.target)} was not rolled back"
        )
    return wanted.using_memory(replace(revisions.without_rejection(memory), update_revision=""))


def _undo(wanted: Wanted) -> Wanted:
    """Makes the previous stable revision the stable one again."""
    if wanted.is_rejected:
        raise RequestRefusedError(
            f"cannot undo: the spec's revision is not stable; {_rolled_back_message(wanted)}"
        )
    if wanted.is_under_way:
        raise RequestRefusedError("cannot undo: the spec's revision is not stable yet; `abort` it")
    if nothing := _why_no_undo(wanted):
        raise RequestRefusedError(f"cannot undo: {nothing}")
    before = revisions.previous_stable(wanted.memory)
    wanted = _reject_for_undo(wanted, revisions.from_history(wanted.memory, before.revision))
    return wanted.with_memory(stable_revision=before.revision, stable_version=before.version)


def _undo_to(wanted: Wanted, name: str) -> Wanted:
    """Makes the version with this name the stable one again. An upgrade in progress ends."""
    memory = wanted.memory
    if wanted.follows_workload:
        raise RequestRefusedError(f"cannot undo: {_why_no_undo(wanted)}")
    try:
        target = revisions.from_history(memory, find_by_name(stable_revisions(memory), name).key)
    except LookupError as error:
        raise RequestRefusedError(f"cannot undo: {error}") from None
    settled = not wanted.is_under_way and target.revision == memory.stable_revision
    if settled or program_of(target.revision) == program_of(wanted.target.revision):
        raise RequestRefusedError(
            f"cannot undo: the pods run version {name} already, or are on their way"
        )
    rejected = revisions.last_rejected(memory) if wanted.is_rejected else None
    # Its message names the target.
    if not wanted.is_rejected or (rejected and rejected.reason == Reason.UNDONE):
        memory = _reject_for_undo(wanted, target).memory
    time, limit = format_time(wanted.now), wanted.spec.revision_history_limit
    return wanted.using_memory(revisions.record_stable(memory, target, time, limit))


def _reject_for_undo(wanted: Wanted, back_to: Target) -> Wanted:
    message = f"undone by request, back to version {_name(wanted, back_to)}"
    return _reject(wanted, Reason.UNDONE, message)


def _reject(wanted: Wanted, reason: Reason, message: str) -> Wanted:
    why = revisions.Rejection(wanted.target.revision, "", reason, message)
    memory = revisions.record_rejection(
        wanted.memory, why, wanted.generation, format_time(wanted.now)
    )
    return wanted.using_memory(memory)


def _why_no_undo(wanted: Wanted) -> str:
    """Returns why `undo` has nothing to restore while no upgrade is under way; empty if it has."""
    if wanted.follows_workload:
        workload = f"{wanted.spec.workload_ref.kind.lower()}/{wanted.spec.workload_ref.name}"
        return (
            "the pods follow the image of their workload; `kubectl hotupgrade undo "
            f"{wanted.seen.name}` or `kubectl rollout undo {workload}` sets the one before"
            f"{MIGRATED}"
        )
    before = program_of(revisions.previous_stable(wanted.memory).revision)
    return "there is no revision before it" if before == program_of(wanted.target.revision) else ""


def _rolled_back_message(wanted: Wanted) -> str:
    """Says that the version was rolled back already, and what can be done next."""
    memory, rejected = wanted.memory, _name(wanted, wanted.target)
    stable = revisions.version_name(memory.stable_revision, memory.stable_version, memory)
    return (
        f"{rejected} was rolled back already, and pods run {stable}; for another version "
        f"edit spec.artifact, for {rejected} again ask to `retry`"
    )


def _name(wanted: Wanted, version: Target) -> str:
    return revisions.version_name(version.revision, version.version, wanted.memory)
