"""What a rolling update is needed for: the obstacle that is left after all hot upgrades."""

from datetime import datetime

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.delivery.table import pod_obstacles
from hotupgrade_operator.delivery.way import Cause, Finding, Obstacle
from hotupgrade_operator.kube.timestamps import seconds_since
from hotupgrade_operator.model.observation import Observation, PodObservation
from hotupgrade_operator.model.revisions import Target
from hotupgrade_operator.model.standing import Standing, Standings, lacked_resources
from hotupgrade_operator.model.standings import attempt, stable_target
from hotupgrade_operator.rollout.pod_counts import IN_FLIGHT

# A pod may have memory or kernel resources again a moment later.
MEMORY_TIMEOUT_SECONDS = 60.0
MOST_TRIES = 3


def remaining_obstacle(
    seen: Observation,
    status: HotUpgradeStatus,
    target: Target,
    left: Standings,
    rollback: bool,
    now: datetime,
) -> Obstacle | None:
    """left: the pods that are not finished. None: hot upgrades go on, or new pods do not help."""
    if not rollback and status.current_step_index < len(seen.spec.strategy.steps):
        return None
    if _hot_upgrades_continue(seen, left):
        return None
    targets = {pod.name: stable_target(status, pod) if rollback else target for pod, _ in left}
    lacking = tuple(
        (pod, standing)
        for pod, standing in left
        if lacks_former_image(seen, pod)
        or not _has_revision(pod, standing, targets[pod.name].revision)
    )
    short = {
        pod.name: Obstacle(Cause.RESOURCE_SHORTAGE, Finding("", f"{pod.name}: {message}"))
        for pod, standing in lacking
        if standing is Standing.WAITING
        and (message := _lasting_shortage(seen, status, pod, targets[pod.name]))
    }
    obstacles = {**short, **pod_obstacles(seen, lacking)}
    if any(standing is Standing.WAITING for pod, standing in lacking if pod.name not in obstacles):
        return None
    reasons = [each for each in obstacles.values() if _is_reason(each, status, rollback, now)]
    return min(reasons, key=lambda obstacle: obstacle.lasting, default=None)


def _hot_upgrades_continue(seen: Observation, left: Standings) -> bool:
    """The usual case, found without the obstacles of thousands of pods: an upgrade is under way, or
    no pod has failed and the first one can start."""
    standings = [standing for _, standing in left]
    if any(kind in standings for kind in IN_FLIGHT):
        return True
    if standings[:1] != [Standing.WAITING] or Standing.FAILED in standings:
        return False
    return not (lacked_resources(left[0][0]) or pod_obstacles(seen, left[:1]))


def lacks_former_image(seen: Observation, pod: PodObservation) -> bool:
    """Whether its container cannot restart, and a new pod would have another image."""
    if not pod.lacks_image or not seen.followed_image or seen.workload.held:
        return False
    return pod.first_image != seen.followed_image


def _has_revision(pod: PodObservation, standing: Standing, revision: str) -> bool:
    """Whether a new pod would only have the revision that this unreachable one has already."""
    return standing is Standing.UNREACHABLE and pod.committed_revision == revision


def _lasting_shortage(
    seen: Observation, status: HotUpgradeStatus, pod: PodObservation, target: Target
) -> str:
    """What the launcher lacks for a second process, after the last try; empty: nothing."""
    failed = lacked_resources(pod)
    if failed and attempt(seen, status, target).tries_of(pod) >= MOST_TRIES:
        return failed.message
    return ""


def _is_reason(obstacle: Obstacle, status: HotUpgradeStatus, rollback: bool, now: datetime) -> bool:
    """Whether the obstacle is a reason for a rolling update now."""
    if rollback and obstacle.cause is Cause.NOT_INJECTED:
        return False  # the pod never had the rejected revision
    if obstacle.cause is Cause.MEMORY_HEADROOM:
        since = status.progressed_at
        return bool(since) and seconds_since(since, now) >= MEMORY_TIMEOUT_SECONDS
    return True
