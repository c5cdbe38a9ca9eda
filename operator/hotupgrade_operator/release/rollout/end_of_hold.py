"""Decides when a hold ends, and what it reports until then. objects/records/hold.py has its states.

A StartRollingUpdate of ways/rolling.py ends a hold too, in the same write.
"""

from datetime import datetime

from hotupgrade_api.plain_text import one_line
from hotupgrade_api.revision import restart_of
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.objects.records.hold import Hold, HoldEvent, HoldState, next_state
from hotupgrade_operator.release.delivery.table import is_gated, may_roll
from hotupgrade_operator.release.model.actions import ReleaseWorkload, ReportHold
from hotupgrade_operator.release.model.condition import DECIDED, ConditionType, Reason
from hotupgrade_operator.release.model.image_process import process_change
from hotupgrade_operator.release.model.image_source import follows_workload
from hotupgrade_operator.release.model.revisions import entry
from hotupgrade_operator.release.model.standing import Standing, Standings
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.rollout.decision import (
    AFTER_REJECTION,
    Decision,
    Goal,
    UpgradeState,
)
from hotupgrade_operator.release.rollout.rejection import is_overdue
from hotupgrade_operator.release.rollout.steps import window_is_over
from hotupgrade_operator.release.ways import rolling_in_steps
from hotupgrade_operator.release.ways.side_by_side import PULL_SECONDS

MAX_REASON_CHARACTERS = 500
START_SECONDS = 120.0  # a pod that takes longer may never find a node; it is upgraded when it runs


def actions(
    wanted: Wanted, decision: Decision, state: UpgradeState, replaced: int, now: datetime
) -> list[ReleaseWorkload | ReportHold]:
    """replaced: how many pods are to be created with the held image."""
    hold = wanted.seen.workload.hold
    if hold.state is HoldState.FREE:
        return []
    failure = one_line(_failure(wanted, decision, state))[:MAX_REASON_CHARACTERS]
    event = _event(wanted, decision, state, failure, now)
    after = next_state(hold.state, event)
    if after is HoldState.FREE:
        return [ReleaseWorkload(upgraded=event is HoldEvent.DELIVERED)]
    goes_back = after is HoldState.FAILED and decision.goal is Goal.ROLL_BACK and not hold.rolls
    is_guarded = goes_back and wanted.delivery.keeps_data
    report = Hold(after, failure=failure, replaced=replaced, is_guarded=is_guarded)
    before = hold.state, hold.failure, hold.replaced, hold.is_guarded
    is_same = (after, failure, replaced, is_guarded) == before
    is_news = event is not HoldEvent.NO_CHANGE and not is_same
    if hold.record is None or not is_news:
        return []
    return [ReportHold(hold.record.image, report)]


def _event(
    wanted: Wanted, decision: Decision, state: UpgradeState, failure: str, now: datetime
) -> HoldEvent:
    if not wanted.seen.workload.held:
        return HoldEvent.NO_CHANGE
    if decision.goal is Goal.HALT and _has_fix(wanted, state) and not _awaits_command(wanted):
        return HoldEvent.MUST_ROLL
    if failure:  # it stays held, whatever happens to the pods or to the rest of the template
        return HoldEvent.REJECTED
    needs_new_pods = _has_used_label(wanted) or _no_pod_starts(wanted, decision, state)
    if needs_new_pods and not _awaits_command(wanted):
        return HoldEvent.MUST_ROLL
    if _cannot_be_pulled(wanted, now) or _steps_have_ended(wanted, decision, state, now):
        return HoldEvent.MUST_ROLL
    if not (_awaits_valid_spec(wanted) or _awaits_new_pod(wanted, state.standings)):
        if _nothing_goes_hot(wanted):
            return HoldEvent.MUST_ROLL
        if _is_left_to_rollout(wanted, state.standings):
            if not _awaits_command(wanted):
                return HoldEvent.MUST_ROLL
        elif _has_arrived(wanted, decision, state) and not wanted.images.open:
            # The node may report another stop signal when the pods have the image already.
            if process_change(wanted.image_facts, wanted.followed_image, wanted.image):
                return HoldEvent.MUST_ROLL
            return HoldEvent.NO_CHANGE if _old_pod_starts(wanted, now) else HoldEvent.DELIVERED
    overdue = is_overdue(wanted, state.status, state.standings, now)
    is_stuck = wanted.refusal is not None or (overdue and decision.goal is not Goal.WAIT)
    if is_stuck:
        return HoldEvent.STUCK
    return HoldEvent.PAUSE if _is_paused(wanted, decision, state) else HoldEvent.PROGRESS


