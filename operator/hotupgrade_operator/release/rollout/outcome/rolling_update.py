"""Decides what the memory keeps of a rolling update.

delivery/replace/rolling.py decides when one is due.

As for `kubectl rollout status`, it ends when its last pod is ready. The workload does not show one
whose old pods are gone, as with Recreate. If it were forgotten then, a pipeline would succeed with
the first of several pods. `next_state` has the transitions of status.rollingUpdate:

    NOT_BEGUN --> BEGUN --> AWAITS_LAST_POD --> OVER
"""

from datetime import datetime

from msgspec.structs import replace

from hotupgrade_api.resource_status import RollingUpdate, Rollout
from hotupgrade_operator.objects.records.hold import HoldState
from hotupgrade_operator.release.delivery.checks.image_process import moved_tag
from hotupgrade_operator.release.delivery.checks.table import is_gated
from hotupgrade_operator.release.delivery.replace import missed_injection, rolling
from hotupgrade_operator.release.delivery.replace.rolling import Replacement
from hotupgrade_operator.release.model.actions import ReplaceMissed, StartRollingUpdate
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.revisions import is_rejected
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.rollout.decision import AFTER_REJECTION, Goal
from hotupgrade_operator.release.rollout.outcome.completion import is_scaled_to_zero, replaces_pods
from hotupgrade_operator.release.rollout.plan import Plan


def with_request(wanted: Wanted, plan: Plan, now: datetime) -> Memory:
    """Records the operator's own rolling update, and which version its pods start."""
    is_seen = plan.replacement in rolling.BEGUN
    return replace(
        wanted.memory,
        fallback_revision=_fallback_revision(wanted, plan),
        rolled_token=plan.fallback.token if plan.fallback and is_seen else "",
        rollout=_rollout(wanted, plan, now),
    )


def next_state(wanted: Wanted, plan: Plan, complete: bool) -> RollingUpdate:
    """`wanted` remembers the plan's result, and `plan.memory` the state before it."""
    memory = wanted.memory
    workload = wanted.seen.workload
    is_refused = is_rejected(memory, memory.rejected_revision, wanted.generation)
    goes_forward = wanted.is_accepted and not (is_refused and memory.rejected_revision)
    rolls = goes_forward and _rolls(wanted, plan, complete)
    # If the watch of pods is late, it still shows the last old pod as ready.
    are_ready = min(memory.ready_pods, workload.ready_pods) >= (workload.replicas or 0)
    if not (complete and are_ready) and _belongs_to_release(wanted, plan, rolls, complete):
        return RollingUpdate.AWAITS_LAST_POD
    if rolls:
        return RollingUpdate.BEGUN
    is_over = goes_forward and complete and memory.ready_pods and not wanted.release.holds_rollout
    return RollingUpdate.OVER if is_over else RollingUpdate.NOT_BEGUN


def known_template(wanted: Wanted, plan: Plan, *, has_arrived: bool) -> str:
    """A held template counts only when the pods have it: a person may end the hold before. For a
    named version, an edit counts when it has rolled out, or when a version has failed with it."""
    workload, before = wanted.seen.workload, plan.memory.known_template
    if not wanted.follows_workload:
        is_open = before and workload.rolling and plan.rejection is None
        return before if is_open else workload.own_template_digest
    is_held = wanted.release.holds_rollout and not has_arrived
    return before if is_held else workload.template_digest


def is_fallback_under_way(wanted: Wanted, plan: Plan) -> bool:
    """Returns whether pods are replaced at the operator's request, and no pause keeps them."""
    is_paused = plan.goal is Goal.WAIT or wanted.awaits_promotion
    takes_steps = plan.replacement is Replacement.IN_STEPS and not (is_paused or plan.overdue)
    return takes_steps or plan.replacement in rolling.BY_CONTROLLER


