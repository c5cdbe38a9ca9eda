"""Records the measurements of the analysis in the status, and decides which ones are due.

It distrusts a result that may come from an old process, which could let a bad version pass.
"""

from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime

import msgspec

from hotupgrade_api.agent_messages import Progress
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.features.analysis import app_counters, metric_status, queries
from hotupgrade_operator.features.analysis.evaluation import Evaluation, Outcome
from hotupgrade_operator.features.analysis.processes import PodSample
from hotupgrade_operator.features.analysis.webhook import WebhookPod, WebhookVersion
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.release.model import metric_results
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.memory_headroom import live_processes
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import SERVING, RolloutState, RolloutStates
from hotupgrade_operator.release.rollout.decision import Goal
from hotupgrade_operator.release.rollout.pace.step_share import (
    canary_weight,
    has_switched,
    route_has_weight,
)
from hotupgrade_operator.release.rollout.plan import Plan

UNPROVEN = Evaluation(
    Outcome.INCONCLUSIVE,
    "",
    "all kept connections of a pod are on its old process, so the result may be of the old version:"
    " measure at weight 100, or have the clients reconnect",
)
MAX_SAMPLES = 100  # of pods with the new version, and as many with the stable one


def record(
    wanted: Wanted,
    rollout_states: RolloutStates,
    measurements: Sequence[metric_status.Measurement],
    now: datetime,
) -> Memory:
    """Adds the measurements to the status. The analysis starts when the new revision can get
    traffic, or earlier with a gate."""
    memory = wanted.memory
    if not wanted.is_accepted or memory.going_back or not metric_results.has_begun(wanted):
        return memory
    spec, serving = (
        wanted.spec,
        any(rollout_state in SERVING for _, rollout_state in rollout_states),
    )
    serving = serving and not _awaits_route(wanted)
    if not (memory.analysis or serving or metric_results.gates(spec)):
        return memory
    if memory.observed_generation != wanted.seen.generation:
        # An edit of the spec may fix what a metric waits for.
        restarted = metric_results.restart_pausing_metrics(memory.analysis, now)
        memory = msgspec.structs.replace(memory, analysis=restarted)
    of_old = metric_results.scraped_metric_names(spec)
    if _must_wait(rollout_states):
        others = [each for each in measurements if each.metric not in of_old]
        updated = metric_status.with_measurements(spec, memory, others, now, serving)
        return msgspec.structs.replace(memory, analysis=metric_status.mark_waiting(spec, updated))
    if any(progress.unproven for progress in _uncommitted_progress(rollout_states)):
        # Below weight 100 the old process cannot be drained, so waiting would not help.
        measurements = tuple(
            replace(each, evaluation=UNPROVEN) if each.metric in of_old else each
            for each in measurements
        )
    is_split = any(0 < progress.weight < 100 for progress in _uncommitted_progress(rollout_states))
    measurements = [_adjust_for_weights(spec, each, rollout_states) for each in measurements]
    known = [
        metric_status.mark_waiting(spec, [each])[0] if each.mixed and not is_split else each
        for each in memory.analysis
    ]
    memory = msgspec.structs.replace(memory, analysis=metric_status.after_waiting(known, now))
    updated = metric_status.with_measurements(spec, memory, measurements, now, serving)
    return msgspec.structs.replace(
        memory, analysis=metric_status.mark_mixed(spec, updated) if is_split else updated
    )


def due_queries(wanted: Wanted, plan: Plan, now: datetime) -> tuple[queries.MetricQuery, ...]:
    """Measures also while the upgrade is paused, but not during a rollback."""
    analysis, memory, target = wanted.spec.analysis, plan.memory, plan.target
    if analysis is None or plan.goal is Goal.KEEP or target.revision == memory.stable_revision:
        return ()
    waiting = (
        metric_results.scraped_metric_names(wanted.spec)
        if _must_wait(plan.rollout_states)
        else set()
    )
    metrics = [
        each for each in queries.due_metrics(wanted.spec, memory, now) if each.name not in waiting
    ]
    if not metrics:
        return ()
    upgrade = describe_upgrade(wanted.seen, memory, target, plan.rollout_states, now)
    return tuple(queries.metric_query(analysis, metric, memory, upgrade) for metric in metrics)


