"""Phase 2 of a plan: what a user requests with the annotation hotupgrade.io/request.

Each request is handled once: status.handledRequest keeps it, also where it was refused.
"""

from dataclasses import dataclass
from datetime import datetime

import msgspec

from hotupgrade_api.request import Request, Verb, parse
from hotupgrade_api.resource_status import HistoryEntry, HotUpgradeStatus
from hotupgrade_api.revision import program_of
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.model import metric_results
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.history import became_stable, rejected
from hotupgrade_operator.release.model.resolution import Resolved
from hotupgrade_operator.release.model.revisions import (
    Target,
    current_base,
    from_history,
    previous_stable,
    version_name,
)
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.rollout import steps, waves
from hotupgrade_operator.release.rollout.stable_versions import named, stable_revisions
from hotupgrade_operator.release.wanted.restart import why_no_restart
from hotupgrade_operator.release.ways.stop_first import allow_going_back

MOST_CHARACTERS = 200
MIGRATED = ", but not data that this one may have migrated"
NEEDS_VALID_SPEC = (Verb.PROMOTE, Verb.PROMOTE_FULL, Verb.RETRY, Verb.RESTART)


@dataclass(frozen=True)
class Handled:
    status: HotUpgradeStatus
    refused: str = ""  # why
    done: str = ""  # the verb


def handle(wanted: Wanted, status: HotUpgradeStatus, now: datetime) -> Handled:
    text = wanted.seen.request[:MOST_CHARACTERS]
    if not text or text == status.handled_request:
        return Handled(status)
    status = msgspec.structs.replace(status, handled_request=text, request_refused="")
    if not status.observed_generation:
        return Handled(status)  # the HotUpgrade was restored from a copy, with an old request
    try:
        request = _read(text, wanted)
        return Handled(_change(request, wanted, status, now), done=request.verb.value)
    except CannotDo as error:
        refused = str(error)
        return Handled(msgspec.structs.replace(status, request_refused=refused), refused)


class CannotDo(Exception):
    """The message says why, and what can be done instead."""


def _pause(status: HotUpgradeStatus, wanted: Wanted) -> HotUpgradeStatus:
    if not wanted.is_under_way(status):
        raise CannotDo("cannot pause: no upgrade is under way")
    return msgspec.structs.replace(status, paused=True)


def _resume(status: HotUpgradeStatus, wanted: Wanted, now: datetime) -> HotUpgradeStatus:
    """Metrics that paused the upgrade are measured again from the beginning."""
    by_metric = wanted.is_under_way(status) and metric_results.pausing(status.analysis)
    if not status.paused and not by_metric:
        raise CannotDo("cannot resume: no request has paused it; for spec.paused edit the spec")
    analysis = metric_results.restarted(status.analysis, now)
    return msgspec.structs.replace(status, paused=False, analysis=analysis)


def _promote(
    wanted: Wanted, status: HotUpgradeStatus, full: bool, now: datetime
) -> HotUpgradeStatus:
    """Goes past what the upgrade waits for: a metric, the current step, the first wave, or the
    rollback window. full: past all steps."""
    spec = wanted.spec
    if not wanted.is_under_way(status):
        raise CannotDo("cannot promote: no upgrade is under way")
    status = msgspec.structs.replace(steps.begin(wanted, status, wanted.target, now), paused=False)
    pausing = metric_results.pausing(status.analysis)
    status = msgspec.structs.replace(status, analysis=metric_results.waived(status.analysis))
    index, count = status.current_step_index, len(spec.strategy.steps)
    if index >= count:
        if status.window_started_at:
            return steps.end_window(status)
        if waves.first_wave_left(wanted, status, now):
            return waves.end_first_wave(status)
        if pausing:
            return status
        raise CannotDo("cannot promote: no step is left, and not every pod serves it yet")
    step = spec.strategy.steps[index].analysis
    if pausing and not full and not (step and pausing.intersection(step.metrics)):
        return status  # a metric beside the steps paused the upgrade: the step stays
    return steps.go_to_step(status, count if full else index + 1, now)


def _abort(wanted: Wanted, status: HotUpgradeStatus, now: datetime) -> HotUpgradeStatus:
    if wanted.is_rejected(status):
        raise CannotDo(
            f"cannot abort: no upgrade is under way; {_rolled_back(status, wanted.target)}"
        )
    if not wanted.is_under_way(status):
        instead = _no_undo(wanted, status) or f"`undo` restores the previous version{MIGRATED}"
        raise CannotDo(f"cannot abort: no upgrade is under way; {instead}")
    why = _reason(Reason.ABORTED, "aborted by request", now)
    return rejected(status, wanted.target.revision, wanted.generation, why)


def _retry(status: HotUpgradeStatus, wanted: Wanted) -> HotUpgradeStatus:
    """The upgrade begins again, with its first step."""
    # A followed image that a user rolled out in spite of its rejection is no longer the target.
    if not status.rejected_revision or status.rejected_generation != wanted.generation:
        name = version_name(wanted.target.revision, wanted.target.version, status)
        raise CannotDo(f"cannot retry: version {name} was not rolled back")
    return msgspec.structs.replace(
        status, rejected_revision="", rejected_generation=0, update_revision=""
    )


