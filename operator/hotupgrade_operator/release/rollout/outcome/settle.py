"""Plan -> Outcome: decides the next memory, and whether the upgrade is complete.

This step runs after the features, because they may withhold actions. The status only describes the
outcome.
"""

from dataclasses import dataclass

from msgspec.structs import replace

from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource_status import Rollout, Weights
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.delivery.checks.table import is_gated
from hotupgrade_operator.release.delivery.data import named_version
from hotupgrade_operator.release.delivery.data.failed_start import halted_template
from hotupgrade_operator.release.delivery.hot.image_check import has_check_pods
from hotupgrade_operator.release.delivery.replace import missed_injection, rolling
from hotupgrade_operator.release.delivery.replace.rolling import BEGUN, Replacement
from hotupgrade_operator.release.model import revisions
from hotupgrade_operator.release.model.actions import (
    ReplaceUninjectedPods,
    StartRollingUpdate,
    StartUpgrade,
)
from hotupgrade_operator.release.model.image_source import follows_workload, tag_of
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted
from hotupgrade_operator.release.pods.rollout_state import IN_FLIGHT, RolloutState
from hotupgrade_operator.release.pods.second_process import identity_sign
from hotupgrade_operator.release.rollout.decision import AFTER_REJECTION, MOVES_PODS, Goal
from hotupgrade_operator.release.rollout.outcome import completion
from hotupgrade_operator.release.rollout.pace.stable_versions import next_stable_images
from hotupgrade_operator.release.rollout.pace.step_share import (
    AFTER_SWITCH,
    count_switched,
    lost_in_flight,
)
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.wanted.spec import same_apply
from hotupgrade_operator.release.wanted.spec.spec_in_force import encode_spec

MAX_IN_FLIGHT = 500


@dataclass(frozen=True)
class Outcome:
    wanted: Wanted  # with the next memory, which is stored before any action
    plan: Plan
    is_complete: bool  # every pod runs the plan's target
    has_wanted_version: bool  # and the target is the wanted version


def settle(wanted: Wanted, plan: Plan) -> Outcome:
    wanted = _with_observation(wanted.using_memory(plan.memory), plan)
    since = plan.memory.progressed_at if _progress(wanted.memory) == _progress(plan.memory) else ""
    wanted = wanted.using_memory(_with_verdict(wanted, plan))
    complete = completion.is_complete(wanted, plan)
    has_version = complete and completion.has_wanted_version(wanted, plan)
    is_done = complete and wanted.memory.stable_revision == plan.target.revision
    # progressDeadlineSeconds does not run while nothing has to change.
    moves = plan.goal in MOVES_PODS and not (complete or completion.is_scaled_to_zero(wanted))
    wanted = wanted.with_memory(
        stable_images=next_stable_images(wanted, upgraded=is_done and plan.goal is Goal.UPGRADE),
        progressed_at=(since or format_time(wanted.now)) if moves else "",
        going_back=wanted.memory.going_back and not is_done,
        rolling_update=completion.next_rolling_update(wanted, plan, complete).value,
        known_template=_known_template(wanted, plan, has_version=has_version),
        data_revision=named_version.data_revision(wanted),
        unrecorded_revision=named_version.unrecorded_revision(wanted),
    )
    return Outcome(wanted, plan, complete, has_version)


def _with_observation(wanted: Wanted, plan: Plan) -> Wanted:
    """Adds what later reconciles and the webhooks must know of this one."""
    seen, memory = wanted.seen, wanted.memory
    is_update = memory.update_revision == plan.target.revision
    is_halted = plan.goal is Goal.HALT and not follows_workload(seen.spec.artifact)
    return wanted.with_memory(
        observed_generation=seen.generation,
        accepted_generation=wanted.generation,
        accepted_spec=encode_spec(wanted.spec) if wanted.is_accepted else memory.accepted_spec,
        defaults=seen.defaults or memory.defaults,
        update_version=plan.target.version if is_update else memory.update_version,
        halted_template=halted_template(wanted) if is_halted else "",
        image=wanted.image,
        image_configs=list(wanted.images.configs),
        image_command=wanted.images.image_command,
        image_version=_image_version(wanted),
        inspecting=wanted.images.is_busy or has_check_pods(seen, plan.actions),
        identity_sign=identity_sign(seen),
        updated_pods=count_switched(plan.rollout_states),
        ready_pods=sum(pod.ready for pod in wanted.active_pods),
        weights=_weights(wanted, plan),
        in_flight=_in_flight(wanted, plan),
        fallback_revision=_fallback_revision(wanted, plan),
        rolled_token=plan.fallback.token if plan.fallback and plan.replacement in BEGUN else "",
        rollout=_rollout(wanted, plan),
    )


def _with_verdict(wanted: Wanted, plan: Plan) -> Memory:
    """Records that a version is tried, rejected or stable."""
    memory, time, limit = wanted.memory, format_time(wanted.now), wanted.spec.revision_history_limit
    if plan.rejection is not None:
        memory = revisions.record_rejection(memory, plan.rejection, wanted.generation, time)
    if plan.goal in (Goal.UPGRADE, Goal.WAIT):
        if not plan.waits_for_rollout and memory.stable_revision != plan.target.revision:
            memory = revisions.record_attempt(memory, plan.target, time, limit)
        memory = revisions.update_entry_names(memory, plan.target)
    elif plan.goal is Goal.HALT and wanted.is_accepted and not wanted.follows_workload:
        # New pods start the halted version, so they need its corrected URL.
        memory = revisions.update_entry_names(memory, wanted.target)
    if plan.proven is not None:
        memory = revisions.record_stable(memory, plan.proven, time, limit)
        memory = replace(memory, fallback_revision="")  # new pods boot the stable one
    return memory


