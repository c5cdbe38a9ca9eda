"""Decides which version has touched a workload's data, so that no older one starts on it.

The answer is one record for named and followed versions, status.started. A version is in it once a
pod may stop for it, or may have been created with it. Only this module changes the record:

    data = DataVersions.of(wanted)  # the stored record, and what the pods show
    data.has_touched(pod)
    data.after(so_far).hold_records(so_far)  # with the pods that this plan stops

The status is written before any action, and the workload's annotations repeat the record for the
webhook and for a backup. So each copy exists before a pod gets its permit. stop_first.py decides
which pod that is, and wanted/recovery.py reads the copies back after a restore.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Self

from msgspec.structs import replace

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.resource_status import HistoryEntry
from hotupgrade_api.revision import program_of
from hotupgrade_api.stop_first import Permit, TouchedData
from hotupgrade_operator.objects.records.hold import UNTOUCHED
from hotupgrade_operator.release.delivery.partial_plan import PartialPlan
from hotupgrade_operator.release.model.actions import (
    Action,
    ReplacePods,
    ReportHold,
    SetPermit,
    StoreVersion,
)
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.metric_results import is_paused
from hotupgrade_operator.release.model.origin import is_other_release
from hotupgrade_operator.release.model.revisions import Target, from_history
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted
from hotupgrade_operator.release.pods.rollout_state import (
    RolloutState,
    find_rollback_states,
    runs_its_image,
)


@dataclass(frozen=True)
class DataVersions:
    """The record of touched data in a plan. The constructor needs a Wanted whose memory `of` has
    already brought up to date."""

    wanted: Wanted

    @classmethod
    def of(cls, wanted: Wanted) -> Self:
        """A pod may get a version without a permit: by a restore, a rolling update or a missed
        webhook. The record must include such a pod before a failure is judged, or a rollback would
        start the old version on its data."""
        data, target = cls(wanted)._with_overtaken_pods()._with_fallback(), wanted.target
        if wanted.memory.has_stable_program(target.revision):
            return data
        if not (target.image or data.touched.revision) and wanted.is_rejected:
            return data  # a user may have allowed these pods to go back
        return data._with_pods(target, data._pods_that_start(target))

    @property
    def memory(self) -> Memory:
        return self.wanted.memory

    @property
    def touched(self) -> TouchedData:
        return self.memory.touched

    def has_touched(self, pod: AssessedPod) -> bool:
        """Returns whether a version after the stable one may have run in the pod. Only a
        StatefulSet's record names pods. For the others, the pod itself must tell."""
        touched, memory = self.touched, self.memory
        if self._starts_by_itself(pod, self.wanted.target) or self._has_overtaken_image(pod):
            return True
        # A hold may begin while the last pod of a rolling update fails. New pods get its image.
        never_stable = memory.unproven_images - {memory.last_stable_image}
        if pod.origin == touched.replaces and pod.origin in never_stable and not pod.runs:
            return True
        if touched.pods or not touched.revision:
            return pod.name in touched.pods
        tried = (memory.unproven_images | self.wanted.overtaken_images) - {touched.replaces}
        if pod.committed_revision == touched.revision or pod.is_down or pod.origin in tried:
            return True
        if pod.program_of_container not in (IMAGE_REVISION, program_of(memory.stable_revision)):
            return True
        # After a restore, only the pod knows the image of an earlier release that has failed.
        has_first_image = pod.runs_own_program and not pod.running_image
        return has_first_image and is_other_release(touched.replaces, pod.origin)

    def after(self, partial_plan: PartialPlan) -> Self:
        """Adds the pods that stop now. From then on, a new sandbox may start the version."""
        data, target, before = self, partial_plan.target, self.touched
        is_stable = target.revision == self.memory.stable_revision
        is_undone = self.wanted.release.has_good_image and before.image != before.replaces
        # A return to any other stable version keeps the record. New pods would otherwise get the
        # last stable one, which may be older than their data and than what the user has asked for.
        if before.revision != target.revision and (is_stable or is_undone):
            data = self.without_record()
        if is_stable:
            return data if self.wanted.release.holds_rollout else self.without_record()
        names = _pods_that_stop(
            each
            for each in partial_plan.actions
            if not isinstance(each, SetPermit) or each.revision == target.revision
        )
        names |= self._pods_that_start(target) | self.pods_blocked_from_fix(target)
        return data._with_pods(target, names)

    def without_record(self) -> Self:
        """Clears the record. Call this only if the stable version may safely start in every pod."""
        return self._with_record(UNTOUCHED)

    def allowed_to_go_back(self) -> Self:
        """Forgets the started version at a user's request, unless a pod was created with its image.
        Such a pod goes back only with its workload."""
        return self if self.created_with_version else self.without_record()

    def hold_records(
        self, partial_plan: PartialPlan, *, goes_back: bool
    ) -> tuple[StoreVersion, ...]:
        """Returns what a held workload must store before these actions. Once a version can touch
        the data, Kubernetes must create no pod with the previous version."""
        hold, stored = self.wanted.seen.workload.hold, self.wanted.seen.memory
        is_changed = self.touched != hold.touched
        if partial_plan.starts_rolling_update or not (
            hold.record and (self.wanted.delivery.keeps_data or is_changed)
        ):
            return ()
        names = _pods_that_stop(partial_plan.actions)
        reports_hold = any(isinstance(each, ReportHold) for each in partial_plan.actions)
        is_late = stored.touched.revision and (reports_hold or not hold.touched.revision)
        if is_late:
            names |= {*stored.touched.pods}
        if not (names or is_late or is_changed or (goes_back and reports_hold)):
            return ()
        return (StoreVersion(tuple(sorted(names)), goes_back, self.touched),)

    @property
    def created_with_version(self) -> set[str]:
        """Names the pods whose first image is the started version."""
        image = self.touched.image
        is_new = image not in ("", self.touched.replaces)
        return {pod.name for pod in self.wanted.pods if is_new and pod.origin == image}

    @property
    def keeps_failed_version(self) -> bool:
        """Whether a rejected version stays in the pods that have it."""
        wanted = self.wanted
        if not self.touched.revision or wanted.delivery.goes_back:
            return False
        if not {pod.name for pod in wanted.pods}.issuperset(self.touched.pods):
            return True  # a missing pod's claim outlasts a scale-down
        rollout_states = find_rollback_states(wanted)
        counted = wanted.seen.workload.replicas or 1
        if wanted.delivery.rules.is_ordered:
            # Just after a scale-down, a StatefulSet has more pods than replicas, each with its
            # claim. Another workload's extra pod is a surge, whose failure must not prevent a
            # rollback.
            counted = max(counted, len(rollout_states))
        return rollout_states.number(RolloutState.DONE) < counted or bool(self.created_with_version)

    def pods_blocked_from_fix(self, target: Target) -> set[str]:
        """Names a StatefulSet's pods that crash with an unproven named version before the target.
        No command may reach their launcher, and all other pods wait for them. So their successors
        must start the target, as they would have a newer template without hotupgrade."""
        has_begun = target.is_named and self.memory.update_revision == target.revision
        if not (has_begun and self.wanted.kind.is_ordered) or is_paused(self.wanted):
            return set()
        has_other = (pod for pod in self.wanted.pods if pod.committed_revision != target.revision)
        return {p.name for p in has_other if p.keeps_crashing and self.touched.includes(p.name)}

    def _pods_that_start(self, target: Target) -> set[str]:
        return {pod.name for pod in self.wanted.pods if self._starts_by_itself(pod, target)}

    def _starts_by_itself(self, pod: AssessedPod, target: Target) -> bool:
        if not self.wanted.delivery.keeps_data:
            return False
        if self.wanted.is_image_of_hold(target):
            lacks_agent = not pod.injected and pod.origin == target.image
            return lacks_agent or runs_its_image(pod, target.image)
        if self.memory.has_stable_program(target.revision) or not target.is_named:
            return False
        # A restored pod keeps its former label until its agent answers.
        is_unresponsive = pod.agent is None and pod.first_revision == target.revision
        return is_unresponsive or pod.committed_revision == target.revision

    def _has_overtaken_image(self, pod: AssessedPod) -> bool:
        """A pod gets the held image if the webhook does not answer. The next image may be set
        before any operator has seen that pod."""
        wanted = self.wanted
        is_held = wanted.release is Release.NEW_IMAGE and wanted.delivery.keeps_data
        return is_held and pod.runs_own_program and pod.origin in wanted.overtaken_images

    def _with_overtaken_pods(self) -> Self:
        """Records the pods that have an overtaken image. Their replacements would otherwise open
        the data with the good image, and nothing would replace the pods if they crash. This cannot
        wait until the next image is pulled."""
        wanted, touched = self.wanted, self.touched
        pods = [pod for pod in wanted.pods if self._has_overtaken_image(pod)]
        names = {pod.name for pod in pods if not touched.includes(pod.name)}
        if not names:
            return self
        if touched.revision:
            return self._with_record(replace(touched, pods=self._pod_names_to_record(names)))
        is_held = wanted.is_image_of_hold(wanted.target)
        if is_held and wanted.is_rejected:
            return self  # a user has allowed the pods to go back
        images = {pod.origin for pod in pods}
        known = (each for each in reversed(self.memory.history) if each.image in images)
        # An image that was never pulled has no revision. New pods get the template's either way.
        version = next(known, None) or (wanted.target if is_held else None)
        return self._with_pods(version, names) if version else self

    def _with_fallback(self) -> Self:
        """In a fallback, every new pod starts its version, whatever the template is by then. A pod
        may come and go between two reconciles, so each missing pod counts too."""
        version = from_history(self.memory, self.memory.fallback_revision)
        if not version.is_named or self.memory.has_stable_program(version.revision):
            return self
        return self._with_pods(version, self._pods_that_start(version) | _missing_pods(self.wanted))

    def _with_pods(self, version: Target | HistoryEntry, names: set[str]) -> Self:
        if not names or not self.wanted.delivery.keeps_data:
            return self
        hold = self.wanted.seen.workload.hold.record
        touched = TouchedData(
            revision=version.revision,
            pods=self._pod_names_to_record(names),
            image=version.image,
            replaces=hold.good_image if hold else "",
        )
        return self._with_record(touched)

    def _pod_names_to_record(self, names: set[str]) -> list[str]:
        """Returns the pod names for the record. Only the pods of a StatefulSet have data of their
        own. A record without names covers all pods, and stays that way: it comes from a rolling
        update whose status was lost, so any pod may have run the version."""
        is_for_all = self.touched.revision and not self.touched.pods
        has_names = self.wanted.kind.is_ordered and not is_for_all
        return sorted(names.union(self.touched.pods)) if has_names else []

    def _with_record(self, touched: TouchedData) -> Self:
        if touched == self.touched:
            return self
        return type(self)(self.wanted.with_memory(touched=touched))


