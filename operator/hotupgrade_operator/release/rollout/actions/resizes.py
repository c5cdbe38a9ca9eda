"""Decides spec.handoff.resources Resize: a container gets memory for the second process before its
upgrade starts, and loses it again when one process is left.

If the container cannot be enlarged, the upgrade goes on as with Check: it starts only if there is
room.
"""

from collections.abc import Iterable

from hotupgrade_operator.release.model.actions import Action, Enlarge, GiveBack, StartUpgrade
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.second_process import can_enlarge, has_two_processes
from hotupgrade_operator.release.pods.standing import Standing, Standings
from hotupgrade_operator.release.rollout.actions.start_upgrade import start


def start_with_room(
    wanted: Wanted, pod: AssessedPod, target: Target, holds_process: bool
) -> list[StartUpgrade | Enlarge]:
    """Starts the upgrade of a pod, or enlarges its container first, or lets it wait."""
    upgrade = start(wanted, pod, target, holds_process)
    if not can_enlarge(pod, wanted.spec.handoff):
        return [upgrade]
    if pod.enlargement is not None:
        done = pod.is_enlarged
        return [upgrade if done else Enlarge(pod, target, pod.enlargement.limit_bytes)]
    if pod.resizing:  # after the last upgrade: the limit that the launcher reports may be outdated
        return []
    room = pod.headroom
    if room is None or room.enough <= room.limit:
        return [upgrade]
    return [Enlarge(pod, target, room.enough)]


def give_back(actions: Iterable[Action], standings: Standings) -> list[GiveBack]:
    """Shrinks each enlarged container that has one process, and gets no second one in this plan."""
    begins = {each.pod.name for each in actions if isinstance(each, StartUpgrade | Enlarge)}
    return [
        GiveBack(pod, pod.not_enlarged if standing is Standing.WAITING else "")
        for pod, standing in standings
        if pod.enlargement is not None and pod.name not in begins
        if pod.responds and not pod.is_ending and not has_two_processes(pod)
    ]
