"""Defines the actions of a plan. release/rollout/actions/action_stages.py decides their order.

`command` is the value of the label `command` in the metric hotupgrade_operator_commands_total.
Dashboards and alerts of users contain these values, so they stay when a class is renamed.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum
from typing import ClassVar

from hotupgrade_api.artifact import Artifact
from hotupgrade_api.restart import Configuration
from hotupgrade_api.stop_first import Permit, StopFirst, TouchedData
from hotupgrade_operator.objects.kube.json_patch import Patch
from hotupgrade_operator.objects.kube.resource import Object
from hotupgrade_operator.objects.records.data_version import DataVersion
from hotupgrade_operator.objects.records.hold import UNTOUCHED, Hold
from hotupgrade_operator.objects.records.inspection import InspectionRequest, Program
from hotupgrade_operator.objects.twin_pod import ImageChange
from hotupgrade_operator.release.model.causes import NO_CAUSE, Cause
from hotupgrade_operator.release.model.observation import PodObservation
from hotupgrade_operator.release.model.resolution import Comparison
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import AssessedPod


@dataclass(frozen=True)
class StartUpgrade:
    """PUT an upgrade to the pod's agent."""

    command: ClassVar[str] = "StartUpgrade"
    pod: AssessedPod
    id: str
    target: Target
    awaits_promotion: bool  # the new process waits for a weight and a promotion
    configuration: Configuration | None = None
    stop_first: StopFirst | None = None
    drains_at_switch: bool = False


@dataclass(frozen=True)
class _ToUpgrade:
    """These commands apply only to the pod's upgrade with this ID and revision."""

    pod: PodObservation
    id: str
    revision: str


@dataclass(frozen=True)
class SetPermit(_ToUpgrade):
    """PUT the permit, which says how far an upgrade that stops first may proceed."""

    command: ClassVar[str] = "SetPermit"
    permit: Permit


@dataclass(frozen=True)
class ReportPeers(_ToUpgrade):
    """PUT to a pod that is in its gap whether another pod serves traffic."""

    command: ClassVar[str] = "ReportPeers"
    serve: bool


@dataclass(frozen=True)
class SetWeight(_ToUpgrade):
    """PUT the weight of the current step to a pod whose new process awaits promotion."""

    command: ClassVar[str] = "SetWeight"
    weight: int
    retire: bool = False  # also drain the old process
    turn: bool = False  # instead of a weight, grant the turn to stop that the old process waits for


@dataclass(frozen=True)
class Promote(_ToUpgrade):
    """POST promote: the pod no longer needs its old process."""

    command: ClassVar[str] = "Promote"
    prove: bool = False  # the agent may run a probation before it commits
    proven_ports: tuple[int, ...] = ()  # these ports need no probation


@dataclass(frozen=True)
class RollBack(_ToUpgrade):
    """POST a rollback of an upgrade to another revision."""

    command: ClassVar[str] = "TakeBack"
    message: str


@dataclass(frozen=True)
class CheckSource:
    """PUT a check: the pod fetches and verifies the artifact's files, and keeps none."""

    command: ClassVar[str] = "CheckSource"
    pod: PodObservation
    id: str
    artifact: Artifact


@dataclass(frozen=True)
class CorrectSource:
    """PUT another source to a pod that waits for its first version, or a later version."""

    command: ClassVar[str] = "CorrectSource"
    pod: PodObservation
    artifact: Artifact


@dataclass(frozen=True)
class RelayFiles:
    """GET the files that a waiting pod needs from the first holder that works, and PUT them."""

    command: ClassVar[str] = "RelayFiles"
    pod: PodObservation
    holders: tuple[PodObservation, ...]


@dataclass(frozen=True)
class Adopt:
    """PUT the owner: the HotUpgrade was created after the pod."""

    command: ClassVar[str] = "Adopt"
    pod: PodObservation


@dataclass(frozen=True)
class PushTrust:
    """PUT the CA bundle after a rotation."""

    command: ClassVar[str] = "PushTrust"
    pod: PodObservation


AttemptCommand = SetPermit | ReportPeers | SetWeight | Promote | RollBack
AgentCommand = StartUpgrade | AttemptCommand | Adopt | PushTrust | CheckSource | CorrectSource


