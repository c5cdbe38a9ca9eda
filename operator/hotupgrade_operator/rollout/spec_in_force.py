"""Phase 1 of a plan: which revision the spec in force asks for, and a status that is up to date
with the pods and the spec."""

from dataclasses import replace
from datetime import datetime

import msgspec

from hotupgrade_api.resource_status import HotUpgradeStatus, Rollout
from hotupgrade_operator.model.agent_activity import is_failed
from hotupgrade_operator.model.observation import Observation
from hotupgrade_operator.model.revisions import Desired, Target, desired_revision, entry
from hotupgrade_operator.model.standing import Standing, lacked_resources
from hotupgrade_operator.model.standings import find_standings
from hotupgrade_operator.rollout import image_rollout, status_recovery


def read_spec(seen: Observation, now: datetime) -> tuple[Desired, HotUpgradeStatus]:
    if seen.refusal is not None:
        return desired_revision(seen, seen.status), seen.status
    status = image_rollout.restart_upgrade(seen, seen.status, now)
    desired = desired_revision(seen, status)
    status = _forget_other_image(seen, status, desired.target)
    status = status_recovery.recover_attempt(seen, status)
    status = status_recovery.recover_stable_revision(seen, status, desired.target, now)
    status = status_recovery.complete_previous_upgrade(seen, status, desired.target, now)
    if seen.generation != status.accepted_generation:
        status = _retry_after_edit(seen, status, desired.target)
    return desired, status


def _forget_other_image(
    seen: Observation, status: HotUpgradeStatus, target: Target
) -> HotUpgradeStatus:
    """Another image in a followed workload is like an edit of the spec: if the one that was rolled
    back comes again, it is tried again."""
    if not seen.follows_workload or status.rejected_revision in ("", target.revision):
        return status
    known = entry(status, status.rejected_revision)
    images = {container.image for container in seen.workload.containers}
    if known is not None and not seen.workload.held and known.image in images:
        return status  # a user ended the hold: pods run the rejected image
    return msgspec.structs.replace(status, rejected_revision="", rejected_generation=0)


def _retry_after_edit(
    seen: Observation, status: HotUpgradeStatus, target: Target
) -> HotUpgradeStatus:
    """An edit of the spec may fix what stopped the upgrade, so what failed is tried once more."""
    if seen.workload.token != status.rollout.token:
        status = msgspec.structs.replace(status, rollout=Rollout())
    if status.fallback_revision:
        return status
    with_failure = tuple(pod for pod in seen.pods if pod.agent and is_failed(pod.agent))
    failed = {
        pod.uid
        for pod, standing in find_standings(replace(seen, pods=with_failure), status, target)
        if standing is Standing.FAILED or (standing is Standing.WAITING and lacked_resources(pod))
    }
    if not failed:
        return status
    in_flight = [uid for uid in status.in_flight if uid not in failed]
    return msgspec.structs.replace(status, attempt=status.attempt + 1, in_flight=in_flight)