def describe_upgrade(
    seen: Observation, memory: Memory, target: Target, rollout_states: RolloutStates, now: datetime
) -> queries.Upgrade:
    new, old = [], []
    for pod, rollout_state in sorted(rollout_states, key=lambda each: each[0].name):
        serves = has_switched(pod, rollout_state)
        weight = (
            pod.weight if rollout_state is RolloutState.AWAITING_PROMOTION else 100 if serves else 0
        )
        if serves:
            new.append(WebhookPod(name=pod.name, ip=pod.ip, weight=weight))
        # Both processes of a pod may serve. Only a label of the program itself tells them apart.
        if (
            rollout_state in (RolloutState.WAITING, RolloutState.RUNNING) and not serves
        ) or 0 < weight < 100:
            old.append(WebhookPod(name=pod.name, ip=pod.ip, weight=100 - weight))
    return queries.Upgrade(
        *seen.key,
        seen.uid,
        WebhookVersion(revision=target.revision, version=target.version, pods=new),
        WebhookVersion(revision=memory.stable_revision, version=memory.stable_version, pods=old),
        _samples(target, rollout_states, now),
    )


def _adjust_for_weights(
    spec: HotUpgradeSpec, measurement: metric_status.Measurement, rollout_states: RolloutStates
) -> metric_status.Measurement:
    held = (
        pod
        for pod, rollout_state in rollout_states
        if rollout_state is RolloutState.AWAITING_PROMOTION
    )
    ports = [pod.agent.metrics_ports for pod in held if pod.agent and 0 < pod.weight < 100]
    metrics = spec.analysis.metrics if spec.analysis else ()
    query = next((each.query for each in metrics if each.name == measurement.metric), "")
    evaluation = app_counters.adjust_for_weight(query, ports, measurement.evaluation)
    return replace(measurement, evaluation=evaluation)


def _awaits_route(wanted: Wanted) -> bool:
    """Returns whether the step's route sends no request to the new version yet. A measurement would
    find nothing, and pause the upgrade."""
    steps = wanted.spec.strategy.steps[wanted.memory.current_step_index :]
    if wanted.spec.traffic_routing is None or not (steps and steps[0].set_weight):
        return False
    weight = canary_weight(wanted.seen)
    return not (weight and route_has_weight(wanted.seen, weight))


def _must_wait(rollout_states: RolloutStates) -> bool:
    """Returns whether an old process without weight has clients, one of which may be Prometheus."""
    in_use = any(
        progress.old_in_use and progress.weight == 100
        for progress in _uncommitted_progress(rollout_states)
    )
    return in_use or any(pod.in_probation for pod, _ in rollout_states)


def _uncommitted_progress(rollout_states: RolloutStates) -> list[Progress]:
    agents = (
        pod.agent
        for pod, rollout_state in rollout_states
        if rollout_state is RolloutState.AWAITING_PROMOTION
    )
    return [agent.progress for agent in agents if agent and agent.progress]


def _samples(target: Target, rollout_states: RolloutStates, now: datetime) -> tuple[PodSample, ...]:
    """Prefers pods whose new process is held, because only they have both processes."""
    order = sorted(
        rollout_states,
        key=lambda each: (each[1] is not RolloutState.AWAITING_PROMOTION, each[0].name),
    )
    samples = [found for each in order if (found := _sample(*each, target, now))]
    upgraded = [each for each in samples if each.upgraded]
    return (*upgraded[:MAX_SAMPLES], *[each for each in samples if not each.upgraded][:MAX_SAMPLES])


def _sample(
    pod: AssessedPod, rollout_state: RolloutState, target: Target, now: datetime
) -> PodSample | None:
    """Returns None if the pod's restarts are not known. A pod that began with the new version
    counts anyway, because its launcher does not respond while it crashes."""
    launcher = pod.launcher
    born = pod.first_revision == pod.committed_revision == target.revision
    if rollout_state is RolloutState.ABSENT or (launcher is None and not born):
        return None
    sample = PodSample(
        pod.uid,
        seconds_since(pod.created, now),
        pod.restarts + (launcher.restarts if launcher else 0),
        upgraded=born or rollout_state in SERVING,
        born_upgraded=born,
    )
    if rollout_state is not RolloutState.AWAITING_PROMOTION or not (
        pod.agent and launcher and launcher.upgrade
    ):
        return sample
    alive = {each.number: each for each in live_processes(launcher)}
    return replace(
        sample,
        clock=pod.agent.clock,
        weight=pod.weight,
        new=alive.get(launcher.upgrade.generation),
        old=alive.get(launcher.upgrade.replaces),
    )