def _progress(memory: Memory) -> tuple[object, ...]:
    upgraded = (memory.updated_pods, memory.weights, memory.fallback_revision)
    return (*upgraded, memory.rolled_token, memory.accepted_generation)


def _in_flight(wanted: Wanted, plan: Plan) -> list[str]:
    """Returns the UIDs of the pods whose upgrade has not ended yet. It includes those that begin
    now, because the status is written before the commands. The list is limited, because one missing
    pod among so many is harmless."""
    pods = plan.rollout_states.at(*IN_FLIGHT) + lost_in_flight(wanted.memory, plan.rollout_states)
    # While its sandbox starts again, a pod's label may still name the new version although it boots
    # the old one. It would count as done until its agent answers.
    pods += [pod for pod in wanted.live_pods if not pod.runs and pod.uid in wanted.memory.in_flight]
    for start in (action for action in plan.actions if isinstance(action, StartUpgrade)):
        # Until its next try has begun, a pod reports the last failure, which would count again.
        if not (start.pod.state is PodState.FAILED and start.pod.upgrade_to(start.target.revision)):
            pods.append(start.pod)
    return sorted({pod.uid for pod in pods})[:MAX_IN_FLIGHT]


def _fallback_revision(wanted: Wanted, plan: Plan) -> str:
    """Returns the revision that new pods boot during a rolling update, or while the workload has no
    pods. It is empty if they boot the stable one. It is written before the rolling update starts,
    so that every new pod finds it."""
    before, target = wanted.memory.fallback_revision, plan.target.revision
    if plan.goal is Goal.KEEP:
        return before
    if target == wanted.memory.stable_revision:
        return ""
    # Steps and an analysis need pods of the stable revision to compare with.
    is_empty = completion.is_scaled_to_zero(wanted) and not is_gated(wanted.spec)
    # The edit has ended every pod already, so no further rolling update is needed.
    is_empty |= wanted.comes_with_edit and same_apply.are_all_pods_terminating(wanted.seen)
    # A pod that a user deletes gets the version, unless its successor has an earlier template.
    is_manual = plan.replacement is Replacement.NEEDS_USER and not wanted.seen.workload.is_staged
    is_next = is_empty or is_manual or plan.replacement is Replacement.DUE
    rolls = plan.replacement in BEGUN or (is_next and plan.goal is Goal.UPGRADE)
    # The value stays until the revision is stable, because the workload may create pods at any
    # time.
    return target if rolls or before == target else ""


def _rollout(wanted: Wanted, plan: Plan) -> Rollout:
    """Includes the rolling update that begins now, because the status is written before it."""
    workload, last = wanted.seen.workload, wanted.memory.rollout
    for action in plan.actions:
        if isinstance(action, StartRollingUpdate):
            return rolling.record_start(workload, last, action.token, wanted.now)
        if isinstance(action, ReplaceUninjectedPods) and plan.fallback:
            return missed_injection.record_replacement(last, plan.fallback.token, wanted.now)
    if missed_injection.has_succeeded(wanted):
        return Rollout()
    return rolling.current_rollout(workload, last, last.token)


def _known_template(wanted: Wanted, plan: Plan, *, has_version: bool) -> str:
    """A held template counts only when the pods have it: a person may end the hold before. For a
    named version, an edit counts when it has rolled out, or when a version has failed with it."""
    workload = wanted.seen.workload
    if not wanted.follows_workload:
        before = same_apply.known_template(wanted.seen)
        # The apply that names the first version may have had its edit held, as a followed image.
        rolls_out = wanted.release is Release.NEW_IMAGE or same_apply.replaces_pods(wanted.seen)
        is_open = before and rolls_out and plan.rejection is None
        return before if is_open else workload.own_template_digest
    is_held = wanted.release.holds_rollout and not has_version
    return plan.memory.known_template if is_held else workload.template_digest


def _image_version(wanted: Wanted) -> str:
    """Names the revision `image` by its tag. The revision has no name while pods get another
    image."""
    template = tag_of(wanted.app.image)
    tags = set(map(tag_of, {pod.first_image for pod in wanted.active_pods if pod.first_image}))
    if wanted.release.holds_rollout or not wanted.app.image:
        return tags.pop() if len(tags) == 1 else ""
    return template if tags <= {template} else ""


def _weights(wanted: Wanted, plan: Plan) -> Weights:
    """Returns the route's weights if the operator controls one, and else the average of the pods.
    During and after a rollback, the new version is the rejected one."""
    update, rollout_states = plan.route, plan.rollout_states
    if update is None:
        done = 0 if plan.goal in AFTER_REJECTION else 100 * rollout_states.number(RolloutState.DONE)
        others = rollout_states.without(RolloutState.DONE).present
        total = done + sum(_share(pod, wanted.target.revision) for pod in others)
        update = total // max(len(rollout_states.present), 1)
    return Weights(stable=100 - update, update=update)


def _share(pod: AssessedPod, revision: str) -> int:
    """Returns the percentage of the pod's new connections that the revision gets."""
    if pod.state is PodState.HOLDING:
        old_share = 100 - pod.weight if pod.revision == revision else 0
        return pod.weight if pod.upgrade_to(revision) else old_share
    if pod.state in AFTER_SWITCH:
        return 100 if pod.upgrade_to(revision) else 0
    return 100 if pod.ready and pod.revision == revision else 0