def is_outdated(wanted: Wanted, pod: AssessedPod, target: Target) -> bool:
    """Returns whether the target is the pod's first image, which is older than its data. This
    happens if a rolling update takes over from a hot upgrade."""
    is_left = wanted.release is Release.LEFT_TO_WORKLOAD
    is_other = program_of(pod.committed_revision) != program_of(target.revision)
    return is_left and is_other and wanted.delivery.keeps_data and pod.origin != wanted.app.image


def _missing_pods(wanted: Wanted) -> set[str]:
    """Names the pods that the workload is about to create, as a StatefulSet would name them."""
    rules, ordinals = wanted.delivery.rules, wanted.seen.workload.spec.ordinals
    first, present = ordinals.start if ordinals else 0, wanted.active_pods
    if not rules.is_ordered and len(present) >= rules.replicas:
        return set()
    names = {f"{wanted.spec.workload_ref.name}-{first + n}" for n in range(rules.replicas)}
    return names - {pod.name for pod in present}


def _pods_that_stop(actions: Iterable[Action]) -> set[str]:
    """Names the pods whose process these actions stop."""
    names = set[str]()
    for each in actions:
        if isinstance(each, ReplacePods):
            names |= {pod.name for pod in each.pods}
        elif isinstance(each, SetPermit) and each.permit.includes(Permit.STOP):
            names.add(each.pod.name)
    return names
