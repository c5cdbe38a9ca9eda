"""Decides which pods that missed their injection are replaced next, and how.

Nobody has asked for that now, so it stays within the workload's strategy, and also within its
PodDisruptionBudgets, which a rolling update ignores. A pod that ends only after its successor is
available takes nothing from a budget.
"""

from collections import Counter
from collections.abc import Sequence

from hotupgrade_operator.objects.kube.rollout_rules import RolloutRules
from hotupgrade_operator.objects.records.single_pod import can_detach
from hotupgrade_operator.release.delivery.replace import wrong_image
from hotupgrade_operator.release.model.actions import ReplaceMissed, SingleWay
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.budget import Budget

UNAVAILABLE = "too few pods of the workload are available"


def rules_of(wanted: Wanted) -> RolloutRules:
    """Returns the workload's own rules. Those of the delivery may allow more, for a release."""
    kind, replicas = wanted.spec.workload_ref.kind, wanted.delivery.rules.replicas
    return RolloutRules.of(kind, wanted.seen.workload.spec, replicas)


def can_roll_all(wanted: Wanted, pods: Sequence[AssessedPod], *, was_refused: bool) -> bool:
    """Returns whether a Deployment's rolling update replaces only these pods, within the budgets.

    For a wrong image it may replace others too: the operator may not detach every such pod. That
    holds for any workload if the replacement of a single pod `was_refused`.
    """
    rules, has_sets = rules_of(wanted), wanted.kind.has_replica_sets
    is_all = len(pods) == sum(not pod.is_ending for pod in wanted.pods)
    is_allowed = (has_sets or was_refused) if wrong_image.pods(wanted) else has_sets and is_all
    if not is_allowed:
        return False
    if rules.recreates and rules.replicas > 1 and _deletable(wanted, pods):
        return False  # one pod at a time is no outage
    counting = (
        budget
        for budget in wanted.seen.budgets
        if any(budget.counts(pod.labels, ready=pod.ready) for pod in pods)
    )
    return all(budget.allowed >= rules.unavailable for budget in counting)


def next_pods(
    wanted: Wanted, pods: Sequence[AssessedPod], *, is_first: bool, warm: bool = False
) -> ReplaceMissed | str:
    """Returns the next replacement, or why no pod may go now. With `is_first`, one pod goes
    alone, and shows whether a new one fares better. `warm` is that of `Budget.of`."""
    rules = rules_of(wanted)
    pods = sorted(pods, key=lambda pod: rules.turn(pod.name, pod.ready))
    present = [pod.uid for pod in wanted.pods if not pod.terminating]
    # With Recreate, one pod at a time is no outage. A DaemonSet may start the successor first.
    limit = 1 if rules.recreates else rules.unavailable or rules.surge
    budget = Budget.of(wanted.pods, rules.replicas, limit, warm=warm)
    down, most = set(present) - budget.available, 1 if is_first else limit
    if not wanted.kind.has_replica_sets:
        if rules.is_ordered and (down or len(present) < rules.replicas):
            return UNAVAILABLE  # its controller would wait, and act when the budget is another
        chosen = _within_limits(wanted, pods, budget, most)
        return chosen if isinstance(chosen, str) else ReplaceMissed(chosen, SingleWay.OUTDATE)
    why = "the Deployment's strategy allows no pod above its replicas"
    # A successor that finds no room beside the old pod would never start, so deletion comes first.
    if deletable := [pod for pod in _deletable(wanted, pods) if rules.unavailable or not pod.ready]:
        chosen = _within_limits(wanted, deletable, budget, most)
        if not isinstance(chosen, str):
            return ReplaceMissed(chosen, SingleWay.DELETE)
        why = chosen
    if not rules.surge:
        return why
    # The chart's policies allow it only for these.
    without_agent = _without_agent(wanted)
    pods = [pod for pod in pods if pod.uid in without_agent or pod.record.without_spec]
    if not pods:
        return "it was injected by an earlier spec, and a rolling update would replace too much"
    detachable = tuple(pod for pod in pods if can_detach(pod.labels))[: min(most, rules.surge)]
    if not detachable:
        return "it was detached once without success, or its ReplicaSet is an adopted one"
    if len(present) < rules.replicas or down - {pod.uid for pod in detachable}:
        return UNAVAILABLE  # the ReplicaSet would delete an unready pod in the place of these
    return ReplaceMissed(detachable, SingleWay.DETACH)


def _without_agent(wanted: Wanted) -> set[str]:
    return {pod.uid for pod in wanted.seen.pods if not pod.injected}


def _deletable(wanted: Wanted, pods: Sequence[AssessedPod]) -> list[AssessedPod]:
    """The chart's policies let the operator delete only a pod without an agent."""
    without_agent = _without_agent(wanted)
    allowed = (pod for pod in pods if wanted.seen.can_follow and pod.uid in without_agent)
    return [pod for pod in allowed if can_detach(pod.labels)]


def _within_limits(
    wanted: Wanted, pods: Sequence[AssessedPod], budget: Budget, most: int
) -> tuple[AssessedPod, ...] | str:
    """Returns the first of these pods that may go together, or why none may."""
    if not budget.take(pods[:1]):
        return UNAVAILABLE
    surges, others = not rules_of(wanted).unavailable, wanted.seen.budgets
    allowed, used, why = list[AssessedPod](), Counter[int](), UNAVAILABLE
    for pod in pods:
        counting = [
            index
            for index, each in enumerate(others)
            if each.counts(pod.labels, ready=pod.ready) and not (surges and pod.ready)
        ]
        if spent := [index for index in counting if used[index] >= others[index].allowed]:
            why = others[spent[0]].refusal
        else:
            used.update(counting)
            allowed.append(pod)
    return budget.take(allowed[:most]) or why
