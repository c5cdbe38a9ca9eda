"""Phase 1 of a plan: brings the status up to date with the spec, and with what has happened since.

wanted/lost_status.py has already added the versions that a lost status knew.
"""

from datetime import datetime

import msgspec

from hotupgrade_api.command_order import attempt_of
from hotupgrade_api.resource_status import HotUpgradeStatus, Rollout
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.model import history
from hotupgrade_operator.release.model.agent_activity import is_failed
from hotupgrade_operator.release.model.revisions import Target, entry, last_accepted
from hotupgrade_operator.release.model.stability import is_stable
from hotupgrade_operator.release.model.standing import Standing, lacked_resources
from hotupgrade_operator.release.model.standings import find_standings
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.ways.failed_start import resumed
from hotupgrade_operator.release.ways.rolling_in_steps import unproven
from hotupgrade_operator.release.ways.stop_first import misses_pods, with_unnoted_start


def current_status(wanted: Wanted, now: datetime) -> HotUpgradeStatus:
    status = wanted.status
    if not wanted.is_accepted:
        return status
    status = _forget_other_image(wanted, status)
    status = with_unnoted_start(wanted, status)
    status = resumed(wanted, status, now)
    status = _recover_attempt(wanted, status)
    status = _complete_previous_upgrade(wanted, status, wanted.target, now)
    if wanted.seen.generation != status.accepted_generation:
        status = _retry_after_edit(wanted, status, wanted.target)
    return status


def _recover_attempt(wanted: Wanted, status: HotUpgradeStatus) -> HotUpgradeStatus:
    """Counts on from the last attempt that an agent knows: agents refuse older commands."""
    commands = {pod.agent.progress.id for pod in wanted.pods if pod.agent and pod.agent.progress}
    attempt = max((attempt_of(command, wanted.seen.uid) or 0 for command in commands), default=0)
    return status if attempt <= status.attempt else msgspec.structs.replace(status, attempt=attempt)


def _complete_previous_upgrade(
    wanted: Wanted, status: HotUpgradeStatus, target: Target, now: datetime
) -> HotUpgradeStatus:
    """The spec may change at the moment when the last pod gets the revision before: that one is
    stable now."""
    previous = last_accepted(status)
    if previous.revision in (target.revision, status.stable_revision, status.rejected_revision):
        return status
    if (
        unproven(wanted)
        or misses_pods(wanted, status)
        or not is_stable(status, find_standings(wanted, status, previous))
    ):
        return status
    limit = wanted.spec.revision_history_limit
    return history.became_stable(status, previous, format_time(now), limit)


def _forget_other_image(wanted: Wanted, status: HotUpgradeStatus) -> HotUpgradeStatus:
    """Another image in a followed workload is like an edit of the spec: if the one that was rolled
    back comes again, it is tried again."""
    if not wanted.follows_workload or status.rejected_revision in ("", wanted.target.revision):
        return status
    known = entry(status, status.rejected_revision)
    images = {container.image for container in wanted.seen.workload.containers}
    was_halted = status.started.revision == status.rejected_revision  # an edit may be its fix
    if known and known.image in images and not (wanted.release.holds_rollout or was_halted):
        return status  # a user ended the hold: pods run the rejected image
    return msgspec.structs.replace(status, rejected_revision="", rejected_generation=0)


def _retry_after_edit(wanted: Wanted, status: HotUpgradeStatus, target: Target) -> HotUpgradeStatus:
    """An edit of the spec may fix what stopped the upgrade, so what failed is tried once more."""
    if wanted.seen.workload.token != status.rollout.token:
        status = msgspec.structs.replace(status, rollout=Rollout())
    if status.fallback_revision:
        return status
    with_failure = tuple(pod for pod in wanted.pods if pod.agent and is_failed(pod.agent))
    failed = {
        pod.uid
        for pod, standing in find_standings(wanted, status, target, with_failure)
        if standing is Standing.FAILED or (standing is Standing.WAITING and lacked_resources(pod))
    }
    if not failed:
        return status
    in_flight = [uid for uid in status.in_flight if uid not in failed]
    return msgspec.structs.replace(status, attempt=status.attempt + 1, in_flight=in_flight)
