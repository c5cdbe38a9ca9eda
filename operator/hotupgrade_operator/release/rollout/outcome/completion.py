"""Decides when an upgrade is complete. A pipeline trusts the result, so it must not come early.

As for `kubectl rollout status`, a rolling update ends when its last pod is ready. The workload no
longer shows a rolling update once its old pods are gone, as with Recreate. If the operator forgot
the rolling update then, a pipeline would succeed with the first of several pods.
`next_rolling_update` has the transitions:

    NOT_BEGUN --> BEGUN --> AWAITS_LAST_POD --> OVER

Here `wanted` remembers the plan's result, and `plan.memory` the state before it.
"""

from hotupgrade_api.resource_status import RollingUpdate
from hotupgrade_api.revision import program_of
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.objects.records.hold import HoldState
from hotupgrade_operator.release.delivery.checks.image_process import token_for_moved_tag
from hotupgrade_operator.release.delivery.replace import rolling, wrong_image
from hotupgrade_operator.release.model.wanted import Release, Wanted
from hotupgrade_operator.release.pods.rollout_state import RolloutState
from hotupgrade_operator.release.pods.stability import is_missing_pods, starts_soon
from hotupgrade_operator.release.rollout.decision import Goal
from hotupgrade_operator.release.rollout.plan import Plan


def is_complete(wanted: Wanted, plan: Plan) -> bool:
    """Returns whether the target is stable, and every pod runs it; without pods, whether the next
    pod will.

    Terminating pods do not count. Nor do starting pods, unless they are about to serve an older
    version.
    """
    memory, rollout_states = wanted.memory, plan.rollout_states
    if (
        plan.goal is Goal.HALT
        or is_missing_pods(wanted)
        or count_left_behind(wanted)
        or lacks_label(wanted)
    ):
        return False
    if memory.awaits_verdict or _awaits_replica(wanted) or _old_pod_starts(wanted, plan):
        return False
    if _awaits_label(wanted, plan) or _own_rollout_continues(wanted, plan):
        return False
    if not rollout_states:
        boots = memory.fallback_revision or memory.stable_revision
        return is_scaled_to_zero(wanted) and boots == plan.target.revision
    if plan.fallback or replaces_pods(wanted) or memory.stable_revision != plan.target.revision:
        return False
    return 0 < rollout_states.number(RolloutState.DONE) == len(rollout_states.present)


def has_wanted_version(wanted: Wanted, plan: Plan) -> bool:
    """Returns whether the target of a complete upgrade is the version that the user wants."""
    memory = wanted.memory
    if plan.goal is Goal.KEEP or memory.stable_revision != plan.target.revision:
        return False
    if not wanted.follows_workload:
        return True
    if plan.goal is Goal.ROLL_BACK or (wanted.active_pods and not memory.ready_pods):
        return False
    # With OnDelete or a partition, pods keep the old image although no rollout is under way.
    replaced = not wanted.seen.workload.unrollable or memory.image_version != ""
    return bool(wanted.followed_image) or replaced


def next_rolling_update(wanted: Wanted, plan: Plan, complete: bool) -> RollingUpdate:
    memory, workload = wanted.memory, wanted.seen.workload
    is_refused = memory.rejected_revision and memory.rejected_generation == wanted.generation
    goes_forward = wanted.is_accepted and not is_refused
    rolls = goes_forward and _rolls(wanted, plan, complete)
    # If the watch of pods is late, it still shows the last old pod as ready.
    are_ready = min(memory.ready_pods, workload.ready_pods) >= (workload.replicas or 0)
    if not (complete and are_ready) and _includes_rolling_update(wanted, plan, rolls, complete):
        return RollingUpdate.AWAITS_LAST_POD
    if rolls or (memory.awaits_verdict and plan.memory.rolling_update == RollingUpdate.BEGUN):
        return RollingUpdate.BEGUN
    is_over = goes_forward and complete and memory.ready_pods and not wanted.release.holds_rollout
    return RollingUpdate.OVER if is_over else RollingUpdate.NOT_BEGUN


def replaces_pods(wanted: Wanted) -> bool:
    """Returns whether the workload's own rolling update delivers the followed image."""
    return wanted.follows_workload and wanted.seen.workload.rolling


def is_fallback_under_way(wanted: Wanted, plan: Plan) -> bool:
    """Returns whether pods are replaced at the operator's request, and no pause keeps them."""
    is_paused = plan.goal is Goal.WAIT or wanted.awaits_promotion
    return plan.is_rolling_update or (plan.in_steps and not (is_paused or plan.overdue))


def awaits_controller(wanted: Wanted) -> bool:
    """Returns whether the workload only seems to roll: its controller has not seen the last change,
    which asks for no new pod. That is so after each hot release, because the webhook has kept the
    observed generation one behind."""
    return wanted.seen.workload.only_unobserved and has_stable_template(wanted)


