"""Defines the desired state that follows from an observation, before any action. The package
`wanted` computes it."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from enum import Enum, auto
from functools import cached_property
from types import MappingProxyType
from typing import Self

import msgspec

from hotupgrade_api.artifact import IMAGE_REVISION, Artifact, OciScope
from hotupgrade_api.image_status import ResolvedImage
from hotupgrade_api.pod_state import FINAL
from hotupgrade_api.revision import program_of
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_api.strategy import Step
from hotupgrade_operator.objects.kube.pod_template import Container
from hotupgrade_operator.objects.kube.workload_kind import WorkloadKind
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.model.delivery import CheckResults, Delivery
from hotupgrade_operator.release.model.image_view import NO_IMAGES, ImageView
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.memory_headroom import Headroom, headroom_of
from hotupgrade_operator.release.model.observation import (
    KEEPS_SERVING,
    SERVES,
    Observation,
    PodHealth,
    PodObservation,
)
from hotupgrade_operator.release.model.origin import other_images, overtaken_images
from hotupgrade_operator.release.model.resolution import Pulling, Resolution, Resolved
from hotupgrade_operator.release.model.revisions import Target, entry, from_history, is_rejected


class Release(Enum):
    """The kind of release that a reconcile handles. `_classify` in wanted/find.py decides the kind.

    A held rollout keeps its kind if the spec becomes invalid meanwhile, because an undo must still
    work. So whether a valid spec follows the image is another question: `Wanted.follows_workload`.
    """

    NAMED = auto()  # the spec names the version, has no artifact, or is invalid
    # The workload's own rollout delivers the followed image, or has delivered it.
    LEFT_TO_WORKLOAD = auto()
    DELIVERED_HOT = auto()  # the followed image was delivered hot, and the hold has ended
    NEW_IMAGE = auto()  # the rollout is held for another image
    RESTART = auto()  # the rollout is held for new settings, with the good image
    UNDO = auto()  # the rollout is held, and the template has the good image and settings again

    @property
    def holds_rollout(self) -> bool:
        return self is Release.NEW_IMAGE or self.has_good_image

    @property
    def has_good_image(self) -> bool:
        return self in (Release.RESTART, Release.UNDO)


class AssessedPod(PodObservation, frozen=True, dict=True):
    """A pod, with what the spec, the status and the time say about it."""

    health: PodHealth = PodHealth.UNREADY
    origin: str = ""  # the first image, as the pod template named it: model/origin.py
    no_launcher_reason: str = ""  # why the pod has no launcher, though a new pod gets one
    outdated_settings: str = ""  # settings that only the launcher of a new pod has
    incapable_reason: str = ""  # why a hot upgrade is impossible, whatever the agent reports
    started_with: str = IMAGE_REVISION  # the pod's first revision; empty if unknown
    # Maps a program to the revision of a restart that the pod counts as having, because the pod was
    # created after that restart.
    restart_revisions: Mapping[str, str] = MappingProxyType({})
    restarts_in_place: bool = False  # the pod has a twin, but the restart needs no other image
    may_overlap: bool = True  # Delivery.may_overlap, for functions that get only the pod
    not_enlarged_reason: str = ""  # why the container cannot be enlarged now
    needs_replacement: bool = False  # unresponsive for so long that only a new pod helps
    upgrade_has_ended: bool = False  # unresponsive for so long that its upgrade must be over
    is_agent_starting: bool = False  # the pod is new, and its agent starts a moment after its app
    is_skipped: bool = False  # the pod's node is lost, and the upgrade goes on without the pod
    stale_values_reason: str = ""  # why a named version would keep old values of the app's objects
    missing_from_spec: str = ""  # the part of the spec that the pod was created without
    needs_no_launcher: bool = False  # the pod missed the webhook, and no release waits for it
    # An edit of the template replaces the pod, and the new pod gets the version.
    is_outgoing: bool = False

    @property
    def serves(self) -> bool:
        """Returns whether traffic reaches the pod's app, as far as known. The pod need not be
        available."""
        return self.health in SERVES

    @property
    def keeps_serving(self) -> bool:
        """Returns whether the pod is available, or is only warming up."""
        return self.health in KEEPS_SERVING

    @property
    def hot_capable(self) -> bool:
        launcher = None if self.may_overlap else self.launcher
        needs_no_listener = launcher is not None and (launcher.no_listener or self.is_down)
        is_able = self.agent is not None and (self.agent.hot_capable or needs_no_listener)
        return is_able and not (self.incapable_reason or self.is_outgoing)

    @property
    def reason(self) -> str:
        """Returns why the pod is not hot capable, or why its agent does not respond."""
        return self.incapable_reason or (self.agent.reason if self.agent else self.agent_error)

    @property
    def revision(self) -> str:
        """Returns the revision that serves. It is empty if the agent does not respond."""
        return (
            self.restart_revisions.get(self.agent.revision, self.agent.revision)
            if self.agent
            else ""
        )

    @property
    def first_revision(self) -> str:
        return self.restart_revisions.get(self.started_with, self.started_with)

    @property
    def committed_revision(self) -> str:
        """Returns the revision that the app's container would run after a restart, as far as
        known."""
        if self.agent is None:
            return self.revision_label or self.first_revision
        if self.agent.superseded:  # the launcher does not start what the store has committed
            return IMAGE_REVISION
        committed, progress = self.agent.committed_revision, self.agent.progress
        # A pod that was restored without the webhook has its last image, and an empty store.
        if self.twin and committed == IMAGE_REVISION:
            if progress is None:
                committed = self.twin.app.version.revision
            elif progress.state not in FINAL and progress.revision != IMAGE_REVISION:
                committed = progress.previous_revision
        return self.restart_revisions.get(committed, committed)

    @property
    def runs_own_program(self) -> bool:
        """Returns whether the pod has committed no program other than that of its image, as far as
        known."""
        return program_of(self.committed_revision) in ("", IMAGE_REVISION)

    @property
    def program_of_container(self) -> str:
        """Returns the revision of the image that the app's container has. After a restart of the
        node, an init container with that image may keep the pod from starting. The pod's agent is
        not asked then, and the pod's label may be out of date."""
        return self.twin.app.version.revision if self.twin and not self.runs else IMAGE_REVISION

    @cached_property  # a plan needs it several times
    def headroom(self) -> Headroom | None:
        """Returns None without a memory limit or an estimate, as while two processes run."""
        if not self.may_overlap:
            return None
        if self.twin is not None and not (self.twin.shares_memory or self.restarts_in_place):
            return None  # the second process has the twin's limit
        return headroom_of(self.launcher, self.limits.memory_bytes)

    @property
    def has_tight_memory(self) -> bool:
        """Returns whether a somewhat larger version would reach the memory limit beside the old
        process. False while two processes run."""
        return self.headroom is not None and self.headroom.is_tight