def _has_used_label(wanted: Wanted) -> bool:
    """It counts like any other edit, because a Service may already wait for the new value. Only a
    Deployment rolls such a release in steps."""
    in_steps = wanted.delivery.can_roll_in_steps and wanted.spec.workload_ref.kind == "Deployment"
    return bool(wanted.seen.edit.used_label) and not in_steps


def _has_fix(wanted: Wanted, state: UpgradeState) -> bool:
    """Whether the template was edited during a halt. A version that an analysis or a person has
    rejected reaches no further pod unless one is down."""
    if not wanted.seen.workload.hold.is_edited:
        return False
    known = entry(state.status, state.status.rejected_revision)
    is_down = any(pod.keeps_crashing or pod.is_down for pod in wanted.pods)
    return is_down or not (known and known.reason in DECIDED)


def _is_paused(wanted: Wanted, decision: Decision, state: UpgradeState) -> bool:
    if decision.goal is not Goal.UPGRADE or not wanted.is_under_way(state.status):
        return decision.goal is Goal.WAIT
    steps, index = wanted.spec.strategy.steps, state.status.current_step_index
    return index < len(steps) and bool(steps[index].pause or steps[index].analysis)


def _failure(wanted: Wanted, decision: Decision, state: UpgradeState) -> str:
    """Why the held image was rejected; empty if it was not."""
    new, image, status = decision.rejection, wanted.held_image, state.status
    known = entry(status, new.revision if new else status.rejected_revision)
    if decision.goal not in AFTER_REJECTION or known is None or not wanted.seen.can_follow:
        return ""
    # While the next image is checked, the rejection of the one before is still in force.
    if not image or (known.image != image and wanted.refusal is not None):
        return ""
    what = f"{image} with {status.restart.cause}" if restart_of(known.revision) else image
    outcome = (
        "has failed, and may have migrated the data"
        if decision.goal is Goal.HALT
        else "was rolled back"
    )
    return f"{what} {outcome}: {new.message if new else known.message}"


def _steps_have_ended(
    wanted: Wanted, decision: Decision, state: UpgradeState, now: datetime
) -> bool:
    """Of a rolling update: every pod is replaced and proven, or the workload's controller can take
    an undo from here."""
    if wanted.seen.workload.hold.has_good_image:
        return not state.status.started.revision and bool(rolling_in_steps.unproven(wanted))
    is_on_way = state.in_steps and decision.goal is Goal.UPGRADE
    return is_on_way and window_is_over(wanted, state.status, now)


def _no_pod_starts(wanted: Wanted, decision: Decision, state: UpgradeState) -> bool:
    """Whether every pod fails before its app runs, as in an init container, with the image that the
    hold would also give its successor. No step and no hot upgrade brings the fix to such a pod."""
    status = state.status
    has_steps_left = status.current_step_index < len(wanted.spec.strategy.steps)
    if decision.goal is not Goal.UPGRADE or has_steps_left or status.started.revision:
        return False
    return bool(state.standings) and all(
        standing is Standing.ABSENT
        and pod.keeps_crashing
        and not (pod.started or pod.is_ending or pod.origin == wanted.held_image)
        for pod, standing in state.standings
    )


def _awaits_new_pod(wanted: Wanted, standings: Standings) -> bool:
    """Whether no pod runs, because the only one is replaced: by a step, or after a failure."""
    workload = wanted.seen.workload
    if (
        wanted.status.started.revision
        and wanted.follows_workload
        and workload.replicas != 0
        and not workload.hold.is_edited
        and all(pod.is_ending or not pod.started or pod.keeps_crashing for pod in wanted.pods)
    ):
        return True
    if any(standing is not Standing.ABSENT for _, standing in standings) or workload.replicas == 0:
        return False
    has_begun = workload.hold.replaced > 0 or workload.hold.state.goes_on
    is_followed = bool(wanted.followed_image) and not _is_edited_since(workload.hold)
    return has_begun and is_followed and wanted.delivery.can_roll_in_steps


