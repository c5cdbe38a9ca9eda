"""Decides when the operator ends the hold of a rollout, and what the hold reports until then.

A hold that ends too early lets the workload roll out a version that is unproven or rejected. One
that ends too late keeps a fix from the pods. `event` has the table of rules. A StartRollingUpdate
of delivery/replace/rolling.py ends a hold too, in the same write. objects/records/hold.py has the
states.
"""

from collections.abc import Callable
from dataclasses import dataclass

from hotupgrade_api.plain_text import one_line
from hotupgrade_api.revision import restart_of
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.objects.records.hold import Hold, HoldEvent, HoldState, next_state
from hotupgrade_operator.release.delivery.checks.image_process import why_process_differs
from hotupgrade_operator.release.delivery.checks.table import is_gated
from hotupgrade_operator.release.delivery.hot.image_copy import PULL_SECONDS
from hotupgrade_operator.release.delivery.replace import rolling_in_steps, wrong_image
from hotupgrade_operator.release.model.actions import ReleaseWorkload, ReportHold
from hotupgrade_operator.release.model.causes import NO_CAUSE, Cause, CauseId
from hotupgrade_operator.release.model.condition import DELIBERATE_REJECTIONS
from hotupgrade_operator.release.model.image_source import follows_workload
from hotupgrade_operator.release.model.resolution import Invalid, PullingForRollout, Unavailable
from hotupgrade_operator.release.model.revisions import entry, last_rejected
from hotupgrade_operator.release.model.wanted import Release, Wanted
from hotupgrade_operator.release.pods.rollout_state import RolloutState
from hotupgrade_operator.release.pods.stability import starts_soon
from hotupgrade_operator.release.rollout.decision import AFTER_REJECTION, Decision, Goal
from hotupgrade_operator.release.rollout.pace import steps
from hotupgrade_operator.release.rollout.rejection import is_overdue
from hotupgrade_operator.release.wanted import recovery

MAX_REASON_CHARACTERS = 500


def actions(
    wanted: Wanted, decision: Decision, replaced: int
) -> list[ReleaseWorkload | ReportHold]:
    """Ends or reports the hold. `replaced` pods are to be created with its image."""
    hold = wanted.seen.workload.hold
    if hold.state is HoldState.FREE:
        return []
    rollout = _HeldRollout(wanted, decision, hold)
    event = rollout.event() if wanted.release.holds_rollout else HoldEvent.NO_CHANGE
    after = next_state(hold.state, event)
    if event is HoldEvent.FALL_BACK:
        restored = wrong_image.restored_in_hold(wanted)
        return [ReleaseWorkload(upgraded=False, cause=rollout.fallback_cause(), outdated=restored)]
    if after is HoldState.FREE:
        return [ReleaseWorkload(upgraded=event is HoldEvent.DELIVERED)]
    goes_back = after is HoldState.FAILED and decision.goal is Goal.ROLL_BACK
    # If more than the image has changed, only a Deployment still has the good template. For another
    # workload, the guard would refuse every new pod.
    has_good_template = not hold.rolls or wanted.kind.has_replica_sets
    # The guard would also give the good image to the replacement of a pod that no operator has
    # seen, whose data may be newer. And nothing shows which pods an empty Deployment had before its
    # guard.
    is_empty = wanted.kind.has_replica_sets and not (wanted.pods or hold.is_guarded)
    can_guard = has_good_template and not (is_empty or wanted.seen.workload.may_have_missed_pod)
    is_guarded = goes_back and can_guard and wanted.delivery.keeps_data
    report = Hold(after, failure=rollout.failure(), replaced=replaced, is_guarded=is_guarded)
    last = Hold(
        hold.state, failure=hold.failure, replaced=hold.replaced, is_guarded=hold.is_guarded
    )
    has_changed = event is not HoldEvent.NO_CHANGE and report != last
    return [ReportHold(hold.record.image, report)] if hold.record and has_changed else []


