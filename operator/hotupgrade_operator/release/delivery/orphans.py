"""Decides what becomes of the pods of a deleted HotUpgrade. controller/act/orphans.py acts on it.

An agent finishes most upgrades without the operator. An upgrade that waits for a command, an image,
init containers or a permit is rolled back. An app that runs in the twin gets what it needs to
return.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

from msgspec.structs import asdict

from hotupgrade_api.agent_messages import AgentStatus, Progress
from hotupgrade_api.pod_state import FINAL, PodState
from hotupgrade_api.stop_first import Permit, TouchedData
from hotupgrade_api.twin import Role
from hotupgrade_operator.objects.pod import Pod
from hotupgrade_operator.objects.records.injection_record import read_record
from hotupgrade_operator.objects.twin_pod import ImageChange, read_twin_pod
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.delivery.data.failed_start import may_be_down
from hotupgrade_operator.release.delivery.hot.stop_first import BEFORE_START
from hotupgrade_operator.release.delivery.hot.whole_image import (
    cpu_requests_to_restore,
    recovery_change,
    return_change,
)
from hotupgrade_operator.release.model.memory_headroom import live_processes
from hotupgrade_operator.release.model.observation import PodObservation
from hotupgrade_operator.release.model.wanted import AssessedPod
from hotupgrade_operator.release.pods.budget import safe_to_delete
from hotupgrade_operator.release.pods.health import WarmUp, health_of


@dataclass(frozen=True)
class Cleanup:
    """The changes for one pod, in the order of the fields. The pod is clean afterwards, unless
    `is_changing` is set."""

    roll_back: Progress | None = None
    image: ImageChange | None = None
    init_containers: tuple[str, ...] = ()  # these get the image too
    cpu: dict[str, int] | None = None
    publishes_revision: bool = False
    restores_resources: bool = False
    is_changing: bool = False


def stopped_pods(
    seen: Iterable[PodObservation], workload: Workload, touched: TouchedData, now: datetime
) -> list[AssessedPod]:
    """Chooses the pods of a StatefulSet to delete before its hold ends. Nothing would run their
    failed init container again, and a StatefulSet replaces no pod while any pod is unready."""
    warm_up, pods = WarmUp(workload.min_ready_seconds), list[AssessedPod]()
    for each in seen:
        health = health_of(each, warm_up, now, may_have_stopped=each.name in touched.pods)
        fields: dict[str, Any] = asdict(each)
        pods.append(AssessedPod(**fields, health=health))
    stopped = (
        pod
        for pod in pods
        if pod.name in touched.pods and pod.injected and not pod.terminating
        if not pod.ready or _is_down_although_ready(pod, touched)
        if not pod.is_being_restored  # its successor would start on half of the files
        if pod.first_image != workload.app(pod.record.container).image
    )
    return safe_to_delete(stopped, pods, workload.spec.replicas or 0)


def cleanup(pod: Pod, status: AgentStatus, now: datetime) -> Cleanup:
    """Leaves the pod with one process, its own limits and a correct label."""
    progress, launcher, plan = status.progress, status.launcher, _leave_twin(pod, status, now)
    if progress and _waits_for_operator(progress):
        plan = replace(plan, roll_back=progress)
    if plan.is_changing or (progress and progress.state not in FINAL):
        return replace(plan, is_changing=True)
    has_one_process = launcher is not None and len(live_processes(launcher)) <= 1
    return replace(
        plan,
        publishes_revision=launcher is not None and status.revision != pod.revision,
        restores_resources=pod.enlargement is not None and has_one_process,
        is_changing=pod.enlargement is not None and not has_one_process,
    )


def _leave_twin(pod: Pod, status: AgentStatus, now: datetime) -> Cleanup:
    """Returns the changes that move the app out of its twin. The pod counts as changing while it
    recovers, and while the twin has the app's CPU."""
    record, progress = read_record(pod.metadata.annotations.injected), status.progress
    if (twin := read_twin_pod(pod, record.container, record.twin)) is None:
        return Cleanup()
    if status.recovery is not None or (progress is not None and progress.stop_first):
        # A new sandbox would otherwise run the other version's migration.
        same = (c.name for c in pod.spec.init_containers if c.image == twin.app.image)
        return Cleanup(
            image=recovery_change(twin, status.recovery, now),
            init_containers=tuple(name for name in same if name in record.init_containers),
            is_changing=status.recovery is not None,
        )
    has_cpu = twin.twin.millicores > twin.idle_millicores and status.hot_capable
    if progress is not None and progress.awaits is Role.APP:
        return Cleanup(image=return_change(twin, progress, now), is_changing=has_cpu)
    return Cleanup(cpu=cpu_requests_to_restore(twin, status), is_changing=has_cpu)


def _is_down_although_ready(pod: PodObservation, touched: TouchedData) -> bool:
    """Returns whether the pod has no process, although it is ready. If such a pod turns unready
    before its StatefulSet deletes it, it is never replaced. Without the status, only the pod's last
    image change shows when it stopped."""
    changed_at = pod.twin.changes.at if pod.twin else ""
    return pod.is_down or bool(changed_at and may_be_down(pod, touched, changed_at))


def _waits_for_operator(progress: Progress) -> bool:
    """Without a permit, a pod may be out of its Services, or have no process."""
    stop = progress.stop_first
    if stop is not None and progress.state in BEFORE_START:
        return stop.permit is not Permit.START or progress.awaits is not None
    is_held = progress.state is PodState.HOLDING
    return is_held or progress.awaits is Role.TWIN or bool(progress.awaits_init)
