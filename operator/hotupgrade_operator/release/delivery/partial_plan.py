"""Defines what a way of delivery knows of the plan to which it adds its actions."""

from dataclasses import dataclass

from hotupgrade_operator.release.model.actions import Action, ReleaseWorkload, StartRollingUpdate
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.pods.rollout_state import RolloutStates


@dataclass(frozen=True)
class PartialPlan:
    """A way of delivery gets this, and adds its actions."""

    target: Target  # the stable one during a rollback
    rollout_states: RolloutStates
    actions: tuple[Action, ...]

    @property
    def starts_rolling_update(self) -> bool:
        """Whether these actions leave the pods to the workload's controller."""
        ends_hold = ReleaseWorkload(upgraded=False) in self.actions
        return ends_hold or any(isinstance(each, StartRollingUpdate) for each in self.actions)
