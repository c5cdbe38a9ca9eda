"""Decides which old processes with clients may stop now. They stop at the pace of a rolling update,
so that not all streams are closed at once, and a load balancer always has a pod.

An agent asks for a turn, and keeps it until its old process has exited and minReadySeconds have
passed. No release waits for that: the turns go on after the version is stable.
"""

from collections.abc import Sequence

from hotupgrade_api.agent_messages import Turn
from hotupgrade_operator.release.model.actions import Action, AgentCommand, SetWeight, StartUpgrade
from hotupgrade_operator.release.model.wanted import Wanted

MIN_SECONDS = 2  # for the clients of one pod to connect again
MAX_SECONDS = 86400  # the largest value that a command may have


def turn_seconds(wanted: Wanted, action: StartUpgrade) -> int | None:
    """Returns how long a pod's turn lasts after its old process; None if it needs no turn."""
    if action.stop_first or len(wanted.pods) < 2:
        return None
    return min(max(wanted.delivery.rules.min_ready_seconds, MIN_SECONDS), MAX_SECONDS)


def is_only_pod(wanted: Wanted) -> bool:
    """Returns whether the workload has only one pod, so that no other pod serves while its old
    process stops. A load balancer may then need a rolling update. With HotOnly it returns False,
    because the release would otherwise never complete."""
    return len(wanted.active_pods) < 2 and wanted.spec.strategy.may_roll


def grant_turns(wanted: Wanted, planned: Sequence[Action]) -> list[SetWeight]:
    """Lets as many waiting old processes stop as the workload's strategy allows. A pod that gets
    another command waits for the next plan, which knows that command's result."""
    # An agent cannot end its turn while its launcher is down, and no old process runs then.
    live = (pod for pod in wanted.pods if pod.responds and not pod.is_shutting_down)
    pods = [(pod, pod.progress) for pod in live if pod.progress]
    waiting = [(pod, progress) for pod, progress in pods if progress.turn is Turn.AWAITED]
    if not waiting:
        return []
    rules = wanted.delivery.rules
    serving = sum(pod.serves for pod in wanted.pods)
    slots = max(1, min(rules.surge + rules.unavailable, serving - 1))
    slots -= sum(progress.turn is Turn.TAKEN for _, progress in pods)
    commanded = {each.pod.name for each in planned if isinstance(each, AgentCommand)}
    waiting.sort(key=lambda each: rules.replacement_order(each[0].name, each[0].ready))
    return [
        SetWeight(pod, progress.id, progress.revision, 100, turn=True)
        for pod, progress in waiting[: max(slots, 0)]
        if pod.name not in commanded
    ]