def _awaits_valid_spec(wanted: Wanted) -> bool:
    """Whether the refused spec has steps or an analysis, which the workload's own rollout would
    skip. Helm creates routes and analysis templates after the HotUpgrade."""
    seen, refusal = wanted.seen, wanted.refusal
    if refusal is None or not wanted.pods:
        return False
    is_invalid = refusal.reason in (Reason.INVALID_SPEC, Reason.ROUTE_NOT_FOUND)
    hold = seen.workload.hold
    is_undone = hold.has_good_image and not hold.new_settings
    follows = seen.can_follow and follows_workload(seen.spec.artifact)
    return refusal.unwatched or (is_invalid and follows and is_gated(seen.spec) and not is_undone)


def _old_pod_starts(wanted: Wanted, now: datetime) -> bool:
    """After the release it would count as updated, and serve the old version for a while."""
    restart = wanted.status.restart.number if wanted.seen.workload.hold.new_settings else 0
    return any(
        not (pod.started or pod.terminating)
        and (pod.origin != wanted.held_image or pod.restart < restart)
        and seconds_since(pod.created, now) < START_SECONDS
        for pod in wanted.pods
    )


def _cannot_be_pulled(wanted: Wanted, now: datetime) -> bool:
    """New pods may get the image all the same: from a mirror that a webhook sets, or because their
    nodes have it. If they do not, the rollout waits as it would without hotupgrade."""
    if wanted.refusal is None or wanted.refusal.reason is not Reason.IMAGE_UNAVAILABLE:
        return False
    if not may_roll(wanted.spec) or wanted.seen.workload.hold.has_good_image:
        return False
    return any(
        (each.type, each.reason) == (ConditionType.STALLED, Reason.IMAGE_UNAVAILABLE)
        and seconds_since(each.last_transition_time, now) >= PULL_SECONDS
        for each in wanted.status.conditions
    )


def _nothing_goes_hot(wanted: Wanted) -> bool:
    """Without a followed image, the HotUpgrade names another artifact, or its spec is refused."""
    hold = wanted.seen.workload.hold
    restarts = wanted.follows_workload and hold.record and hold.record.good_settings
    return not wanted.pods or not (wanted.followed_image or restarts) or _is_edited_since(hold)


def _is_edited_since(hold: Hold) -> bool:
    """Whether the template has a change that neither a hot upgrade nor the steps bring."""
    return hold.is_edited and not hold.rolls


def _awaits_command(wanted: Wanted) -> bool:
    """New pods need the image's command to get a launcher."""
    may_wait = wanted.status.ready_pods or (wanted.refusal and wanted.refusal.ends_hold)
    return bool(may_wait) and any(each.of_command for each in wanted.images.open)


def _has_arrived(wanted: Wanted, decision: Decision, state: UpgradeState) -> bool:
    """Whether every pod runs the template's image with its settings, and that is stable."""
    hold, target, restart = wanted.seen.workload.hold, decision.target, wanted.status.restart
    present = {standing for _, standing in state.standings} - {Standing.ABSENT}
    if present != {Standing.DONE} or target.revision != state.status.stable_revision:
        return False
    is_restarted = restart_of(target.revision) == restart.number
    if hold.new_settings and not (is_restarted and hold.new_settings.digest == restart.template):
        return False
    if wanted.refusal is None:
        return decision.goal is Goal.UPGRADE and target.image == wanted.followed_image
    # The way back needs no registry: the pods run this image already.
    is_back = hold.has_good_image and target.image in ("", wanted.held_image)
    return is_back and not wanted.refusal.temporary


def _is_left_to_rollout(wanted: Wanted, standings: Standings) -> bool:
    """Whether an image that no pod has checked yet comes by the workload's own rollout. That is so
    if two processes must not overlap, or if no pod has a launcher that responds: it may be the
    fix for that."""
    if wanted.refusal is None or not wanted.refusal.temporary:
        return False
    if wanted.refusal.ends_hold:
        return True
    started = [(pod, where) for pod, where in standings if where is not Standing.ABSENT]
    if not started:
        return True
    if not may_roll(wanted.spec) or any(pod.responds for pod, _ in started):
        return False
    return any(not pod.injected or pod.needs_replacement for pod, _ in started)
