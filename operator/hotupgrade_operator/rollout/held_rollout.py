"""Decides when a rollout goes on that the webhook holds, and what it reports until then."""

from datetime import datetime

from hotupgrade_api.plain_text import one_line
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.revision import restart_of
from hotupgrade_operator.delivery.table import may_roll
from hotupgrade_operator.kube.rollout_hold import FAILED, UPGRADING, WAITING
from hotupgrade_operator.kube.timestamps import seconds_since
from hotupgrade_operator.model.actions import ReleaseWorkload, ReportHold
from hotupgrade_operator.model.condition import ConditionType, Reason
from hotupgrade_operator.model.image_process import process_change
from hotupgrade_operator.model.observation import Observation
from hotupgrade_operator.model.revisions import entry
from hotupgrade_operator.model.standing import Standing, Standings
from hotupgrade_operator.rollout.deadline import is_overdue
from hotupgrade_operator.rollout.decision import Decision, Goal
from hotupgrade_operator.rollout.image_copies import PULL_SECONDS
from hotupgrade_operator.rollout.upgrade_state import UpgradeState

MAX_REASON_CHARACTERS = 500
START_SECONDS = 120.0  # a pod that takes longer may never find a node; it is upgraded when it runs


def actions(
    seen: Observation, decision: Decision, state: UpgradeState, now: datetime
) -> list[ReleaseWorkload | ReportHold]:
    workload = seen.workload
    if not workload.held:
        return [ReleaseWorkload(upgraded=False)] if workload.has_ended_hold else []
    # A rejected image stays held, whatever happens to the pods or to the rest of the template.
    if failure := _failure(seen, decision, state.status):
        wanted = FAILED + one_line(failure)[:MAX_REASON_CHARACTERS]
    elif _cannot_be_pulled(seen, now):
        return [ReleaseWorkload(upgraded=False)]
    elif release := _release(seen, decision, state.status.stable_revision, state.standings):
        return [] if release.upgraded and _old_pod_starts(seen, now) else [release]
    else:
        overdue = is_overdue(seen, state.status, seen.generation, state.standings, now)
        is_stuck = seen.refusal is not None or (overdue and decision.goal is not Goal.WAIT)
        wanted = WAITING if is_stuck else UPGRADING
    if workload.hold is None or workload.hold_state == wanted:
        return []
    return [ReportHold(workload.hold.image, wanted)]


def _failure(seen: Observation, decision: Decision, status: HotUpgradeStatus) -> str:
    """Why the held image was rejected; empty if it was not."""
    new, hold = decision.rejection, seen.workload.hold
    known = entry(status, new.revision if new else status.rejected_revision)
    image = hold.image if hold else seen.followed_image
    if decision.goal is not Goal.ROLL_BACK or known is None or not seen.can_follow:
        return ""
    # While the next image is checked, the rejection of the one before is still in force.
    if not image or (known.image != image and seen.refusal is not None):
        return ""
    what = f"{image} with {status.restart.cause}" if restart_of(known.revision) else image
    return f"{what} was rolled back: {new.message if new else known.message}"


def _old_pod_starts(seen: Observation, now: datetime) -> bool:
    """After the release it would count as updated, and serve the old version for a while."""
    hold = seen.workload.hold
    image = hold.image if hold else seen.followed_image
    restart = seen.status.restart.number if seen.workload.new_settings else 0
    return any(
        not (pod.started or pod.terminating)
        and (pod.first_image != image or pod.restart < restart)
        and seconds_since(pod.created, now) < START_SECONDS
        for pod in seen.pods
    )


def _cannot_be_pulled(seen: Observation, now: datetime) -> bool:
    """New pods may get the image all the same: from a mirror that a webhook sets, or because their
    nodes have it. If they do not, the rollout waits as it would without hotupgrade."""
    if seen.refusal is None or seen.refusal.reason is not Reason.IMAGE_UNAVAILABLE:
        return False
    hold = seen.workload.hold
    if not may_roll(seen.spec) or (hold and hold.image == hold.good_image):
        return False
    return any(
        (each.type, each.reason) == (ConditionType.STALLED, Reason.IMAGE_UNAVAILABLE)
        and seconds_since(each.last_transition_time, now) >= PULL_SECONDS
        for each in seen.status.conditions
    )


def _release(
    seen: Observation, decision: Decision, stable_revision: str, standings: Standings
) -> ReleaseWorkload | None:
    """When every pod runs the new image's program, or when there is nothing to upgrade hot."""
    # Without a followed image, the HotUpgrade names another artifact, or its spec is refused.
    hold, settings = seen.workload.hold, seen.workload.new_settings
    restarts = seen.follows_workload and hold is not None and hold.good_settings is not None
    if seen.pods and seen.refusal is not None and seen.refusal.unwatched:
        return None  # Helm creates an analysis template after the HotUpgrade; its gate must apply
    if not seen.pods or not (seen.followed_image or restarts) or seen.workload.is_edited:
        return ReleaseWorkload(upgraded=False)
    is_new = seen.refusal is not None and seen.refusal.temporary  # no pod has checked the image yet
    is_left = seen.refusal is not None and seen.refusal.ends_hold
    if is_left or (is_new and _none_can_be_upgraded(seen, standings)):
        # New pods need the image's command to get a launcher.
        waits = any(each.of_command for each in seen.images.open)
        return (
            None
            if waits and (is_left or seen.status.ready_pods)
            else ReleaseWorkload(upgraded=False)
        )
    target, restart = decision.target, seen.status.restart
    present = [standing for _, standing in standings if standing is not Standing.ABSENT]
    done = bool(present) and all(standing is Standing.DONE for standing in present)
    if not done or target.revision != stable_revision:
        return None
    if settings and (settings.digest, restart_of(target.revision)) != (
        restart.template,
        restart.number,
    ):
        return None
    brought = decision.goal is Goal.UPGRADE and target.image == seen.followed_image
    # The way back needs no registry: the pods run this image already.
    is_back = (
        hold is not None and hold.image == hold.good_image and target.image in ("", hold.image)
    )
    if brought or (is_back and seen.refusal is not None and not is_new):
        # The node may report another stop signal when the pods have the image already.
        return None if seen.images.open else ReleaseWorkload(upgraded=not process_change(seen))
    return None


def _none_can_be_upgraded(seen: Observation, standings: Standings) -> bool:
    """Whether the rollout brings the image to every pod sooner: none has started yet, or none has a
    launcher that responds. It may be the fix for that."""
    started = [(pod, where) for pod, where in standings if where is not Standing.ABSENT]
    if not started:
        return True
    if not may_roll(seen.spec) or any(pod.responds for pod, _ in started):
        return False
    return any(not pod.injected or pod.needs_replacement for pod, _ in started)