def has_stable_template(wanted: Wanted) -> bool:
    """Returns whether the pod template is the stable one. The workload's generation cannot show
    that, because a Deployment's generation also rises with the hold's annotations."""
    return wanted.memory.last_stable_image == wanted.app.image and not wanted.seen.edit.fields


def lacks_label(wanted: Wanted) -> bool:
    """Returns whether a named version can reach no pod, now or later. A followed image comes with
    the workload's own rollout."""
    seen = wanted.seen
    is_named = wanted.spec.artifact is not None and not wanted.follows_workload
    has_template = bool(seen.workload.containers) and not seen.workload.is_of_pod
    return is_named and has_template and not (seen.is_labelled or wanted.pods)


def is_scaled_to_zero(wanted: Wanted) -> bool:
    return wanted.seen.workload.replicas == 0 and not wanted.pods


def count_left_behind(wanted: Wanted) -> int:
    workload = wanted.seen.workload
    return workload.left_behind if wanted.follows_workload and not workload.rolling else 0


def has_pods_without_label(wanted: Wanted) -> bool:
    """The operator sees only pods with the label. Until the rollout that adds it has ended, the
    others lack the named version, and only their controller counts them."""
    workload, seen = wanted.seen.workload, [pod for pod in wanted.pods if not pod.terminating]
    is_named = wanted.spec.artifact is not None and not wanted.follows_workload
    has_more = workload.created_pods > len(seen) or workload.ready_pods > sum(p.ready for p in seen)
    return is_named and has_more and (workload.rolling or workload.left_behind > 0)


def _awaits_label(wanted: Wanted, plan: Plan) -> bool:
    """Returns whether pods without the label still lack the named version. The controller's counts
    may also just be out of date, so they do not revoke a success."""
    is_same_spec = plan.memory.observed_generation == wanted.seen.generation
    has_succeeded = is_same_spec and plan.memory.rolling_update == RollingUpdate.OVER
    return not has_succeeded and plan.goal is not Goal.ROLL_BACK and has_pods_without_label(wanted)


def _awaits_replica(wanted: Wanted) -> bool:
    """Each pod of a StatefulSet has its own data, so the others do not show that it will start."""
    memory = wanted.memory
    is_open = bool(wanted.seen.memory.touched.revision) or memory.has_open_release
    has_own_data = wanted.delivery.keeps_data and wanted.delivery.rules.is_ordered
    return is_open and has_own_data and memory.ready_pods < (wanted.seen.workload.replicas or 0)


def _old_pod_starts(wanted: Wanted, plan: Plan) -> bool:
    """A pod that was created during the release of a named version boots the previous version. For
    a followed image, the hold waits for such a pod. Its controller may count it before the watch of
    pods reports it."""
    if wanted.release is not Release.NAMED or not wanted.memory.has_open_release:
        return False
    is_unseen = wanted.seen.workload.created_pods > sum(not p.terminating for p in wanted.pods)
    since = plan.memory.progressed_at
    if is_unseen and since and seconds_since(since, wanted.now) < wrong_image.WATCH_SECONDS:
        return True
    starting = (pod for pod in wanted.live_pods if starts_soon(pod, wanted.now))
    return any(pod.boot_revision != program_of(plan.target.revision) for pod in starting)


def _own_rollout_continues(wanted: Wanted, plan: Plan) -> bool:
    """The operator may have started a rolling update just before the rejection. That rolling update
    still replaces the pods, although they have the stable version."""
    is_own = rolling.is_under_way(wanted) and not wanted.release.holds_rollout
    return is_own and plan.goal is Goal.ROLL_BACK


def _rolls(wanted: Wanted, plan: Plan, complete: bool) -> bool:
    """Returns whether pods are being replaced, or are about to be."""
    if complete:
        return bool(token_for_moved_tag(wanted.image_facts))
    if is_fallback_under_way(wanted, plan):
        return True
    if replaces_pods(wanted):
        ends_hold = plan.memory.rolling_update == RollingUpdate.NOT_BEGUN
        return not (ends_hold and awaits_controller(wanted))
    return wanted.follows_workload and plan.waits_for_rollout


def _includes_rolling_update(wanted: Wanted, plan: Plan, rolls: bool, complete: bool) -> bool:
    """If the controller has replaced the pods while no operator ran, the only sign is an unknown
    template or a stale hold."""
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
    # The status keeps the digest of a named version's template when `artifact` begins to follow.
    digests = ("", workload.template_digest, workload.own_template_digest)
    is_unknown = before.known_template not in digests
    return is_awaited or has_old_pods or is_unknown or workload.hold.state is HoldState.STALE
