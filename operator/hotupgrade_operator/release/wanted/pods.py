"""Assesses each pod from the spec, the memory and the time.

A pod that does not respond must not block a release forever. But a pod that serves must not be
replaced only because the operator cannot reach its agent.
"""

from datetime import datetime
from itertools import groupby
from typing import Any

from msgspec.structs import astuple, replace

from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.revision import program_of, restart_of
from hotupgrade_api.spec import HotUpgradeSpec, OnFetchFailure
from hotupgrade_operator.objects.kube.object_references import watched_kinds
from hotupgrade_operator.objects.kube.pod_template import Container
from hotupgrade_operator.objects.kube.rollout_rules import RolloutRules
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.objects.records.enlargement import CPU, MEMORY, raises_request
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.delivery.checks.pod_checks import (
    NO_HOT_RESTART,
    no_init_run,
    no_restart,
)
from hotupgrade_operator.release.model.delivery import Delivery
from hotupgrade_operator.release.model.features import SET_HOLD
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.origin import origin
from hotupgrade_operator.release.model.wanted import AssessedPod, Release
from hotupgrade_operator.release.pods.health import WarmUp, health_of
from hotupgrade_operator.release.pods.rollout_state import has_restart
from hotupgrade_operator.release.pods.room import (
    RESTARTED_WHILE_ENLARGED,
    limits_to_add,
    stays_enlarged,
)
from hotupgrade_operator.release.pods.sources import pods_with_files
from hotupgrade_operator.release.wanted.drift import RESTART, find_drift, why_incapable

AGENT_START_SECONDS = 15.0
TIMEOUT_SECONDS = 60.0  # without an answer; an update of the launcher or a busy node takes less
KUBELET_SECONDS = 60  # the kubelet resizes a container within a few seconds, or says why not


def assess(
    seen: Observation,
    release: Release,
    spec: HotUpgradeSpec,
    delivery: Delivery,
    now: datetime,
    *,
    uninjected_pods_stay: bool,
) -> tuple[AssessedPod, ...]:
    """With `uninjected_pods_stay`, no release waits for pods that missed the webhook."""
    waits = spec.new_pods.on_fetch_failure is OnFetchFailure.WAIT
    app, reruns = seen.workload.app(spec.container), delivery.reruns.names
    early, in_flight = spec.strategy.early_start, set(seen.memory.in_flight)
    warm_up = WarmUp(seen.workload.min_ready_seconds, early.first_wave_seconds if early else 0)
    pods: list[AssessedPod] = []
    for record, group in groupby(seen.pods, key=lambda pod: pod.record):
        drift = find_drift(record, spec)
        is_elsewhere = drift.missing and spec.container not in ("", record.container)
        for pod in map(_without_launcher, group) if is_elsewhere else group:
            fields: tuple[Any, ...] = astuple(pod)
            has_begun = pod.uid in in_flight or seen.memory.touched.includes(pod.name)
            may_have_stopped = has_begun and not delivery.may_overlap
            first_image = pod.first_image if pod.injected else _first_image(pod, app)
            assessed = replace(
                AssessedPod(*fields),
                health=health_of(pod, warm_up, now, may_have_stopped=may_have_stopped),
                ready=pod.ready and (delivery.may_overlap or not pod.is_down),
                first_image=first_image,
                origin=origin(seen, pod, first_image),
                may_overlap=delivery.may_overlap,
                no_launcher_reason=drift.missing,
                outdated_settings=drift.settings,
                missing_from_spec=drift.missing or drift.for_handover or drift.settings,
                incapable_reason=why_incapable(pod, spec, drift)
                or no_init_run(pod, reruns)
                or _why_oversized(pod, spec),
                needs_no_launcher=uninjected_pods_stay and not (pod.injected or pod.refused),
                started_with=pod.boot_revision if waits else "",
                not_enlarged_reason=pod.resize_refused or _why_resize_is_stuck(pod, now),
            )
            pods.append(_with_known_refusal(assessed, spec, seen))
    return _with_timeouts(seen, release, spec, delivery.rules, pods, now)


