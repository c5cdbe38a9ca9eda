"""Defines what a reconcile observes of one HotUpgrade. An observation never changes.

What follows from it is in wanted.py.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from functools import cached_property
from itertools import combinations
from types import MappingProxyType
from typing import Self

import msgspec

from hotupgrade_api.agent_messages import AgentStatus, FetchFailure, Progress
from hotupgrade_api.artifact import IMAGE_REVISION, OciSource
from hotupgrade_api.image_copy import copy_name
from hotupgrade_api.image_status import ImageConfig
from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.launcher_status import LauncherStatus
from hotupgrade_api.pod_state import FINAL, PodState
from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_api.resource_status import DefaultsStatus, HotUpgradeStatus
from hotupgrade_api.spec import HotUpgradeSpec, WorkloadRef
from hotupgrade_api.stop_first import Permit, StopProgress
from hotupgrade_operator.objects.admitted_pod import NOT_ASKED, Admission
from hotupgrade_operator.objects.kube import managed_fields
from hotupgrade_operator.objects.kube.disruption_budget import DisruptionBudget
from hotupgrade_operator.objects.kube.pod_spec import Limits
from hotupgrade_operator.objects.kube.resource import ObjectKey
from hotupgrade_operator.objects.kube.termination import Termination
from hotupgrade_operator.objects.records.enlargement import Enlargement
from hotupgrade_operator.objects.records.image_container import PREFIX, ImageContainer
from hotupgrade_operator.objects.records.inspection import InspectionPod
from hotupgrade_operator.objects.template_edit import NO_EDIT, TemplateEdit
from hotupgrade_operator.objects.twin_pod import TwinPod
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.model.features import (
    NO_ANALYSIS,
    NO_ROUTE,
    UNREAD_OVERLAP,
    CheckedAnalysis,
    OverlapReading,
    Route,
)
from hotupgrade_operator.release.model.image_view import NO_IMAGES, ImageView
from hotupgrade_operator.release.model.memory import Memory

# The spec of a HotUpgrade that cannot be read, or that does not exist.
UNREADABLE_SPEC = HotUpgradeSpec(workload_ref=WorkloadRef(api_version="", kind="", name=""))

BEFORE_TRAFFIC = (
    PodState.FETCHING,
    PodState.STAGED,
    PodState.STARTING,
    PodState.STOPPING,
    PodState.STOPPED,
    PodState.PROBING,
    PodState.ROLLING_BACK,
)


@dataclass(frozen=True)
class InjectionView:
    """What a reconcile observes about the injection of new pods, for wanted/injection.py."""

    retry_key: str  # a new value repeats the checks; see `tried_for` in the status
    refused: str  # why the API server refuses an injected pod
    # False for a new refusal, which is tried again because a quota's count may be out of date.
    is_confirmed: bool = True
    unknown: str = ""  # why the dry run has no result
    has_quota: bool = False  # the namespace has a ResourceQuota
    next_dry_run_seconds: float | None = None  # None: the next dry run needs no extra reconcile
    stuck: frozenset[str] = frozenset()  # UIDs of pods whose injection has kept failing
    failed_node: str = ""  # the node of the first stuck pod
    trial: InspectionPod | None = None
    no_trial: str = ""  # why the trial's pod cannot be created
    kernel: str = ""  # the kernel version of the trial's node


class PodHealth(Enum):
    """Whether a pod is available, or else why not. pods/health.py decides that."""

    SHUTTING_DOWN = auto()
    NODE_LOST = auto()  # the pod's node is lost
    CRASHING = auto()
    IN_GAP = auto()
    UNREADY = auto()
    BRIEFLY_UNREADY = auto()  # the pod may never have stopped serving
    # The pod is ready, but its agent does not respond, so the pod may be in a gap.
    UNRESPONSIVE = auto()
    WITHDRAWING = auto()  # still ready, but may leave its Services or stop at any moment
    WARMING_UP = auto()
    AVAILABLE = auto()


KEEPS_SERVING = (PodHealth.AVAILABLE, PodHealth.WARMING_UP)
SERVES = (*KEEPS_SERVING, PodHealth.WITHDRAWING, PodHealth.UNRESPONSIVE)


class PodObservation(msgspec.Struct, frozen=True):
    """One pod of the workload. `agent` is None if the agent was not asked or did not respond.

    This is a struct, because each reconcile copies every pod several times, and a struct is copied
    ten times as fast as a dataclass.
    """

    # Identity and life cycle.
    name: str
    uid: str
    created: str = ""  # RFC 3339
    labels: Mapping[str, str] = MappingProxyType({})
    ip: str = ""
    runs: bool = True  # the pod's containers run, and the pod has an IP
    terminating: bool = False  # the pod is being deleted; see also `is_shutting_down`
    termination: Termination = Termination()  # the preStop hook and the grace period
    node_is_lost: bool = False  # as Kubernetes reports it. The agent is not asked then
    is_being_restored: bool = False  # its files are incomplete, so it must not be replaced yet
    awaits_replacement: bool = False  # the pod has lost its sandbox before a migration
    has_istio_proxy: bool = False

    # Readiness and probes. The times are RFC 3339.
    ready: bool = True
    ready_since: str = ""
    unready_since: str = ""  # also empty if the cause says nothing about the app
    readiness_changed: str = ""  # the last change, whatever its cause
    has_outdated_gate: bool = False  # `ready` does not show that the load balancer uses the pod
    probes_are_gated: bool = False  # no probe of the app would fail while the app is stopped first
    has_readiness_gate: bool = False  # the agent can make the pod unready
    # How long the kubelet needs to notice that the agent made the pod unready.
    unready_seconds: int | None = None
    # If set, being unready does not show that the pod has withdrawn from its Services.
    is_unready_despite_probes: bool = False
    probe_note: str = ""  # why the agent cannot send the readiness probe to a new process
    liveness_note: str = ""  # the same for the liveness probe
    startup_note: str = ""  # the same for the startup probe

    # Crashes and failed starts.
    restarts: int = 0  # of the app's container
    crash_looping: bool = False  # the app's container is in CrashLoopBackOff
    # Applies to the last termination of a container that shares the app's memory limit.
    was_oom_killed: bool = False
    start_problem: str = ""  # why the app's container or an init container does not run
    # `start_problem` describes the last exit, and the container runs again.
    is_between_crashes: bool = False
    lacks_image: bool = False  # the node cannot pull the app's first image again

    # What the webhook did when the pod was created.
    injected: bool = True
    refused: str = ""  # why the webhook did not inject the pod
    injection_problem: str = ""  # why the agent or the launcher cannot start
    record: InjectionRecord = InjectionRecord()
    boot_revision: str = IMAGE_REVISION  # the revision that the webhook gave the pod
    runs_named_init: bool = False  # an init container with the pod's named version runs
    restart: int = 0  # the pod was created with the configuration of all restarts up to this number
    watches: tuple[str, ...] = ()  # the kinds of objects whose changes the agent reports
    command: tuple[str, ...] = ()  # the command that the webhook gave the app
    # The command was left to the image. In a pod without a launcher, it was also unknown.
    command_of_image: bool = False

    # The images of the pod's own containers.
    first_image: str = ""  # the image with which the app's container was created
    image_digest: str = ""  # of the first image, as the node reports it
    image_id: str = ""  # of the present image of the app's container, as the node reports it
    images: tuple[tuple[str, str], ...] = ()  # name and image, if the webhook has recorded none
    init_images: tuple[tuple[str, str], ...] = ()  # name and image, of record.init_containers
    stop_signal: str = ""  # as the kubelet reports it; few kubelets do
    twin: TwinPod | None = None
    no_twin: str = ""  # why the pod has no twin, although its scope was Image
    image_change_refused: str = ""  # why the API server refused to change an image

    # The ephemeral containers that copy, compare or check images.
    image_containers: tuple[ImageContainer, ...] = ()
    image_container_error: str = ""  # why the last container could not be added
    image_container_forbidden: bool = False  # no further container can be added either

    # The label and the annotations that publish the version: see objects/records/running.py.
    revision_label: str = ""
    version_annotation: str = ""
    running_image: str = ""
    named_version: str = ""
    has_old_env: bool = False

    # What the agent reports.
    agent: AgentStatus | None = None
    agent_error: str = ""  # why the agent did not respond, or why the pod cannot start
    waiting: AgentStatus | None = None  # replaces `agent` until the pod has its first version
    boot_failure: FetchFailure | None = None  # why the pod lacks its first version

    # Resources, and their resize for a second process.
    limits: Limits = Limits()
    is_guaranteed: bool = False  # the QoS class is Guaranteed
    enlargement: Enlargement | None = None  # added resources that have not been given back yet
    resizing: bool = False  # the operator has just resized the pod; the kubelet may not be done
    resize_problem: str = ""  # why the kubelet has not accepted the resize
    resize_error: str = ""  # the kubelet's error after it has accepted the resize
    resize_refused: str = ""  # why the last enlargement failed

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
    def progress(self) -> Progress | None:
        """Returns the progress of the pod's last upgrade."""
        return self.agent.progress if self.agent else None

    @property
    def state(self) -> PodState | None:
        """Returns the state of the pod's last upgrade."""
        return self.agent.progress.state if self.agent and self.agent.progress else None

    def upgrade_in(self, *states: PodState) -> Progress | None:
        """Returns the pod's last upgrade, if it is in one of these states."""
        return self.progress if self.state in states else None

    def upgrade_to(self, revision: str) -> Progress | None:
        """Returns the pod's last upgrade, if it is an upgrade to this revision."""
        progress = self.progress
        return progress if progress and progress.revision == revision else None

    @property
    def open_upgrade(self) -> Progress | None:
        """Returns the pod's last upgrade, unless it has ended."""
        return None if self.state in FINAL else self.progress

    @property
    def weight(self) -> int:
        """Returns the share of new connections that go to the new process, in percent."""
        return self.progress.weight if self.progress else 0

    @property
    def base_image(self) -> str:
        """Returns the image that the pod's agent reports, or "" if that is not known."""
        return self.agent.base.image if self.agent else ""

    @property
    def awaited_revision(self) -> str:
        """Returns the revision that the pod's boot fetches. After a restore, this may be a later
        revision than `boot_revision`."""
        return (
            self.waiting.boot.revision if self.waiting and self.waiting.boot else self.boot_revision
        )

    @property
    def recovery(self) -> Progress | None:
        """Returns the agent's own upgrade, which brings a process back after a failure."""
        return self.agent.recovery if self.agent else None

    @property
    def stop(self) -> StopProgress | None:
        """Returns the state of the stop, if the pod's last upgrade stops first."""
        return self.agent.progress.stop_first if self.agent and self.agent.progress else None

    @property
    def is_down(self) -> bool:
        """Returns whether the pod is in a gap: no process serves, even if the kubelet reports the
        pod as ready."""
        return self.stop is not None and self.stop.gap_since > 0

    @property
    def started_after_stop(self) -> bool:
        """Returns whether the last upgrade has stopped the old process, and then started the new
        version."""
        return self.stop is not None and self.stop.started

    @property
    def is_starting(self) -> bool:
        """Returns whether the new version has started after a stop, and does not serve yet."""
        return self.is_down and self.started_after_stop

    @property
    def keeps_crashing(self) -> bool:
        """Returns whether the app's container fails repeatedly.

        The kubelet reports CrashLoopBackOff only during a part of its back-off, so restarts count
        too. An exit is expected, and does not count, while the container gets its next image.
        """
        is_reported = self.crash_looping or self.lacks_image
        if is_reported or not self.start_problem or self.is_between_crashes:
            return is_reported
        is_expected = any(each and each.awaits for each in (self.progress, self.recovery))
        return not self.runs or (self.restarts > 0 and not is_expected)

    @property
    def may_become_ready(self) -> bool:
        """Returns whether the pod is unready, and nothing suggests that it will stay unready."""
        return not (self.ready or self.keeps_crashing)

    @property
    def is_stopping_first(self) -> bool:
        """Returns whether the upgrade stops first, and the new process has no clients yet."""
        return self.stop is not None and self.state in BEFORE_TRAFFIC

    def has_permit(self, permit: Permit) -> bool:
        """Returns whether the last upgrade has received this permit, or a later one."""
        return self.stop is not None and self.stop.permit.includes(permit)

    @property
    def awaits_permit(self) -> bool:
        return self.is_stopping_first and not self.has_permit(Permit.WITHDRAW)

    @property
    def is_withdrawn_but_running(self) -> bool:
        """Returns whether the pod leaves its Services for a stop, while its old process still
        serves."""
        has_permit = self.stop is not None and self.stop.permit is Permit.WITHDRAW
        return has_permit and self.is_stopping_first and not self.is_down

    @property
    def launcher(self) -> LauncherStatus | None:
        return self.agent.launcher if self.agent else None

    @property
    def has_restarted_since_upgrade(self) -> bool:
        """A launcher remembers its last upgrade until its container exits."""
        return self.launcher is not None and self.launcher.upgrade is None

    @property
    def in_probation(self) -> bool:
        """In a probation, the old process drains before the commit, so traffic reaches the new
        one."""
        progress = self.progress
        return progress is not None and progress.probation and progress.state is PodState.WATCHING

    @property
    def responds(self) -> bool:
        """Returns whether both the agent and the launcher respond."""
        return self.agent is not None and self.agent.launcher is not None

    @property
    def has_keeper(self) -> bool:
        """Returns whether the twin only keeps the sockets, while the app stops first."""
        return self.twin is not None and self.record.stop_first

    @property
    def is_enlarged(self) -> bool:
        """Returns whether the launcher reports the limits that the operator asked for. The launcher
        reports no CPU limit if the kubelet enforces none."""
        launcher, asked = self.launcher, self.enlargement
        if launcher is None or asked is None or launcher.memory_limit_bytes < asked.limit_bytes:
            return False
        return not 0 < launcher.cpu_limit_millicores < asked.millicores

    @property
    def has_restarted_enlarged(self) -> bool:
        """Returns whether the app's container has started with the enlarged limits. The app may
        have sized itself for those, and a `resourceFieldRef` has put them into its variables."""
        before = self.enlargement.restarts if self.enlargement else None
        return before is not None and self.restarts > before

    @property
    def is_shutting_down(self) -> bool:
        """Returns whether the pod is being deleted, or its launcher is stopping. A node that shuts
        down or evicts the pod stops the containers while the API server still shows them
        running."""
        launcher = self.launcher
        return self.terminating or (launcher is not None and launcher.stopping)

    @property
    def is_live(self) -> bool:
        """A live pod is neither terminating nor on a lost node, so a change to it can take
        effect."""
        return not (self.is_shutting_down or self.node_is_lost)


