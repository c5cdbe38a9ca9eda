"""When a revision becomes the stable one, with which new pods start.

A large fleet always has a young pod that still runs the previous revision. If every pod had to run
the new revision at the same moment, it would never become stable.
"""

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.model.readiness import none_is_ready
from hotupgrade_operator.model.standing import Standing, Standings
from hotupgrade_operator.model.wanted import AssessedPod

NOT_COUNTED = (Standing.ABSENT, Standing.SUPERSEDED)
UNHEALTHY = (Standing.BOOTED, Standing.FAILED)  # young pods, too


def is_stable(status: HotUpgradeStatus, standings: Standings) -> bool:
    """Whether every pod that is older than the upgrade runs the revision, and more than half of all
    pods do: there may be few old ones. At least one must be ready."""
    if none_is_ready(standings):
        return False
    counted = [(pod, standing) for pod, standing in standings if standing not in NOT_COUNTED]
    done = sum(standing is Standing.DONE for _, standing in counted)
    return 2 * done > len(counted) and all(
        standing is Standing.DONE or (standing not in UNHEALTHY and is_young(status, pod))
        for pod, standing in counted
    )


def is_young(status: HotUpgradeStatus, pod: AssessedPod) -> bool:
    """Whether the pod was created after the upgrade began. RFC 3339 texts in UTC sort by time."""
    return "" < status.upgrade_started_at < pod.created