@dataclass(frozen=True)
class ImageFacts:
    images: ImageView
    spec: HotUpgradeSpec
    workload: Workload
    pods: Sequence[PodObservation]

    @cached_property
    def app(self) -> Container:
        return self.workload.app(self.spec.container)


@dataclass(frozen=True)
class DueCheck:
    """A source check: the pod fetches these files, or is about to. `has_begun` means that the pod's
    agent has the command."""

    pod: PodObservation
    id: str
    files: Artifact
    has_begun: bool


@dataclass(frozen=True)
class Wanted:
    """The desired state in one reconcile. Functions take it as `wanted`."""

    seen: Observation
    now: datetime  # the time of the observation, which the whole reconcile uses
    release: Release
    # The spec in force, with the metrics of its templates and the digest of its image. Until the
    # present spec is accepted, this is the last accepted spec.
    spec: HotUpgradeSpec
    memory: Memory  # the only memory that a plan reads. Each phase passes on a changed copy
    target: Target  # the revision that the spec asks for
    resolution: Resolution
    delivery: Delivery  # of the target
    # The checks for the next image. They differ from `delivery` only if the pods run their own
    # image.
    forecast: CheckResults
    pods: tuple[AssessedPod, ...] = ()
    images: ImageView = NO_IMAGES
    scope: OciScope | None = None  # None: no valid spec follows the workload's image
    followed_image: str = ""  # the template's image, if it is held or was delivered hot
    rolls_out_image: bool = False  # the workload's own rollout brings another image
    unresolved_name: str = ""  # for people: the present spec's version, until the spec is accepted
    source_checks: tuple[DueCheck, ...] = ()
    awaits_edit: bool = False  # the workload's rollout delivers an edit that the version may need
    comes_with_edit: bool = False  # the new pods of such an edit start with the version instead

    def using_memory(self, memory: Memory) -> Self:
        """Returns a copy with this memory, for the next phase of the plan."""
        return self if memory is self.memory else replace(self, memory=memory)

    def with_memory(self, **changes: object) -> Self:
        """Returns a copy in which these fields of the memory are changed."""
        return replace(self, memory=msgspec.structs.replace(self.memory, **changes))

    def known(self, revision: str) -> Target:
        """Returns the target with this revision, from the spec or else from the history."""
        is_target = revision == self.target.revision
        return self.target if is_target else from_history(self.memory, revision)

    @cached_property
    def active_pods(self) -> list[AssessedPod]:
        """The pods that are not terminating."""
        return [pod for pod in self.pods if not pod.is_shutting_down]

    @cached_property
    def live_pods(self) -> list[AssessedPod]:
        return [pod for pod in self.pods if pod.is_live]

    @property
    def is_accepted(self) -> bool:
        return isinstance(self.resolution, Resolved)

    @property
    def is_pulling(self) -> bool:
        return isinstance(self.resolution, Pulling)

    @property
    def generation(self) -> int:
        """The generation of the spec in force."""
        return self.seen.generation if self.is_accepted else self.memory.accepted_generation

    @property
    def image(self) -> ResolvedImage:
        """The image of the spec in force."""
        return self.resolution.image if isinstance(self.resolution, Resolved) else self.memory.image

    @property
    def kind(self) -> WorkloadKind:
        return self.delivery.rules.kind

    @property
    def follows_workload(self) -> bool:
        return self.scope is not None

    @property
    def image_of_hold(self) -> str:
        """Returns the image that the rollout is held for, or else the followed one."""
        record = self.seen.workload.hold.record
        return record.image if record else self.followed_image

    @cached_property
    def app(self) -> Container:
        """The app's container in the pod template."""
        return self.seen.workload.app(self.spec.container)

    @cached_property
    def other_images(self) -> frozenset[str]:
        """The first images of pods that were certainly not created with the template's image."""
        return other_images(self.seen, self.pods, self.app.image)

    @cached_property
    def overtaken_images(self) -> frozenset[str]:
        return overtaken_images(self.seen)

    @cached_property
    def image_facts(self) -> ImageFacts:
        return ImageFacts(self.images, self.spec, self.seen.workload, self.pods)

    @property
    def window_seconds(self) -> int:
        """The rollback window lasts at least the workload's minReadySeconds."""
        return max(self.spec.handoff.rollback_window_seconds, self.seen.workload.min_ready_seconds)

    @property
    def first_wave_seconds(self) -> int:
        """Returns how long the first wave of an early start serves alone."""
        early = self.spec.strategy.early_start
        return max(early.first_wave_seconds, self.seen.workload.min_ready_seconds) if early else 0

    def image_to_publish(self, pod: PodObservation, revision: str) -> str | None:
        """Returns the value that the pod's running-image annotation needs for this revision; ""
        stands for the image in the pod's spec. Returns None if the annotation already has the
        value, or if the value is not known."""
        if program_of(revision) == IMAGE_REVISION:
            image = pod.first_image if pod.twin and pod.running_image else ""
        else:
            is_target = revision == self.target.revision
            known = self.target if is_target else entry(self.memory, revision)
            if known is None:
                return None
            image = known.image
        return None if image == pod.running_image else image

    def is_image_of_hold(self, target: Target) -> bool:
        """Returns whether the target is the new image that the rollout is held for."""
        record = self.seen.workload.hold.record
        return self.release is Release.NEW_IMAGE and bool(record and target.image == record.image)

    @property
    def step(self) -> Step | None:
        """Returns the current step, or None after the last one."""
        steps, index = self.spec.strategy.steps, self.memory.current_step_index
        return steps[index] if index < len(steps) else None

    @property
    def awaits_promotion(self) -> bool:
        """Returns whether the current step waits until somebody promotes the upgrade."""
        step = self.step
        if step is None or self.memory.stable_revision == self.memory.update_revision:
            return False
        return step.pause is not None and step.pause.duration_seconds is None

    @property
    def is_rejected(self) -> bool:
        return is_rejected(self.memory, self.target.revision, self.generation)

    @property
    def is_under_way(self) -> bool:
        """Returns whether the target is neither rejected nor stable."""
        return not self.is_rejected and self.target.revision != self.memory.stable_revision