def awaits_controller(wanted: Wanted) -> bool:
    """Returns whether the workload only seems to roll: its controller has not seen the last change,
    which asks for no new pod. That is so after each hot release, because the webhook has kept the
    observed generation one behind."""
    return wanted.seen.workload.only_unobserved and has_stable_template(wanted)


def has_stable_template(wanted: Wanted) -> bool:
    """The generation cannot tell: that of a Deployment also rises with the hold's annotations."""
    return wanted.memory.last_stable_image == wanted.app.image and not wanted.seen.edit.fields


def _rolls(wanted: Wanted, plan: Plan, complete: bool) -> bool:
    """Returns whether pods are being replaced, or are about to be."""
    if complete:
        return bool(moved_tag(wanted.image_facts))
    if is_fallback_under_way(wanted, plan):
        return True
    if replaces_pods(wanted):
        ends_hold = plan.memory.rolling_update == RollingUpdate.NOT_BEGUN
        return not (ends_hold and awaits_controller(wanted))
    return wanted.follows_workload and plan.waits_for_rollout


def _belongs_to_release(wanted: Wanted, plan: Plan, rolls: bool, complete: bool) -> bool:
    """Returns whether the release includes a rolling update. If the controller has replaced the
    pods while no operator ran, the only sign is an unknown template or a stale hold."""
    before, workload, last = plan.memory, wanted.seen.workload, plan.memory.rolling_update
    has_begun, is_awaited = last == RollingUpdate.BEGUN, last == RollingUpdate.AWAITS_LAST_POD
    if not wanted.follows_workload:  # only the operator's own rolling update is a part of it
        is_same_spec = before.observed_generation == wanted.seen.generation
        return is_same_spec and (is_awaited or (has_begun and complete))
    is_new = wanted.image.refused and (before.image != wanted.image or last != RollingUpdate.OVER)
    if has_begun or (complete and is_new):
        return True
    if wanted.release.holds_rollout:
        return is_awaited and (rolls or complete)
    has_old_pods = workload.rolling and not workload.only_unobserved
    is_unknown = before.known_template not in ("", workload.template_digest)
    return is_awaited or has_old_pods or is_unknown or workload.hold.state is HoldState.STALE


def _fallback_revision(wanted: Wanted, plan: Plan) -> str:
    """Returns the revision that new pods boot during a rolling update, or while the workload has no
    pods. It is empty if they boot the stable one. It is written before the rolling update starts,
    so that every new pod finds it."""
    before = plan.memory
    if plan.goal is Goal.KEEP:
        return before.fallback_revision
    target = plan.target.revision
    # Steps and an analysis need pods of the stable revision to compare with.
    if plan.goal is Goal.UPGRADE and is_scaled_to_zero(wanted) and not is_gated(wanted.spec):
        return "" if target == before.stable_revision else target
    if plan.goal in AFTER_REJECTION or target == before.stable_revision:
        return ""
    # A pod that a user deletes gets the version, unless its successor has an earlier template.
    is_manual = plan.replacement is Replacement.NEEDS_USER and not wanted.seen.workload.is_staged
    is_next = plan.replacement is Replacement.DUE or is_manual
    rolls = plan.replacement in rolling.BEGUN or (is_next and plan.goal is Goal.UPGRADE)
    # It stays until the revision is stable, because the workload may create pods at any time.
    return target if rolls or before.fallback_revision == target else ""


def _rollout(wanted: Wanted, plan: Plan, now: datetime) -> Rollout:
    """Includes the rolling update that begins now, because the status is written before it."""
    seen = wanted.seen
    for action in plan.actions:
        if isinstance(action, StartRollingUpdate):
            return rolling.begun(seen.workload, plan.memory.rollout, action.token, now)
        if isinstance(action, ReplaceMissed) and plan.fallback:
            return missed_injection.begun(plan.memory.rollout, plan.fallback.token, now)
    if missed_injection.has_helped(wanted):
        return Rollout()
    return rolling.current(seen.workload, plan.memory.rollout, plan.memory.rollout.token)