@dataclass(frozen=True)
class PublishRevision:
    """Label and annotate the pod with the version that it runs. If `image` or `named_version` is
    None, that annotation is left unchanged."""

    command: ClassVar[str] = "PublishRevision"
    pod: PodObservation
    revision: str
    version: str
    image: str | None = None
    named_version: str | None = None


@dataclass(frozen=True)
class AddImageContainer:
    """PATCH an ephemeral container with the image into the pod.

    The container copies `path` to the pod's store, or only checks the path if `copy` is empty.
    `runner` is the program that runs a folder. With `followed`, the container copies as the app's
    user. With `comparison`, it compares the images instead. With `settings`, it reads the values of
    ConfigMaps and Secrets instead, and stores them under that name.
    """

    command: ClassVar[str] = "AddImageContainer"
    pod: PodObservation
    name: str
    image: str
    path: str
    copy: str = ""
    runner: str = ""
    followed: bool = False
    comparison: Comparison | None = None
    settings: str = ""


@dataclass(frozen=True)
class InitCopy:
    """An ephemeral container that is like the init container `of`, except for its image.
    `command` is that of the image, for an init container that has none of its own."""

    name: str
    of: str
    image: str
    command: tuple[str, ...] = ()


@dataclass(frozen=True)
class AddInitContainers:
    """PATCH ephemeral containers into the pod that run init containers again."""

    command: ClassVar[str] = "AddImageContainer"
    pod: PodObservation
    copies: tuple[InitCopy, ...]


@dataclass(frozen=True)
class ChangeInitImages:
    """PATCH the images of init containers, by name. Only a new sandbox runs them."""

    command: ClassVar[str] = "ChangeImage"
    pod: PodObservation
    images: Mapping[str, str]


@dataclass(frozen=True)
class CheckImage:
    """Pull the image, and check that the app's container could start with it: in an ephemeral
    container, or, if `in_own_pod` is set, in a short-lived pod on the same node."""

    command: ClassVar[str] = "CheckImage"
    pod: PodObservation
    name: str
    image: str
    in_own_pod: bool = False


@dataclass(frozen=True)
class ChangeImage:
    """PATCH the image of the twin or of the app's container, whichever is idle."""

    command: ClassVar[str] = "ChangeImage"
    pod: PodObservation
    change: ImageChange
    init_containers: tuple[str, ...] = ()  # these get the image in the same write


@dataclass(frozen=True)
class RequestCpu:
    """PATCH the CPU requests of the app's container and its twin, by name. Their sum stays."""

    command: ClassVar[str] = "RequestCpu"
    pod: PodObservation
    millicores: Mapping[str, int]


@dataclass(frozen=True)
class Enlarge:
    """PATCH the container's limits, so that there is room for the process of the target. A limit
    of 0 stays as it is. `configuration` is that of the StartUpgrade that follows."""

    command: ClassVar[str] = "Enlarge"
    pod: PodObservation
    target: Target
    limit_bytes: int
    millicores: int = 0
    configuration: Configuration | None = None


@dataclass(frozen=True)
class RestoreResources:
    """PATCH the container's original resources. `refused` says why the container could not be
    enlarged, and is empty if it was enlarged."""

    command: ClassVar[str] = "GiveBack"
    pod: PodObservation
    refused: str
    keeps_memory: bool = False


@dataclass(frozen=True)
class InspectImage:
    """POST a short-lived pod that reports on an image. An inspection may need two pods; the second
    one gets the first one's result in `program`."""

    command: ClassVar[str] = "InspectImage"
    asked: InspectionRequest
    program: Program | None = None


@dataclass(frozen=True)
class TryAgentImage:
    """POST the short-lived pod of a trial. `node` is empty if any node will do."""

    command: ClassVar[str] = "TryAgentImage"
    label: str
    node: str


@dataclass(frozen=True)
class DeleteShortLivedPod:
    command: ClassVar[str] = "DeleteShortLivedPod"
    name: str


TwinAction = CheckImage | ChangeImage | RequestCpu
PodChange = (
    TwinAction
    | AddImageContainer
    | AddInitContainers
    | ChangeInitImages
    | Enlarge
    | RestoreResources
)
ShortLivedPodAction = InspectImage | TryAgentImage | DeleteShortLivedPod


