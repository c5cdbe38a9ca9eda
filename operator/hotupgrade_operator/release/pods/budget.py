"""Decides which pods may go down. Stops, steps, repairs and deletions all take from this budget.

No fewer pods stay available than in the workload's own rolling update.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Self

from hotupgrade_api.stop_first import Permit
from hotupgrade_operator.release.model.observation import PodHealth
from hotupgrade_operator.release.model.wanted import AssessedPod


@dataclass(frozen=True)
class Budget:
    available: frozenset[str]  # UIDs
    min_available: int  # the number of pods that must stay available

    @classmethod
    def of(
        cls, pods: Iterable[AssessedPod], replicas: int, unavailable: int, *, warm: bool = False
    ) -> Self:
        """With `warm`, returns the budget that will apply when all pods have warmed up."""
        found = (p for p in pods if p.keeps_serving and (warm or p.health is PodHealth.AVAILABLE))
        return cls(frozenset(pod.uid for pod in found), replicas - unavailable)

    def allows(self, pod: AssessedPod) -> bool:
        """Returns whether enough other pods are available."""
        return len(self.available) - (pod.uid in self.available) >= self.min_available

    def without(self, pod: AssessedPod) -> Self:
        return replace(self, available=self.available - {pod.uid})

    def take(self, pods: Iterable[AssessedPod]) -> tuple[AssessedPod, ...]:
        """Returns the first of these pods that may be replaced together. A pod that is not ready
        serves no traffic, so it takes nothing from the budget."""
        budget, chosen = self, []
        for pod in pods:
            if pod.ready and not budget.allows(pod):
                break
            budget = budget.without(pod)
            chosen.append(pod)
        return tuple(chosen)


def safe_to_delete(
    stuck: Iterable[AssessedPod], all_pods: Sequence[AssessedPod], replicas: int
) -> list[AssessedPod]:
    """Chooses among the pods that would keep a StatefulSet from rolling after its hold.

    A kubelet that restarts reports all its pods as unready, and their deletion would take a quorum
    down. So a pod that may still serve is deleted only if all other pods are available, including
    those that have not been created yet.
    """
    budget = Budget.of(all_pods, max(replicas, len(all_pods)), unavailable=1)
    return [pod for pod in stuck if budget.allows(pod) or not _may_still_serve(pod)]


def _may_still_serve(pod: AssessedPod) -> bool:
    """Returns whether the pod will probably be ready again without help."""
    may_stop = pod.is_stopping_first and pod.has_permit(Permit.STOP)
    is_known = pod.responds and pod.progress is not None and pod.recovery is None
    return pod.health is PodHealth.BRIEFLY_UNREADY and is_known and not may_stop
