"""Collects the input of the checks. No fact has a default, so a caller cannot forget one."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Self

import msgspec

from hotupgrade_api.artifact import IMAGE_REVISION, OciScope, is_whole_image
from hotupgrade_api.handoff import Overlap
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.admitted_pod import NOT_ASKED, Admission
from hotupgrade_operator.objects.app_init_containers import Reruns
from hotupgrade_operator.objects.kube.pod_template import Container, PodSpec
from hotupgrade_operator.objects.kube.rollout_rules import RolloutRules
from hotupgrade_operator.objects.template_edit import NO_EDIT, TemplateEdit
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.model.causes import NO_CAUSE, Cause
from hotupgrade_operator.release.model.delivery import Way
from hotupgrade_operator.release.model.image_source import follows_workload
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.pods.second_process import identity_sign

NO_LISTENER = "the app listens nowhere, so a second process would take its work at once"


@dataclass(frozen=True, kw_only=True)
class Facts:
    spec: HotUpgradeSpec
    workload: Workload
    replicas: int
    scope: OciScope
    changes_image: bool  # of the pod template
    can_change_images: bool  # the chart has images.whole
    changed: frozenset[str]  # the fields that the release changes
    no_twin: str  # why the webhook would give a new pod no twin
    refused_image: Cause  # why running pods cannot get the image
    unknown_stop_signal: str  # why the old process would not get its stop signal
    no_overlap: str  # why the running pods allow no second process
    identity_sign: str  # see pods/second_process.py
    misread_overlap: str  # which autoscaler would mistake a second process's memory for load
    admission: Admission  # what other webhooks do to a pod
    edit: TemplateEdit  # what keeps the changed template from running pods
    no_injection: str  # why new pods get no launcher
    fixed_container: str  # a container that keeps the named version with which its pod was created
    begun: frozenset[Way]  # how pods have begun this release: side by side, or stop first
    has_touched_data: bool  # see data/data_versions.py; no scaling may change that verdict

    def __hash__(self) -> int:
        """The cache of `delivery` needs a hash, and a fact with a dict or a list has none."""
        return hash((self.spec.workload_ref.name, self.workload.generation))

    @classmethod
    def of_manifest(
        cls, spec: HotUpgradeSpec, workload: Workload, *, can_change_images: bool
    ) -> Self:
        """These facts give a prediction. Each reconcile also checks the image and the pods."""
        return cls(
            spec=spec,
            workload=workload,
            replicas=workload.replicas or 1,
            scope=scope_of(spec),
            changes_image=follows_workload(spec.artifact),
            can_change_images=can_change_images,
            changed=frozenset(),
            no_twin="",
            refused_image=NO_CAUSE,
            unknown_stop_signal="",
            no_overlap="",
            identity_sign="",
            misread_overlap="",
            admission=NOT_ASKED,
            edit=NO_EDIT,
            no_injection="",
            fixed_container="",
            begun=frozenset(),
            has_touched_data=False,
        )

    @classmethod
    def of_admission(
        cls,
        spec: HotUpgradeSpec,
        workload: Workload,
        changed: frozenset[str],
        *,
        can_change_images: bool,
    ) -> Self:
        """`changed` is empty for a new pod. A claim that was not read is assumed to allow only one
        pod."""
        workload = replace(workload, claims=workload.claims or {})
        known = cls.of_manifest(spec, workload, can_change_images=can_change_images)
        has_image = not changed or "Container.image" in changed
        return replace(known, changed=changed, changes_image=known.changes_image and has_image)

    @classmethod
    def of_reconcile(
        cls,
        seen: Observation,
        spec: HotUpgradeSpec,
        followed: OciScope | None,
        refused_image: Cause,
        unknown_stop_signal: str,
    ) -> Self:
        """`followed` is the scope if the release is the workload's image, and else None."""
        workload, present = seen.workload, sum(not pod.is_shutting_down for pod in seen.pods)
        nodes = max(workload.last_nodes, present)  # a pod that is being replaced still counts
        if (kernel := seen.memory.injection.kernel) and not any(p.injected for p in seen.pods):
            # A launcher's report is better.
            workload = replace(workload, kernels=frozenset({kernel}))
        begun = frozenset(_ways_begun(seen))
        fixed = (
            name for p in seen.pods if not p.is_shutting_down for name in p.record.other_containers
        )
        return cls(
            spec=spec,
            workload=workload,
            replicas=workload.replicas or max(nodes, workload.hold.replaced, 1),
            scope=followed or scope_of(spec),
            changes_image=followed is not None or follows_workload(spec.artifact),
            can_change_images=seen.can_change_images,
            changed=frozenset(),  # the webhook holds no other change
            no_twin="",  # IMAGE_CHECKS ask each pod
            refused_image=refused_image,
            unknown_stop_signal=unknown_stop_signal,
            no_overlap=_why_no_second_process(spec, seen.pods, begun),
            identity_sign=identity_sign(seen),
            misread_overlap=seen.overlap_reading.memory_problem,
            admission=seen.admission,
            edit=seen.edit,
            no_injection=seen.memory.injection.problem,
            fixed_container=min(fixed, default=""),
            begun=begun,
            has_touched_data=bool(seen.memory.touched.revision),
        )

    def as_admitted(self) -> Self | None:
        """Returns the facts with a dry-run pod, or else a running pod, in place of the template;
        None if neither is known. The template's images stay, because they show which containers
        share an image."""
        if not self.admission.pods:
            return None
        found, own = self.admission.pods[0].as_workload, self.workload
        template = found.spec.template.with_images_of(own.spec.template)
        workload = replace(
            own,
            spec=msgspec.structs.replace(own.spec, template=template),
            objects=found.objects,
            unusable_probes=found.unusable_probes,
            shared_state=found.shared_state,
            is_unreadable=found.is_unreadable,
        )
        spec = msgspec.structs.replace(self.spec, container=self.app.name)
        return replace(self, spec=spec, workload=workload)

    @property
    def pod(self) -> PodSpec:
        return self.workload.spec.template.spec

    @cached_property
    def app(self) -> Container:
        """The container has no name if it is not known."""
        return self.workload.spec.app(self.spec.container)

    @cached_property
    def rules(self) -> RolloutRules:
        """`overlap: Never` asks for a stop also where the workload has too few pods for one. A
        release that has stopped a pod must be able to finish, or to roll back."""
        rules = RolloutRules.of(self.spec.workload_ref.kind, self.workload.spec, self.replicas)
        is_asked = self.spec.handoff.overlap is Overlap.NEVER and rules.is_rounded_to_zero
        must_go_on = Way.STOP_FIRST in self.begun and not rules.unavailable
        return replace(rules, unavailable=1) if is_asked or must_go_on else rules

    @cached_property
    def reruns(self) -> Reruns:
        """Before a release, all init containers with the app's image are assumed to change."""
        hold = self.workload.hold.record
        names = hold.init_containers if hold else None
        return Reruns.of(self.workload.spec, self.app, names if self.changes_image else ())