def assess_for_restart(
    pods: tuple[AssessedPod, ...], facts: Facts, obstacle: str, revision: str, stable_revision: str
) -> tuple[AssessedPod, ...]:
    """Assesses the pods for a restart. A pod that was created after a restart already runs the
    restart's revision. A rolling update replaces a pod that cannot restart hot. `revision` is the
    pods' target."""
    restarts = [each for each in (stable_revision, revision) if restart_of(each)]
    if not (restarts and pods):
        return pods
    used = {name.partition(" ")[0] for name in facts.workload.objects_of_app(facts.spec.container)}
    kinds = used.intersection(watched_kinds(facts.spec.restart_on))
    others = facts.workload.objects_of_others(facts.spec.container)

    def assessed(pod: AssessedPod) -> AssessedPod:
        had = {program_of(each): each for each in restarts if restart_of(each) <= pod.restart}
        if has_restart(pod, revision):
            return replace(pod, restart_revisions=had)
        is_able = pod.hot_capable and pod.responds
        found = is_able and (obstacle or no_restart(pod, revision, kinds, others))
        why = f"{NO_HOT_RESTART}: {found}" if found else pod.incapable_reason
        in_place = pod.twin is not None and pod.twin.app.version.revision == program_of(revision)
        return replace(pod, restart_revisions=had, incapable_reason=why, restarts_in_place=in_place)

    return tuple(map(assessed, pods))


def assess_for_named_version(
    pods: tuple[AssessedPod, ...], facts: Facts, revision: str
) -> tuple[AssessedPod, ...]:
    """Marks the pods whose agent cannot read the app's ConfigMaps and Secrets. In such a pod, a new
    process might get outdated values. A restart reads the values in another way, and a twin gets
    them from the kubelet. A release that such a pod has begun continues."""
    unable = {
        pod.name: why
        for pod in pods
        if (why := why_stale_values(pod.record, facts.workload))
        if not (pod.twin or restart_of(revision))
    }
    begun = (p.progress for p in pods if p.name in unable and not p.upgrade_in(PodState.FAILED))
    if not unable or any(each and each.revision == revision for each in begun):
        return pods
    return tuple(
        replace(pod, stale_values_reason=unable[pod.name]) if pod.name in unable else pod
        for pod in pods
    )


def why_stale_values(record: InjectionRecord, workload: Workload) -> str:
    """Says why the pod's agent cannot read the app's ConfigMaps and Secrets; empty if it can."""
    if record.mounts_objects or not (names := workload.objects.get(record.container)):
        return ""
    why = f"it was created without a volume for today's values of {names[0]}"
    return f"{why}; a new pod has one {RESTART}"


def _first_image(pod: PodObservation, app: Container) -> str:
    """A pod that missed the webhook has no record. Another webhook may have added a digest."""
    own = pod.first_image or dict(pod.images).get(app.name, "")
    return app.image if own.partition("@")[0] == app.image else own


def _without_launcher(pod: PodObservation) -> PodObservation:
    """A launcher in another container says nothing about the app."""
    return replace(pod, injected=False, agent=None, agent_error="", command_of_image=False)


def _why_oversized(pod: PodObservation, spec: HotUpgradeSpec) -> str:
    return RESTARTED_WHILE_ENLARGED if stays_enlarged(pod, spec) else ""


def _with_known_refusal(pod: AssessedPod, spec: HotUpgradeSpec, seen: Observation) -> AssessedPod:
    """Records why the template or an autoscaler forbids the enlargement that the pod needs, so that
    the status reports it before a release. A resize that has begun continues."""
    known = {
        resource: f"its request for {resource} would grow too, so {reader} might remove pods: "
        + SET_HOLD
        for resource, reader in seen.overlap_reading.request_readers.items()
        if raises_request(resource, is_guaranteed=pod.is_guaranteed)
    }
    known |= seen.workload.not_resizable.get(pod.record.container, {})
    is_resizing = pod.enlargement is not None and not pod.is_enlarged
    if pod.not_enlarged_reason or is_resizing or not known:
        return pod
    needed = zip((MEMORY, CPU), limits_to_add(pod, spec), strict=True)
    why = next((known[resource] for resource, limit in needed if limit and resource in known), "")
    return replace(pod, not_enlarged_reason=why) if why else pod