def _restart(wanted: Wanted, status: HotUpgradeStatus) -> HotUpgradeStatus:
    """wanted/restart.py has begun it, because it changes the revision that the spec asks for."""
    if why := why_no_restart(wanted.seen, wanted.spec, wanted.status):
        raise CannotDo(f"cannot restart: {why}")
    return status


def _undo(wanted: Wanted, status: HotUpgradeStatus, now: datetime) -> HotUpgradeStatus:
    """Makes the previous stable revision the stable one again."""
    if wanted.is_rejected(status):
        raise CannotDo(
            f"cannot undo: the spec's revision is not stable; {_rolled_back(status, wanted.target)}"
        )
    if wanted.is_under_way(status):
        raise CannotDo("cannot undo: the spec's revision is not stable yet; `abort` it")
    if nothing := _no_undo(wanted, status):
        raise CannotDo(f"cannot undo: {nothing}")
    before = previous_stable(status)
    status = _undone(status, wanted, from_history(status, before.revision, before.version), now)
    return msgspec.structs.replace(
        status, stable_revision=before.revision, stable_version=before.version
    )


def _undo_to(
    wanted: Wanted, status: HotUpgradeStatus, name: str, now: datetime
) -> HotUpgradeStatus:
    """Makes the version with this name the stable one again. An upgrade in progress ends."""
    if wanted.follows_workload:
        raise CannotDo(f"cannot undo: {_no_undo(wanted, status)}")
    try:
        target = from_history(status, named(stable_revisions(status), name).key, "")
    except LookupError as error:
        raise CannotDo(f"cannot undo: {error}") from None
    settled = not wanted.is_under_way(status) and target.revision == status.stable_revision
    if settled or program_of(target.revision) == program_of(wanted.target.revision):
        raise CannotDo(f"cannot undo: the pods run version {name} already, or are on their way")
    base = current_base(wanted.seen)
    if target.artifact and base and target.base_image not in ("", base.image):
        raise CannotDo(
            f"cannot undo: version {name} ran with the image {target.base_image}, and the pods "
            f"have {base.image}; roll out that image, or put the version into spec.artifact"
        )
    if not wanted.is_rejected(status):
        status = _undone(status, wanted, target, now)
    return became_stable(status, target, format_time(now), wanted.spec.revision_history_limit)


def _read(text: str, wanted: Wanted) -> Request:
    request = parse(text)
    if request is None:
        raise CannotDo(
            f"cannot read the request {text[:80]!r}: must be VERB/TOKEN; the verbs are "
            f"{', '.join(Verb)}"
        )
    if not isinstance(wanted.resolution, Resolved) and request.verb in NEEDS_VALID_SPEC:
        raise CannotDo(f"cannot {request.verb}: {wanted.resolution.message}")
    return request


def _change(
    request: Request, wanted: Wanted, status: HotUpgradeStatus, now: datetime
) -> HotUpgradeStatus:
    if request.verb in (Verb.ABORT, Verb.UNDO, Verb.UNDO_TO) and status.started.revision:
        status = allow_going_back(wanted, status)
        is_halted = wanted.is_rejected(status) and not status.started.revision
        if is_halted and request.verb is not Verb.UNDO_TO:
            return status
    match request.verb:
        case Verb.PAUSE:
            return _pause(status, wanted)
        case Verb.RESUME:
            return _resume(status, wanted, now)
        case Verb.PROMOTE | Verb.PROMOTE_FULL:
            full = request.verb is Verb.PROMOTE_FULL
            return _promote(wanted, status, full, now)
        case Verb.ABORT:
            return _abort(wanted, status, now)
        case Verb.RETRY:
            return _retry(status, wanted)
        case Verb.RESTART:
            return _restart(wanted, status)
        case Verb.UNDO:
            return _undo(wanted, status, now)
        case Verb.UNDO_TO:
            return _undo_to(wanted, status, request.version, now)


def _undone(
    status: HotUpgradeStatus, wanted: Wanted, back_to: Target, now: datetime
) -> HotUpgradeStatus:
    name = version_name(back_to.revision, back_to.version, status)
    why = _reason(Reason.UNDONE, f"undone by request, back to version {name}", now)
    return rejected(status, wanted.target.revision, wanted.generation, why)


def _no_undo(wanted: Wanted, status: HotUpgradeStatus) -> str:
    """Why `undo` has nothing to restore while no upgrade is under way; empty if it has."""
    if wanted.follows_workload:
        workload = f"{wanted.spec.workload_ref.kind.lower()}/{wanted.spec.workload_ref.name}"
        return (
            "the pods follow the image of their workload; `kubectl hotupgrade undo "
            f"{wanted.seen.name}` or `kubectl rollout undo {workload}` sets the one before"
            f"{MIGRATED}"
        )
    if program_of(previous_stable(status).revision) == program_of(wanted.target.revision):
        return "there is no revision before it"
    return ""


def _rolled_back(status: HotUpgradeStatus, target: Target) -> str:
    """What is the case already, and what can be done next."""
    rejected_name = version_name(target.revision, target.version, status)
    stable_name = version_name(status.stable_revision, status.stable_version, status)
    return (
        f"{rejected_name} was rolled back already, and pods run {stable_name}; for another version "
        f"edit spec.artifact, for {rejected_name} again ask to `retry`"
    )


def _reason(reason: str, message: str, now: datetime) -> HistoryEntry:
    return HistoryEntry(revision="", reason=reason, message=message, time=format_time(now))
