"""Defines the unfinished plan that a way of delivery gets, and to which it adds its actions."""

from dataclasses import dataclass

from hotupgrade_operator.release.model.actions import Action, ReleaseWorkload, StartRollingUpdate
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.pods.rollout_state import RolloutStates


@dataclass(frozen=True)
class PartialPlan:
    """The target, the states of the pods, and the actions that are decided so far."""

    target: Target  # the stable one during a rollback
    rollout_states: RolloutStates
    actions: tuple[Action, ...]

    @property
    def starts_rolling_update(self) -> bool:
        """Whether these actions leave the pods to the workload's controller."""
        ends_hold = ReleaseWorkload(upgraded=False) in self.actions
        return ends_hold or any(isinstance(each, StartRollingUpdate) for each in self.actions)