@dataclass(frozen=True)
class StartRollingUpdate:
    """PATCH the pod template's annotation, so that the workload replaces its pods."""

    command: ClassVar[str] = "Roll"
    token: str


@dataclass(frozen=True)
class ReplacePods:
    """DELETE these pods while the rollout is held. Without any, scale the ReplicaSets of a
    Deployment towards the hold's number of new pods. Nothing is deleted if a pod with one of the
    UIDs in `counted` is terminating or gone."""

    command: ClassVar[str] = "ReplacePods"
    pods: tuple[PodObservation, ...] = ()
    counted: frozenset[str] = frozenset()


class ReplacementMethod(Enum):
    """How the operator makes a workload replace one pod. objects/records/single_pod.py describes
    the first two methods."""

    OUTDATE = "label as outdated"
    DETACH = "detach"
    DELETE = "delete"


@dataclass(frozen=True)
class ReplaceUninjectedPods:
    """PATCH or DELETE these pods, which missed their injection, so that they are replaced."""

    command: ClassVar[str] = "ReplacePods"
    pods: tuple[PodObservation, ...]
    way: ReplacementMethod


@dataclass(frozen=True)
class AttachPods:
    """PATCH these detached pods, so that their ReplicaSet adopts them again."""

    command: ClassVar[str] = "ReplacePods"
    pods: tuple[PodObservation, ...]


@dataclass(frozen=True)
class DeleteStuckPod:
    """DELETE a pod that cannot start with its injection. The next one is created without it."""

    command: ClassVar[str] = "DeleteStuckPod"
    pod: PodObservation


@dataclass(frozen=True)
class StoreVersion:
    """Store in the workload which version the replacements of these pods must start.

    For a held rollout, that is the held version, or the last good one if `goes_back` is set.
    `touched` is copied into the hold, and equals what the same plan writes to the status. A named
    version has no hold: then the action writes only `named`, and None removes that record.
    """

    command: ClassVar[str] = "StoreVersion"
    pods: tuple[str, ...]
    goes_back: bool
    touched: TouchedData = UNTOUCHED
    in_hold: bool = True
    named: DataVersion | None = None
    guards_data: bool = True  # no pod stops if the write fails


@dataclass(frozen=True)
class ReleaseWorkload:
    """PATCH a held workload, so that its controller continues. `upgraded` means that the pods
    already run the new template's program. The controller is told that first, so that it replaces
    no pod."""

    command: ClassVar[str] = "ReleaseWorkload"
    upgraded: bool
    # Why the pods are replaced. Only the history uses it.
    cause: Cause = field(default=NO_CAUSE, compare=False)
    # The controller must replace these pods, whichever template the workload gets next.
    outdated: tuple[PodObservation, ...] = field(default=(), compare=False)


@dataclass(frozen=True)
class SettleHold:
    """PATCH a workload, so that its prepared hold begins, or else is removed."""

    command: ClassVar[str] = "SettleHold"
    begins: bool


@dataclass(frozen=True)
class ReportHold:
    """PATCH the state of the hold of this image into the workload, whose status then shows it."""

    command: ClassVar[str] = "ReportHold"
    image: str
    hold: Hold


@dataclass(frozen=True)
class MoveTraffic:
    """PATCH a route's weights, or the selector of its Services or subsets."""

    command: ClassVar[str] = "MoveTraffic"
    patch: Patch


@dataclass(frozen=True)
class HoldAutoscaler:
    """PATCH an autoscaler, so that it does not scale while pods have two processes."""

    command: ClassVar[str] = "HoldAutoscaler"
    kind: str
    name: str
    patch: Object


@dataclass(frozen=True)
class ReleaseAutoscaler:
    """PATCH a held autoscaler, so that it scales again."""

    command: ClassVar[str] = "ReleaseAutoscaler"
    kind: str
    name: str
    patch: Object


AutoscalerAction = HoldAutoscaler | ReleaseAutoscaler
WorkloadAction = (
    StartRollingUpdate
    | ReplacePods
    | ReplaceUninjectedPods
    | AttachPods
    | DeleteStuckPod
    | StoreVersion
    | ReleaseWorkload
    | SettleHold
    | ReportHold
    | MoveTraffic
    | AutoscalerAction
)


PodAction = AgentCommand | PodChange | PublishRevision
Action = PodAction | WorkloadAction | ShortLivedPodAction | RelayFiles