@dataclass(frozen=True)
class _HeldRollout:
    """The rules for one held rollout. Their conditions come after `event`, in the order of its
    table."""

    wanted: Wanted
    decision: Decision
    hold: Hold

    def event(self) -> HoldEvent:
        """The first rule that applies decides. FALL_BACK and DELIVERED end the hold."""
        wanted, stays = self.wanted, self.progress()
        rules: tuple[tuple[Callable[[], object], HoldEvent], ...] = (
            (self.edit_may_fix_halt, HoldEvent.FALL_BACK),
            (self.failure, HoldEvent.REJECTED),
            (lambda: recovery.lacks_rejection(wanted), HoldEvent.NO_CHANGE),
            (lambda: recovery.awaits_adoption(wanted), stays),
            (self.changes_used_label, HoldEvent.FALL_BACK),
            (self.no_pod_starts, HoldEvent.FALL_BACK),
            (self.cannot_be_pulled, HoldEvent.FALL_BACK),
            (self.steps_are_undone, HoldEvent.FALL_BACK),
            (self.steps_have_passed, HoldEvent.FALL_BACK),
            (self.awaits_valid_spec, stays),
            (self.awaits_new_pod, stays),
            (self.nothing_goes_hot, HoldEvent.FALL_BACK),
            (self.rolls_without_check, HoldEvent.FALL_BACK),
            (self.is_not_delivered, stays),
            (self.changes_process, HoldEvent.FALL_BACK),
            (self.old_pod_starts, HoldEvent.NO_CHANGE),
        )
        return next((event for applies, event in rules if applies()), HoldEvent.DELIVERED)

    def progress(self) -> HoldEvent:
        """Returns what a hold reports while it stays."""
        wanted, goal = self.wanted, self.decision.goal
        if goal is Goal.WAIT:
            return HoldEvent.PAUSE
        if not wanted.is_accepted or is_overdue(wanted, self.decision.rollout_states):
            return HoldEvent.STUCK
        is_paused = goal is Goal.UPGRADE and wanted.is_under_way and steps.step_waits(wanted)
        return HoldEvent.PAUSE if is_paused else HoldEvent.PROGRESS

    def edit_may_fix_halt(self) -> bool:
        """The template was edited during a halt. A version that an analysis or a person has
        rejected reaches no further pod unless one is down."""
        if self.decision.goal is not Goal.HALT or not self.hold.is_edited or self.awaits_command:
            return False
        known = last_rejected(self.wanted.memory)
        is_down = any(pod.keeps_crashing or pod.is_down for pod in self.wanted.pods)
        return is_down or not (known and known.reason in DELIBERATE_REJECTIONS)

    def failure(self) -> str:
        """Returns why the image was rejected; empty if it was not. The rollout then stays held,
        whatever happens to the pods or to the rest of the template."""
        wanted, goal, image = self.wanted, self.decision.goal, self.wanted.image_of_hold
        known = entry(wanted.memory, wanted.target.revision)
        if goal not in AFTER_REJECTION or known is None or not wanted.seen.can_follow:
            return ""
        # While the next image is checked, the rejection of the previous image is still in force.
        if not image or (known.image != image and not wanted.is_accepted):
            return ""
        restart = f" with {wanted.memory.restart.cause}" if restart_of(known.revision) else ""
        halted = "has failed, and may have migrated the data"
        outcome = halted if goal is Goal.HALT else "was rolled back"
        why = (self.decision.rejection or known).message
        return one_line(f"{image}{restart} {outcome}: {why}")[:MAX_REASON_CHARACTERS]

    def changes_used_label(self) -> bool:
        """A Service may already wait for the label's new value. Only a Deployment rolls such a
        release in steps."""
        in_steps = self.wanted.delivery.can_roll_in_steps and self.wanted.kind.has_replica_sets
        return bool(self.wanted.seen.edit.used_label) and not (in_steps or self.awaits_command)

    def no_pod_starts(self) -> bool:
        """Every pod fails before its app runs, as in an init container, with the image that the
        hold would also give its successor. No step and no hot upgrade brings the fix to it."""
        wanted, decision = self.wanted, self.decision
        if decision.goal is not Goal.UPGRADE or wanted.step or wanted.memory.touched.revision:
            return False
        if not wanted.pods or decision.rollout_states.present or self.awaits_command:
            return False
        old = (pod for pod in wanted.active_pods if pod.origin != wanted.image_of_hold)
        return sum(pod.keeps_crashing and not pod.runs for pod in old) == len(wanted.pods)

    def cannot_be_pulled(self) -> bool:
        """Running pods cannot pull the image, but new pods may still get it: from a mirror that a
        webhook sets, or because their nodes have it. If they do not, the rollout waits as it would
        without hotupgrade."""
        wanted = self.wanted
        may_roll = wanted.release is Release.NEW_IMAGE and wanted.spec.strategy.may_roll
        is_late = seconds_since(wanted.memory.image_unavailable_since, wanted.now) >= PULL_SECONDS
        return may_roll and is_late and isinstance(wanted.resolution, Unavailable)

    def steps_are_undone(self) -> bool:
        """The user has undone a release that rolls in steps, before it has touched data. The
        workload's controller can replace its pods from here."""
        is_safe = self.wanted.release.has_good_image and not self.wanted.memory.touched.revision
        return is_safe and bool(rolling_in_steps.unproven_pods(self.wanted))

    def steps_have_passed(self) -> bool:
        """A release that rolls in steps has replaced every pod, and its rollback window is over."""
        is_on_way = self.decision.in_steps and self.decision.goal is Goal.UPGRADE
        is_new = self.wanted.release is Release.NEW_IMAGE
        return is_new and is_on_way and steps.window_is_over(self.wanted)

    def awaits_valid_spec(self) -> bool:
        """The invalid spec has steps or an analysis, which the workload's own rollout would skip.
        Helm creates routes and analysis templates after the HotUpgrade."""
        seen, found = self.wanted.seen, self.wanted.resolution
        if not (isinstance(found, Invalid) and self.wanted.pods):
            return False
        has_gates = seen.can_follow and follows_workload(seen.spec.artifact) and is_gated(seen.spec)
        return found.unwatched or (has_gates and self.wanted.release is not Release.UNDO)

    def awaits_new_pod(self) -> bool:
        """No pod runs, because the only pod is being replaced: after a failure, or by a step. Or
        all pods still start, as after a restore, and a rolling update would skip the steps."""
        wanted, hold = self.wanted, self.hold
        if wanted.seen.workload.replicas == 0:
            return False
        has_started = wanted.memory.touched.revision and wanted.follows_workload
        are_down = all(pod.keeps_crashing or not pod.runs for pod in wanted.active_pods)
        if has_started and are_down and not hold.is_edited:
            return True
        if self.decision.rollout_states.present or self.is_edited or not wanted.followed_image:
            return False
        has_begun = hold.replaced > 0 or hold.state.is_in_progress
        starting = (pod for pod in wanted.live_pods if pod.may_become_ready)
        starts = any(pod.is_being_restored or starts_soon(pod, wanted.now) for pod in starting)
        return (has_begun or starts) and wanted.delivery.can_roll_in_steps

    def nothing_goes_hot(self) -> bool:
        """There is no pod, the template has changed too much, or no valid spec follows it."""
        wanted, record = self.wanted, self.hold.record
        restarts = wanted.follows_workload and record and record.good_settings
        return not wanted.pods or self.is_edited or not (wanted.followed_image or restarts)

    def rolls_without_check(self) -> bool:
        """No running pod will check the image: two processes must not overlap, no pod runs, or none
        has a launcher that responds. The image may be the fix for that."""
        wanted, started = self.wanted, self.decision.rollout_states.present
        if not wanted.is_pulling or self.awaits_command:
            return False
        if isinstance(wanted.resolution, PullingForRollout) or not started:
            return True
        if not wanted.spec.strategy.may_roll or any(pod.responds for pod in started):
            return False
        return any(not pod.injected or pod.needs_replacement for pod in started)

    def is_not_delivered(self) -> bool:
        """Some pod lacks the template's image or settings, or those are not stable yet."""
        wanted, target, rollout_states = (
            self.wanted,
            self.decision.target,
            self.decision.rollout_states,
        )
        are_done = 0 < rollout_states.number(RolloutState.DONE) == len(rollout_states.present)
        is_stable = target.revision == wanted.memory.stable_revision
        if not (are_done and is_stable) or wanted.is_pulling or wanted.images.open:
            return True
        restart, settings = wanted.memory.restart, self.hold.new_settings
        is_restarted = restart_of(target.revision) == restart.number
        if settings and not (is_restarted and settings.digest == restart.template):
            return True
        if wanted.is_accepted:
            return self.decision.goal is not Goal.UPGRADE or target.image != wanted.followed_image
        # An undo needs no registry, because the pods already run this image.
        return not (wanted.release.has_good_image and target.image in ("", wanted.image_of_hold))

    def changes_process(self) -> str:
        """A node may report another stop signal only when the pods have the image already."""
        wanted = self.wanted
        return why_process_differs(wanted.image_facts, wanted.followed_image, wanted.image)

    def old_pod_starts(self) -> bool:
        """A pod with the old image or settings is starting. After the hold, that pod would count as
        updated, and serve the old version."""
        wanted = self.wanted
        restart = wanted.memory.restart.number if self.hold.new_settings else 0
        starting = (p for p in wanted.pods if starts_soon(p, wanted.now) and not p.terminating)
        return any(pod.origin != wanted.image_of_hold or pod.restart < restart for pod in starting)

    def fallback_cause(self) -> Cause:
        """Says what has ended the hold, because nothing shows that afterwards. The result is empty
        if the status already has an obstacle."""
        wanted, found = self.wanted, self.wanted.resolution
        if wanted.image.refused and wanted.image.ref == wanted.app.image:
            return NO_CAUSE
        if self.hold.is_edited:
            cause = (
                CauseId.EDIT_DURING_HALT if self.edit_may_fix_halt() else CauseId.TEMPLATE_CHANGED
            )
            edit = wanted.seen.edit.text or "spec.template has changed in more than the image"
            return Cause(cause, edit)
        if isinstance(found, Unavailable) and self.cannot_be_pulled():
            return Cause(CauseId.CANNOT_PULL, found.message)
        if not (started := self.decision.rollout_states.present):
            return Cause(CauseId.NO_RUNNING_POD, "no pod ran its app, so none could be upgraded")
        if not wanted.follows_workload:
            text = found.message if isinstance(found, Invalid) else "spec.artifact follows no image"
            return Cause(CauseId.IMAGE_NOT_FOLLOWED, text)
        if wanted.is_pulling and not any(pod.responds for pod in started):
            if unresponsive := next((pod for pod in started if pod.injected), None):
                return Cause(
                    CauseId.NO_RESPONSE,
                    f"{unresponsive.name} does not respond: {unresponsive.reason}",
                )
            return Cause(CauseId.NO_LAUNCHER, f"{started[0].name} has no launcher")
        return Cause(CauseId.COMMAND_CHANGED, self.changes_process())

    @property
    def is_edited(self) -> bool:
        """The template has a change that neither a hot upgrade nor the steps bring."""
        return self.hold.is_edited and not self.hold.rolls

    @property
    def awaits_command(self) -> bool:
        """New pods need the image's command to get a launcher, so their rollout waits for it."""
        wanted = self.wanted
        may_wait = wanted.memory.ready_pods or isinstance(wanted.resolution, PullingForRollout)
        return bool(may_wait) and wanted.images.awaits_command