def _why_resize_is_stuck(pod: PodObservation, now: datetime) -> str:
    if pod.enlargement is None or pod.is_enlarged:
        return ""
    if pod.resize_problem or seconds_since(pod.enlargement.since, now) < KUBELET_SECONDS:
        return pod.resize_problem
    return f"the kubelet has not done it within {KUBELET_SECONDS} s"


def _with_timeouts(
    seen: Observation,
    release: Release,
    spec: HotUpgradeSpec,
    rules: RolloutRules,
    pods: list[AssessedPod],
    now: datetime,
) -> tuple[AssessedPod, ...]:
    """Decides which unresponsive pods are skipped or replaced. A launcher does not respond while
    its app crashes repeatedly, or when the launcher itself is broken. But an agent may merely be
    cut off from the operator, so no pod is replaced for an unresponsive agent while any pod serves.

    A pod that cannot fetch its first version never starts, even if another version is wanted by
    now. While other pods serve, that pod is left to wait, unless a rollout waits for it.
    """
    serves = any(pod.serves for pod in pods)
    waits_for_nodes = rules.is_ordered or rules.recreates  # as the workload's own rollout does
    # A held rollout can replace the pods without their agents.
    rollout_waits = release.holds_rollout and not any(pod.responds for pod in pods)

    def assessed(pod: AssessedPod) -> AssessedPod:
        if pod.node_is_lost and not (pod.terminating or waits_for_nodes):
            rolls = not serves or (rules.kind.has_replica_sets and _is_blocked(seen, release, pod))
            return replace(
                pod, needs_replacement=rolls, is_skipped=not rolls, upgrade_has_ended=True
            )
        began = seen.memory.unreachable_since.get(pod.name, "")
        # A StatefulSet gives a new pod the name of the old one.
        unresponsive_seconds = seconds_since(began, now) if began >= pod.created else 0.0
        if pod.runs:
            may_be_cut_off = pod.agent is None and serves and not rollout_waits
            replaced = not may_be_cut_off and (
                pod.crash_looping or unresponsive_seconds >= TIMEOUT_SECONDS
            )
        else:
            timed_out = seconds_since(pod.created, now) >= TIMEOUT_SECONDS
            is_needed = seen.workload.rolling or not serves or _blocks_release(seen, rules, pod)
            replaced = bool(pod.agent_error) and timed_out and is_needed
        # An agent that is cut off goes on with its upgrade, but not forever.
        ended = replaced or unresponsive_seconds >= max(
            spec.progress_deadline_seconds, TIMEOUT_SECONDS
        )
        is_new = pod.agent is None and not (pod.revision_label or pod.crash_looping)
        # The status does not list every unresponsive agent, and a release waits for an agent that
        # is starting.
        waited = max(
            unresponsive_seconds, seconds_since(pod.ready_since, now) if pod.ready_since else 0.0
        )
        starts = is_new and pod.injected and pod.runs and waited < AGENT_START_SECONDS
        return replace(
            pod, needs_replacement=replaced, upgrade_has_ended=ended, is_agent_starting=starts
        )

    return tuple(pod if pod.responds else assessed(pod) for pod in pods)


def _blocks_release(seen: Observation, rules: RolloutRules, pod: AssessedPod) -> bool:
    """Returns whether the pod blocks the release: a release waits for each pod that has data of its
    own, and this pod can get its files from no other pod."""
    wait = pod.waiting.boot if pod.waiting and pod.boot_failure else None
    is_waited_for = rules.is_ordered and bool(seen.memory.touched.revision)
    return is_waited_for and wait is not None and not pods_with_files(seen.pods, wait.needs)


def _is_blocked(seen: Observation, release: Release, pod: AssessedPod) -> bool:
    """A Deployment counts the pod of a lost node as unavailable. That keeps a held rollout from
    ending, and other pods from stopping. Only a rolling update removes it before its eviction."""
    goes_forward = release in (Release.NEW_IMAGE, Release.RESTART)
    return seen.memory.is_updating and (goes_forward or not pod.may_overlap)
