"""Whether the workload needs a rolling update, because some pods cannot be upgraded hot.

The rolling update comes last: after the steps, when no pod can be upgraded hot any longer. The
operator starts it with an annotation on the pod template. What the new pods run is decided by
status.fallbackRevision. The annotation's value, the token, names the attempt: each attempt starts
one rolling update, and a restarted operator sees that it was started.
"""

from dataclasses import dataclass
from datetime import datetime

from hotupgrade_api.resource_status import HotUpgradeStatus, Rollout
from hotupgrade_operator.delivery.table import may_roll
from hotupgrade_operator.delivery.way import Obstacle
from hotupgrade_operator.model.condition import Reason
from hotupgrade_operator.model.observation import Observation
from hotupgrade_operator.model.revisions import Target
from hotupgrade_operator.model.standing import Standing, Standings
from hotupgrade_operator.rollout import repeated_rollout
from hotupgrade_operator.rollout.remaining_obstacle import remaining_obstacle

FINISHED = (Standing.ABSENT, Standing.SUPERSEDED, Standing.DONE)


@dataclass(frozen=True)
class Fallback:
    reason: str  # of the condition Fallback: a Cause, ROLLOUT_UNDER_WAY or ROLLOUT_UNDONE
    message: str
    token: str  # the value of the annotation
    rolled: bool  # whether the rolling update was started
    impossible: str = ""  # why a rolling update cannot help, or cannot be started
    retries_later: bool = False  # it was undone, and starts again after a pause
    by_user: bool = False  # only the user can replace the pods

    @property
    def is_due(self) -> bool:
        return not (self.rolled or self.impossible or self.retries_later)


def find_fallback(
    seen: Observation,
    status: HotUpgradeStatus,
    target: Target,
    standings: Standings,
    rollback: bool,
    now: datetime,
) -> Fallback | None:
    """None: hot upgrades go on, or every pod is finished."""
    left = tuple((pod, standing) for pod, standing in standings if standing not in FINISHED)
    if not left or not may_roll(seen.spec):
        return None
    if rollback and seen.workload.held:
        return None  # a rolling update would bring the rejected image
    token = token_of(seen.uid, status, target)
    rollout = repeated_rollout.current(seen.workload, status.rollout, token)
    rolled = seen.workload.token == token or rollout.ended
    only_booted = all(standing is Standing.BOOTED for _, standing in left)
    if rolled and (seen.workload.rolling or only_booted):
        pod = min(left, key=lambda each: each[0].ready)[0]
        message = f"{len(left)} pods are not replaced or not ready yet; one is {pod.name}"
        return Fallback(Reason.ROLLOUT_UNDER_WAY, message, token, rolled)
    obstacle = remaining_obstacle(seen, status, target, left, rollback, now)
    if obstacle is None:
        return None
    return _for_obstacle(obstacle, seen, rollout, rolled, left[0][0].name, now)


def token_of(uid: str, status: HotUpgradeStatus, target: Target) -> str:
    """One for each attempt. A HotUpgrade that is created again counts its attempts from 1, so the
    token has a part of the UID."""
    return f"{target.revision}.{uid.partition('-')[0]}.{status.attempt}"


def _for_obstacle(
    obstacle: Obstacle, seen: Observation, rollout: Rollout, rolled: bool, pod: str, now: datetime
) -> Fallback:
    reason, message = obstacle.cause.value, obstacle.message
    impossible, by_user = "", False
    if obstacle.lasting:
        impossible = f"a new pod would have the same problem: {message}"
    elif rolled:
        impossible = f"the rolling update did not help {pod}: {message}"
    elif seen.workload.unrollable:
        ref, by_user = seen.spec.workload_ref, True
        impossible = (
            f"cannot start a rolling update of {ref.kind} {ref.name}: {seen.workload.unrollable}"
        )
    elif repeated_rollout.is_undone(seen.workload, rollout):
        reason, message = Reason.ROLLOUT_UNDONE, repeated_rollout.undone_message(seen, rollout)
        if repeated_rollout.is_last(rollout):
            impossible = f"{message}; edit the spec to try again"
    pauses = repeated_rollout.pauses(seen.workload, rollout, now)
    return Fallback(reason, message, rollout.token, rolled, impossible, pauses, by_user)
