"""What a reconcile observes of one HotUpgrade. A plan knows nothing else."""

from dataclasses import dataclass, field
from functools import cached_property

import msgspec

from hotupgrade_api.agent_messages import (
    AgentStatus,
    PodState,
)
from hotupgrade_api.image_copy import AppContainer, copy_name
from hotupgrade_api.resource import IMAGE_REVISION, HotUpgradeSpec, OciSource, WorkloadRef
from hotupgrade_api.resource_status import HotUpgradeStatus, ResolvedImage
from hotupgrade_operator.analysis.metric_status import Measurement
from hotupgrade_operator.kube import managed_fields
from hotupgrade_operator.kube.enlargement import Enlargement
from hotupgrade_operator.kube.image_container import PREFIX, ImageContainer
from hotupgrade_operator.kube.termination import Termination
from hotupgrade_operator.kube.twin_pod import TwinPod
from hotupgrade_operator.kube.workload import Container, Workload
from hotupgrade_operator.model import autoscaler_view, image_view, traffic_view
from hotupgrade_operator.model.autoscaler_view import AutoscalerView
from hotupgrade_operator.model.condition import Reason
from hotupgrade_operator.model.image_view import ImageView
from hotupgrade_operator.model.memory_headroom import Headroom, headroom_of
from hotupgrade_operator.model.traffic_view import TrafficView
from hotupgrade_operator.outbound import allowed_hosts
from hotupgrade_operator.outbound.allowed_hosts import AllowedHosts

# The spec of a HotUpgrade that cannot be read, or that does not exist.
UNREAD = HotUpgradeSpec(workload_ref=WorkloadRef(api_version="", kind="", name=""))

UNRESOLVED = ResolvedImage()


class PodObservation(msgspec.Struct, frozen=True, dict=True):
    """One pod of the workload. agent is None where it was not asked or did not respond.

    A struct, because a copy takes a tenth of a dataclass' time, and each reconcile makes some for
    every pod. It has a __dict__ for the cached property.
    """

    name: str
    uid: str
    created: str = ""  # RFC 3339
    ip: str = ""
    restarts: int = 0  # of the app's container
    ready: bool = True
    unready_since: str = ""  # RFC 3339; empty also if the cause says nothing about the app
    termination: Termination = Termination()
    has_startup_probe: bool = False
    crash_looping: bool = False  # CrashLoopBackOff of the app
    lacks_image: bool = False  # its node cannot pull the app's first image again
    terminating: bool = False
    started: bool = True  # its containers run, and it has an IP
    injected: bool = True
    refused: str = ""  # why it cannot be injected, nor can a new pod
    outdated: str = ""  # why it has no launcher, though a new pod gets one
    outdated_settings: str = ""  # settings that only the launcher of a new pod has
    probe_note: str = ""  # why its readiness probe cannot be the dark probe
    liveness_note: str = ""  # the same for its liveness probe
    startup_note: str = ""  # the same for its startup probe
    boot_revision: str = IMAGE_REVISION  # the revision that it started with; empty: unknown
    restart: int = 0  # it was created with the configuration of every restart up to this number
    watches: tuple[str, ...] = ()  # the kinds of objects whose changes its agent reports
    first_image: str = ""  # that the app's container was created with
    image_digest: str = ""  # of that image, as the node reports it
    image_id: str = ""  # of the app's container now, as the node reports it
    command: tuple[str, ...] = ()  # that the webhook gave the app
    command_of_image: bool = False  # it was left to the image; without a launcher: and not known
    revision_label: str = ""
    version_annotation: str = ""
    agent: AgentStatus | None = None
    agent_error: str = ""  # why it did not respond; of a pod that has not started: why it cannot
    image_containers: tuple[ImageContainer, ...] = ()
    image_container_error: str = ""  # why the last one could not be added
    image_container_forbidden: bool = False  # neither can others
    enlargement: Enlargement | None = None  # memory for a second process, not given back yet
    resize_problem: str = ""  # of the kubelet
    resize_error: str = ""  # of the kubelet, after it has accepted the resize
    resize_refused: str = ""  # why the container cannot be enlarged now
    resizing: bool = False  # the operator has just resized it: the kubelet may still be at it
    twin: TwinPod | None = None
    no_twin: str = ""  # why it has none, although its scope was Image
    image_change_refused: str = ""  # by the API server
    restarts_in_place: bool = False  # set by rollout/restarted_pods.py: it needs no other image
    # Set by rollout/unresponsive_pods.py:
    needs_replacement: bool = False
    upgrade_has_ended: bool = False  # it has not responded for so long that none is under way

    @cached_property  # a plan needs it several times
    def headroom(self) -> Headroom | None:
        """None: there is no limit, or no estimate, as while two processes run."""
        if self.twin is not None and not (self.twin.shares_memory or self.restarts_in_place):
            return None  # the second process has the twin's limit
        return headroom_of(self.agent.launcher) if self.agent and self.agent.launcher else None

    @property
    def first_image_key(self) -> str:
        """Pods with the same key have the same files."""
        return self.image_digest or self.first_image

    def image_container(self, name: str) -> ImageContainer | None:
        return next((each for each in self.image_containers if each.name == name), None)

    def copiers(self, source: OciSource) -> list[ImageContainer]:
        """The containers that were added to copy this source, the oldest first."""
        begins = f"{PREFIX}{copy_name(source)}-"
        return [each for each in self.image_containers if each.name.startswith(begins)]

    @property
    def in_probation(self) -> bool:
        """Whether its old process is drained before the commit, so that users reach the new one."""
        progress = self.agent.progress if self.agent else None
        return progress is not None and progress.probation and progress.state is PodState.WATCHING

    @property
    def responds(self) -> bool:
        """Both the agent and the launcher."""
        return self.agent is not None and self.agent.launcher is not None

    @property
    def committed_revision(self) -> str:
        """What its container runs after a restart: the last known one if the agent does not
        respond."""
        if self.agent is not None:
            return self.agent.committed_revision
        return self.revision_label or self.boot_revision

    @property
    def is_ending(self) -> bool:
        """Deleted, or its launcher is stopping: a node that shuts down or evicts the pod stops the
        containers while the API server still shows them running."""
        launcher = self.agent.launcher if self.agent else None
        return self.terminating or (launcher is not None and launcher.stopping)