@dataclass(frozen=True)
class Observation:
    """What one reconcile has observed. Functions take it as `seen`."""

    namespace: str
    name: str
    uid: str
    generation: int
    # The user's spec with defaults, or the last accepted spec if the user's cannot be read.
    spec: HotUpgradeSpec
    status: HotUpgradeStatus  # only for writing the next status. Decisions read `memory`
    pods: tuple[PodObservation, ...] = ()
    workload: Workload = field(default_factory=Workload)
    unreadable: str = ""  # why the spec cannot be read
    stored_images: ImageView = NO_IMAGES
    inspection_pods: tuple[InspectionPod, ...] = ()
    check_pods: tuple[InspectionPod, ...] = ()  # their results are in `image_containers` of pods
    shared_images: tuple[ImageConfig, ...] = ()  # results that the operator has in memory
    budgets: tuple[DisruptionBudget, ...] = ()  # only those of pods that missed their injection
    admission: Admission = NOT_ASKED
    edit: TemplateEdit = NO_EDIT
    injection: InjectionView | None = None  # None: the image is not followed
    misread: str = ""  # why an autoscaler would scale injected pods wrongly, with the remedy
    overlap_reading: OverlapReading = UNREAD_OVERLAP
    leftover_trial_pods: tuple[str, ...] = ()  # names; their trials have ended
    can_follow: bool = True  # whether the operator may hold rollouts
    version_labels: tuple[str, ...] = ()  # the chart's images.versionLabels
    can_change_images: bool = True  # whether the operator may change images of pods
    request: str = ""  # the annotation hotupgrade.io/request
    analysis: CheckedAnalysis = NO_ANALYSIS
    route: Route = NO_ROUTE
    can_hold_autoscalers: bool = True  # whether the operator may patch autoscalers
    operator_shortage: str = ""  # which limit of the operator is too low, with the remedy
    trust: str = ""  # digest of the CA bundle for the agents; empty: do not send it
    authors: managed_fields.Authors = managed_fields.UNKNOWN
    defaults: DefaultsStatus | None = None  # the defaults in `spec`; None: the stored ones

    @cached_property
    def memory(self) -> Memory:
        return Memory.of(self.status)

    def using_memory(self, memory: Memory) -> Self:
        """Returns the observation as if the status had stored this memory."""
        return (
            self if memory is self.memory else replace(self, status=memory.written_to(self.status))
        )

    @cached_property  # the command to each pod needs it
    def answered_revisions(self) -> frozenset[str]:
        """The revisions for which a process that awaits promotion has answered requests. A pod that
        gets a weight for one of them need not look for its first requests."""
        held = (pod.upgrade_in(PodState.HOLDING) for pod in self.pods)
        return frozenset(each.revision for each in held if each and each.answered)

    @cached_property
    def digests_are_of_one_platform(self) -> bool:
        """CRI-O may report the digest of its node's platform, which is wrong for other nodes."""
        found = {
            (pod.first_image, pod.launcher.architecture, pod.image_digest)
            for pod in self.pods
            if pod.launcher and pod.launcher.architecture
        }
        return any(
            one[1] != other[1] and (one[0] != other[0] or one[2] != other[2])
            for one, other in combinations(found, 2)
        )

    @property
    def key(self) -> ObjectKey:
        return self.namespace, self.name

    @property
    def is_labelled(self) -> bool:
        """Returns whether the workload's new pods ask for injection."""
        return self.workload.spec.template.metadata.labels.get(LABEL_NAME) == self.name