def scope_of(spec: HotUpgradeSpec) -> OciScope:
    return OciScope.IMAGE if is_whole_image(spec.artifact) else OciScope.PATH


def _ways_begun(seen: Observation) -> Iterator[Way]:
    settled = (seen.memory.stable_revision, IMAGE_REVISION)
    for pod in seen.pods:
        if pod.agent and (progress := pod.agent.progress):
            is_new = pod.agent.committed_revision not in settled
            if is_new or pod.open_upgrade or pod.is_down:
                yield Way.STOP_FIRST if progress.stop_first else Way.SIDE_BY_SIDE


def _why_no_second_process(
    spec: HotUpgradeSpec, observed: Iterable[PodObservation], begun: frozenset[Way]
) -> str:
    """Says why the processes must stop first, where only running pods show that."""
    is_worker, listens = False, False
    for pod in observed:
        launcher, progress = pod.launcher, pod.progress
        if launcher is None:
            continue
        if pod.is_down or pod.is_stopping_first:
            return "a pod is being stopped first"
        is_locked = launcher.locked_file or (progress and progress.locked)
        if is_locked and spec.handoff.checks_overlap:
            return "the app holds a lock in a volume"
        listens = listens or any(each.sockets for each in launcher.generations)
        # The launcher calls a process a worker only after the time allowed for it to listen has
        # passed.
        is_worker = is_worker or launcher.no_listener or pod.stop is not None
    if is_worker and not listens:
        return NO_LISTENER
    # The new process may not have its lock yet, and a watch does not report one.
    continues = spec.lacks_overlap and Way.STOP_FIRST in begun
    return "the release has begun with a stop" if continues else ""
