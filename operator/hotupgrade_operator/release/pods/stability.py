"""Decides when a revision becomes the stable one, with which new pods start.

A large fleet always has a young pod that still runs the previous revision. If every pod had to run
the new revision at the same moment, it would never become stable.

A new condition belongs in `is_stable`. No release succeeds before its version is stable.
"""

from datetime import datetime

from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource_status import RememberedStatus
from hotupgrade_operator.objects.kube.timestamps import format_unix_time, is_before, seconds_since
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import FINISHED, RolloutState, RolloutStates

# Even a young pod in such a state prevents stability.
UNHEALTHY = (RolloutState.BOOTED, RolloutState.FAILED)
START_SECONDS = 120.0  # a pod that takes longer may never find a node; it is upgraded when it runs


def is_stable(wanted: Wanted, rollout_states: RolloutStates) -> bool:
    """Returns whether every pod that is older than the upgrade runs the revision, and more than
    half of all pods run it. The second rule matters if there are few old pods. At least one pod
    with the revision must be ready, and the analysis must have reached its verdict."""
    if none_is_ready(rollout_states) or is_missing_pods(wanted) or wanted.memory.awaits_verdict:
        return False
    left = rollout_states.without(*FINISHED)
    are_young = not left.has(*UNHEALTHY) and all(is_young(wanted.memory, pod) for pod in left.pods)
    return are_young and rollout_states.number(RolloutState.DONE) > len(left)


def is_missing_pods(wanted: Wanted) -> bool:
    """Returns whether a pod that may have started the version is still being replaced."""
    present = sum(pod.runs for pod in wanted.active_pods)
    has_started = wanted.memory.touched.revision not in ("", wanted.memory.stable_revision)
    return has_started and present < (wanted.seen.workload.replicas or 0)


def is_young(memory: RememberedStatus, pod: AssessedPod) -> bool:
    """Returns whether the pod was created after the upgrade began."""
    return is_before(memory.upgrade_started_at, pod.created)


def starts_soon(pod: AssessedPod, now: datetime) -> bool:
    """Returns whether the pod does not run yet, and is new enough for a release to wait for it."""
    return not pod.runs and seconds_since(pod.created, now) < START_SECONDS


def none_is_ready(rollout_states: RolloutStates) -> bool:
    """Returns whether some pods are done, and none of them is ready."""
    done = rollout_states.at(RolloutState.DONE)
    return bool(done) and not any(pod.ready for pod in done)


def find_newly_unready_pod(rollout_states: RolloutStates, revision: str) -> AssessedPod | None:
    """Returns a pod that has turned unready since the revision got traffic. A pod that was unready
    before does not count: the revision may be the fix.

    The kubelet may notice a failure only after a short rollback window has ended. So a pod also
    counts after its window, as long as no pod that has committed the revision is ready.
    """
    also_committed = none_is_ready(rollout_states)
    for pod in rollout_states.present:
        progress = pod.upgrade_to(revision) if pod.unready_since and pod.responds else None
        if progress is None:
            continue
        has_traffic = pod.state is PodState.WATCHING or (
            pod.state is PodState.HOLDING and pod.weight
        )
        # A restarted container's launcher has no upgrade. Its agent is about to report that, and
        # the version then gets one more try.
        runs = has_traffic and not pod.has_restarted_since_upgrade
        counts = runs or (progress.state is PodState.COMMITTED and also_committed)
        # Both times are from the node's clock. RFC 3339 texts in UTC sort by time.
        since = progress.weighted_at or progress.flipped_at or progress.started_at
        if counts and pod.unready_since >= format_unix_time(since):
            return pod
    return None
