"""Phase 8 of a plan: decides in which order the actions run, and which need another's success.

The operator may be killed after any action, so the order must be safe at each point. The executor
and the tests' worlds both follow it.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, fields, replace
from typing import Self

from hotupgrade_operator.release.delivery.hot.image_check import needs_check_pod, unused_checks
from hotupgrade_operator.release.delivery.hot.image_copy import inspection_waits
from hotupgrade_operator.release.model.actions import (
    Action,
    AutoscalerAction,
    CheckImage,
    DeleteShortLivedPod,
    DeleteStuckPod,
    InspectImage,
    MoveTraffic,
    PodAction,
    PublishRevision,
    RelayFiles,
    ReplacePods,
    ReportHold,
    RollBack,
    SetPermit,
    ShortLivedPodAction,
    StoreVersion,
    WorkloadAction,
)
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.wanted.injection import trial_actions


@dataclass(frozen=True)
class ActionStages:
    """The stages run in the order of these fields."""

    # An autoscaler is held before a second process starts, because it would mistake that process
    # for load.
    autoscalers: tuple[AutoscalerAction, ...] = ()
    # On an abort, requests leave the new revision before its pods do.
    routes: tuple[MoveTraffic, ...] = ()
    # Before a version can touch the data, Kubernetes must create no pod with the previous version.
    store: tuple[StoreVersion, ...] = ()
    workload: tuple[WorkloadAction, ...] = ()
    # In these two stages, each pod's actions run in their order, and no pod waits for another.
    rollbacks: tuple[PodAction, ...] = ()  # all actions of the pods that begin with a RollBack
    pods: tuple[PodAction, ...] = ()
    # Stuck pods are deleted one at a time, and a rollback must not wait for that.
    stuck_pods: tuple[DeleteStuckPod, ...] = ()
    # A slow webhook for new pods must not delay the commands to agents.
    short_lived_pods: tuple[ShortLivedPodAction, ...] = ()
    # A relay runs in the background, so that nothing waits for a large file.
    relays: tuple[RelayFiles, ...] = ()
    # Labels are written in the background, so that a rollback does not wait for thousands of them.
    labels: tuple[PublishRevision, ...] = ()

    def __iter__(self) -> Iterator[Action]:
        return (action for stage in fields(self) for action in getattr(self, stage.name))

    def after_failed_store(self) -> Self:
        """Leaves out ReplacePods, ReportHold and SetPermit. They let a release stop a pod, whose
        successor could then get the wrong version."""
        return replace(
            self,
            workload=tuple(a for a in self.workload if not isinstance(a, ReplacePods | ReportHold)),
            rollbacks=tuple(a for a in self.rollbacks if not isinstance(a, SetPermit)),
            pods=tuple(a for a in self.pods if not isinstance(a, SetPermit)),
        )


def sort_into_stages(wanted: Wanted, actions: Sequence[Action]) -> ActionStages:
    """Keeps the order within each stage. Decides again which short-lived pods are needed, because
    that depends on the other actions."""
    pod_actions = [
        replace(a, in_own_pod=needs_check_pod(wanted.seen, a)) if isinstance(a, CheckImage) else a
        for a in actions
        if isinstance(a, PodAction) and not isinstance(a, PublishRevision)
    ]
    first = {a.pod.name: a for a in reversed(pod_actions)}
    workload_actions = [a for a in actions if isinstance(a, WorkloadAction)]
    in_other_stage = AutoscalerAction | MoveTraffic | StoreVersion | DeleteStuckPod
    return ActionStages(
        autoscalers=tuple(a for a in workload_actions if isinstance(a, AutoscalerAction)),
        routes=tuple(a for a in workload_actions if isinstance(a, MoveTraffic)),
        store=tuple(a for a in workload_actions if isinstance(a, StoreVersion)),
        workload=tuple(a for a in workload_actions if not isinstance(a, in_other_stage)),
        rollbacks=tuple(a for a in pod_actions if isinstance(first[a.pod.name], RollBack)),
        pods=tuple(a for a in pod_actions if not isinstance(first[a.pod.name], RollBack)),
        stuck_pods=tuple(a for a in workload_actions if isinstance(a, DeleteStuckPod)),
        short_lived_pods=tuple(_short_lived_pods(wanted, actions)),
        relays=tuple(a for a in actions if isinstance(a, RelayFiles)),
        labels=tuple(a for a in actions if isinstance(a, PublishRevision)),
    )


def _short_lived_pods(wanted: Wanted, others: Sequence[Action]) -> Iterator[ShortLivedPodAction]:
    """Deletions come before inspections, because a quota may have room for few pods."""
    yield from trial_actions(wanted)
    yield from map(DeleteShortLivedPod, unused_checks(wanted))
    if not inspection_waits(wanted, others):
        yield from map(DeleteShortLivedPod, wanted.images.to_delete)
        yield from (InspectImage(asked, program) for asked, program in wanted.images.to_create)