@dataclass(frozen=True)
class Refusal:
    """Why the present spec cannot be carried out."""

    reason: Reason
    message: str  # what is wrong, where, and what it must be
    temporary: bool = False  # it ends by itself
    unwatched: bool = False  # a change of an object without a watch may end it
    ends_hold: bool = False  # the held image is left to the workload's own rollout


@dataclass(frozen=True)
class ImageCheck:
    """The container that resolves an image's tag, and checks that the path is in the image. whole:
    it checks that the app's container could start with the image."""

    container: str
    ref: str
    path: str
    whole: bool = False


@dataclass(frozen=True)
class Comparison:
    """Two containers in one of the pods with a first image: `lister` writes the listing of that
    image to the store, and `container` compares the image `ref` with it."""

    container: str
    ref: str
    first_image: str  # PodObservation.first_image_key
    lister: str
    listing: str  # its name in the store
    wanted: AppContainer  # as far as the spec tells


@dataclass(frozen=True)
class Observation:
    """Functions take it as `seen`. spec: the one in force, which is the last accepted one while the
    present one is refused."""

    namespace: str
    name: str
    uid: str
    generation: int
    spec: HotUpgradeSpec
    status: HotUpgradeStatus
    pods: tuple[PodObservation, ...] = ()
    workload: Workload = field(default_factory=Workload)
    refusal: Refusal | None = None
    image: ResolvedImage = UNRESOLVED  # the spec has its digest already
    images: ImageView = image_view.NOTHING
    can_follow: bool = True  # whether the operator may hold rollouts
    can_change_images: bool = True  # whether it may change images of pods
    whole_image: bool = False  # the spec follows the image with scope Image
    follows_workload: bool = False  # the spec names no artifact but the image of the pod template
    followed_image: str = ""  # of the pod template, if the spec follows it and it was changed
    image_check: ImageCheck | None = None  # that the present spec waits for
    comparisons: tuple[Comparison, ...] = ()  # of the followed image, without a result yet
    unresolved_name: str = ""  # for people: the present spec's version, if its image has no digest
    request: str = ""  # the annotation hotupgrade.io/request
    measurements: tuple[Measurement, ...] = ()  # since the last observation
    prometheus_allowed: AllowedHosts = allowed_hosts.ANY
    webhook_allowed: AllowedHosts = allowed_hosts.ANY
    traffic: TrafficView = traffic_view.NOTHING
    can_hold_autoscalers: bool = True  # whether the operator may patch them
    autoscalers: AutoscalerView = autoscaler_view.NOTHING
    trust: str = ""  # digest of the CA bundle for the agents; empty: do not send it
    authors: managed_fields.Authors = managed_fields.UNKNOWN

    @property
    def app(self) -> Container:
        """The app's container in the pod template."""
        return self.workload.app(self.spec.container)

    @property
    def template_container(self) -> str:
        return self.app.name

    @property
    def template_image(self) -> str:
        return self.app.image

    @property
    def held_image(self) -> str:
        record = self.workload.hold.record
        return record.image if record else self.followed_image

    @property
    def min_ready_seconds(self) -> int:
        """For so long a version must be ready before the workload gives up an old pod for it."""
        return self.workload.template.min_ready_seconds if self.workload.template else 0

    @property
    def window_seconds(self) -> int:
        """The rollback window."""
        return max(self.spec.handoff.rollback_window_seconds, self.min_ready_seconds)

    @property
    def first_wave_seconds(self) -> int:
        """How long the first wave of an early start serves alone."""
        early = self.spec.strategy.early_start
        return max(early.first_wave_seconds, self.min_ready_seconds) if early else 0
