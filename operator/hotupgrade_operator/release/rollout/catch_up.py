"""Phase 1 of a plan: brings the memory up to date with the spec, and with what has happened since.
Otherwise the plan would repeat a command, or go back to a version that is no longer stable.
"""

from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource_status import Rollout
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.delivery.data.data_versions import DataVersions
from hotupgrade_operator.release.delivery.data.failed_start import resume_after_halt
from hotupgrade_operator.release.delivery.replace.own_rollout import with_failed_revision
from hotupgrade_operator.release.delivery.replace.rolling_in_steps import unproven_pods
from hotupgrade_operator.release.model import revisions
from hotupgrade_operator.release.model.condition import DELIBERATE_REJECTIONS
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.revisions import last_accepted, last_rejected
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.image_programs import next_programs
from hotupgrade_operator.release.pods.rollout_state import (
    Attempt,
    RolloutState,
    find_rollout_states,
    lacked_resources,
)
from hotupgrade_operator.release.pods.stability import is_stable
from hotupgrade_operator.release.wanted.spec.same_apply import has_just_begun


def update_memory(wanted: Wanted, *, lacks_verdict: bool) -> Wanted:
    """`lacks_verdict` means that the error analysis may still reject the upgrade that the memory
    names."""
    wanted = DataVersions.of(wanted).wanted
    if not wanted.is_accepted:
        return wanted
    if _rejection_has_ended(wanted):
        wanted = wanted.using_memory(revisions.without_rejection(wanted.memory))
    wanted = wanted.using_memory(resume_after_halt(wanted))
    if not (lacks_verdict or wanted.memory.second_try.version):
        wanted = wanted.using_memory(_complete_previous_upgrade(wanted))
    if wanted.seen.generation != wanted.memory.accepted_generation and not wanted.is_rejected:
        wanted = _retry_after_edit(wanted)
    if _has_lost_stable_version(wanted):
        wanted = wanted.with_memory(attempt=wanted.memory.attempt + 1)
    wanted = wanted.with_memory(programs=next_programs(wanted, is_new=_is_new_release(wanted)))
    return wanted.using_memory(with_failed_revision(wanted))


def _has_lost_stable_version(wanted: Wanted) -> bool:
    """Returns whether a container has restarted with its image's program, as a container of 0.5.0
    does if the tag has moved. Its agent would ignore a command with the ID that it has carried
    out."""
    if wanted.target.revision != wanted.memory.stable_revision:
        return False
    present = Attempt(wanted, wanted.target).command_id().rpartition(".")[0]  # without the try
    lost = (p.upgrade_in(PodState.COMMITTED) for p in wanted.pods if p.agent and p.agent.superseded)
    return any(each and each.id.rpartition(".")[0] == present for each in lost)


def _is_new_release(wanted: Wanted) -> bool:
    has_begun = wanted.memory.update_revision == wanted.target.revision
    is_same_program = wanted.memory.has_stable_program(wanted.target.revision)
    return not is_same_program and (not has_begun or has_just_begun(wanted.memory, wanted.now))


def _complete_previous_upgrade(wanted: Wanted) -> Memory:
    """Records the previous revision as stable if the spec has changed just when the last pod got
    that revision. The revision needs its verdict first, because a rollback of the next revision
    returns to it."""
    memory, previous = wanted.memory, last_accepted(wanted.memory)
    decided = (wanted.target.revision, memory.stable_revision, memory.rejected_revision)
    if previous.revision in decided or unproven_pods(wanted):
        return memory
    if not is_stable(wanted, find_rollout_states(wanted, previous)):
        return memory
    limit = wanted.spec.revision_history_limit
    return revisions.record_stable(memory, previous, format_time(wanted.now), limit)


def _rejection_has_ended(wanted: Wanted) -> bool:
    """Returns whether the rejection no longer applies. A new image in a followed workload is like
    an edit of the spec: if the image that was rolled back is set again later, it is tried again. If
    a user has ended the hold, the pods run the rejected image."""
    memory, known = wanted.memory, last_rejected(wanted.memory)
    if not wanted.follows_workload or memory.rejected_revision in ("", wanted.target.revision):
        return False
    images = {container.image for container in wanted.seen.workload.containers}
    was_halted = memory.touched.revision == memory.rejected_revision  # an edit may be its fix
    if not (known and known.image in images) or wanted.release.holds_rollout or was_halted:
        return True
    # A pod has failed while the write that ends the hold was still in flight, for example from a
    # former leader. The rolling update then decides the result. Otherwise its success would be
    # reported as a rollback forever.
    return memory.rejection_follows_end_of_hold and known.reason not in DELIBERATE_REJECTIONS


def _retry_after_edit(wanted: Wanted) -> Wanted:
    """An edit of the spec may fix what stopped the upgrade, so what failed is tried once more."""
    memory, rollout_states = wanted.memory, find_rollout_states(wanted, wanted.target)
    if wanted.seen.workload.token != memory.rollout.token:
        wanted = wanted.with_memory(rollout=Rollout())
    short = filter(lacked_resources, rollout_states.at(RolloutState.WAITING))
    failed = {pod.uid for pod in (*rollout_states.at(RolloutState.FAILED), *short)}
    if memory.fallback_revision or not failed:
        return wanted
    in_flight = [uid for uid in memory.in_flight if uid not in failed]
    return wanted.with_memory(attempt=memory.attempt + 1, in_flight=in_flight)
