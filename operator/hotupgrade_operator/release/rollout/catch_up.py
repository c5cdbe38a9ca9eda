"""Phase 1 of a plan: brings the memory up to date with the spec, and with what has happened since.
Otherwise the plan would repeat a command, or go back to a version that is no longer stable.
"""

from datetime import datetime

from msgspec.structs import replace

from hotupgrade_api.resource_status import Rollout
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.delivery.data.data_versions import DataVersions
from hotupgrade_operator.release.delivery.data.failed_start import resumed
from hotupgrade_operator.release.delivery.replace.own_rollout import with_failed_revision
from hotupgrade_operator.release.delivery.replace.rolling_in_steps import unproven
from hotupgrade_operator.release.model import history
from hotupgrade_operator.release.model.condition import DECIDED
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.revisions import entry, last_accepted
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.agent_activity import is_failed
from hotupgrade_operator.release.pods.stability import is_stable
from hotupgrade_operator.release.pods.standing import Standing, find_standings, lacked_resources


def caught_up(wanted: Wanted, now: datetime) -> Wanted:
    wanted = DataVersions.of(wanted).wanted
    if not wanted.is_accepted:
        return wanted
    wanted = wanted.remembering(_forget_other_image(wanted))
    wanted = wanted.remembering(resumed(wanted, now))
    wanted = wanted.remembering(_complete_previous_upgrade(wanted, now))
    if wanted.seen.generation != wanted.memory.accepted_generation:
        wanted = wanted.remembering(_retry_after_edit(wanted))
    return wanted.remembering(with_failed_revision(wanted, now))


def _complete_previous_upgrade(wanted: Wanted, now: datetime) -> Memory:
    """The spec may change at the moment when the last pod gets the revision before: that one is
    stable now."""
    memory = wanted.memory
    previous = last_accepted(memory)
    if previous.revision in (
        wanted.target.revision,
        memory.stable_revision,
        memory.rejected_revision,
    ):
        return memory
    if unproven(wanted) or not is_stable(wanted, find_standings(wanted, previous)):
        return memory
    limit = wanted.spec.revision_history_limit
    return history.became_stable(memory, previous, format_time(now), limit)


def _forget_other_image(wanted: Wanted) -> Memory:
    """Another image in a followed workload is like an edit of the spec: if the one that was rolled
    back comes again, it is tried again."""
    memory = wanted.memory
    if not wanted.follows_workload or memory.rejected_revision in ("", wanted.target.revision):
        return memory
    known = entry(memory, memory.rejected_revision)
    images = {container.image for container in wanted.seen.workload.containers}
    was_halted = memory.touched.revision == memory.rejected_revision  # an edit may be its fix
    if not (known and known.image in images) or wanted.release.holds_rollout or was_halted:
        return history.without_rejection(memory)
    # A pod has failed while the end of the hold was on its way, as from a former leader. The
    # rolling update counts. Otherwise its success would be reported as a rollback forever.
    if memory.rejection_follows_end_of_hold and known.reason not in DECIDED:
        return history.without_rejection(memory)
    return memory  # a user ended the hold: pods run the rejected image


def _retry_after_edit(wanted: Wanted) -> Memory:
    """An edit of the spec may fix what stopped the upgrade, so what failed is tried once more."""
    memory = wanted.memory
    if wanted.seen.workload.token != memory.rollout.token:
        memory = replace(memory, rollout=Rollout())
    if memory.fallback_revision:
        return memory
    with_failure = tuple(pod for pod in wanted.pods if pod.agent and is_failed(pod.agent))
    failed = {
        pod.uid
        for pod, standing in find_standings(wanted.remembering(memory), wanted.target, with_failure)
        if standing is Standing.FAILED or (standing is Standing.WAITING and lacked_resources(pod))
    }
    if not failed:
        return memory
    in_flight = [uid for uid in memory.in_flight if uid not in failed]
    return replace(memory, attempt=memory.attempt + 1, in_flight=in_flight)
