"""Decides when a step, the first wave and the rollback window are over. The start of each is
stored, so a restarted operator goes on.

With steps, an analysis or earlyStart, each new process waits for a promotion: the old process
stays, and the new one serves with the weight of the current step. After the last step and the
rollback window all pods are promoted. A return to a revision that is or was stable skips the steps.

With earlyStart, a wave follows as soon as the one before has switched. Only the first wave serves
alone for a while. By default, that ends when one of its pods has answered requests and passed a
probe.
"""

import hashlib

import msgspec

from hotupgrade_api.analysis_status import NO_ERRORS, MetricPhase
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.handoff import Unset
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.strategy import Step
from hotupgrade_operator.objects.kube.timestamps import (
    EPOCH,
    format_exact_time,
    format_time,
    seconds_since,
)
from hotupgrade_operator.release.delivery.replace import rolling_in_steps
from hotupgrade_operator.release.model import metric_results
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import (
    SERVING,
    RolloutState,
    RolloutStates,
    lacked_resources,
)
from hotupgrade_operator.release.pods.stability import is_young
from hotupgrade_operator.release.rollout.pace import step_share, traffic
from hotupgrade_operator.release.rollout.pace.stable_versions import was_stable


def begin(wanted: Wanted, target: Target) -> Wanted:
    """A new target is a new attempt, from the first step. Changed steps also start from the first,
    and pods that are further along stay as they are."""
    memory, steps, time = wanted.memory, wanted.spec.strategy.steps, format_time(wanted.now)
    digest = hashlib.sha256(msgspec.json.encode(steps)).hexdigest()[:8] if steps else ""
    same = memory.update_revision == target.revision
    if same and memory.steps_digest == digest:
        return wanted
    is_first, is_stable = not memory.update_revision, target.revision == memory.stable_revision
    back = memory.going_back if same else not is_first and was_stable(wanted, target)
    wanted = wanted.with_memory(
        steps_digest=digest,
        current_step_index=len(steps) if back and not is_stable else 0,
        step_started_at=time,
        first_wave_at="",
        window_started_at="",
        going_back=back,
    )
    if same:
        return wanted
    has_rolled = target.revision == IMAGE_REVISION and memory.errors.image == wanted.app.image != ""
    return wanted.with_memory(
        update_revision=target.revision,
        attempt=memory.attempt + 1,
        upgrade_started_at=time,
        stable_since=time if memory.is_updating else memory.upgrade_started_at,
        progressed_at=time,
        # A rollback keeps the measurements: they may be its reason.
        analysis=memory.analysis if is_stable else [],
        errors=memory.errors if is_stable or has_rolled else NO_ERRORS,
    )


def advance(wanted: Wanted, target: Target, rollout_states: RolloutStates) -> Wanted:
    """Goes past every step that is done. After the last one the rollback window starts."""
    if not step_share.is_stepwise(wanted, target, rollout_states):
        # A person has ended the window of one wave, and the next wave gets its own.
        is_done = wanted.memory.window_started_at == EPOCH and not in_own_window(wanted, target)
        return wanted.with_memory(window_started_at="") if is_done else wanted
    if wanted.spec.strategy.switches_in_waves:
        wanted = _with_first_wave(wanted, rollout_states)
    while (step := wanted.step) is not None:
        if not _is_done(wanted, step, target, rollout_states):
            return wanted
        # A step without traffic has tested nothing, so it starts again.
        if traffic.is_test_step(wanted) and traffic.lacks_traffic(rollout_states):
            return go_to_step(wanted, wanted.memory.current_step_index)
        wanted = go_to_step(wanted, wanted.memory.current_step_index + 1)
    return _with_window(wanted, target, rollout_states)


def go_to_step(wanted: Wanted, index: int) -> Wanted:
    time = format_time(wanted.now)
    return wanted.with_memory(current_step_index=index, step_started_at=time, progressed_at=time)


def step_waits(wanted: Wanted) -> bool:
    """Returns whether the current step is a pause or an analysis."""
    return wanted.step is not None and bool(wanted.step.pause or wanted.step.analysis)


def next_wave(
    wanted: Wanted, rollout_states: RolloutStates, awaiting_wave: list[AssessedPod]
) -> list[AssessedPod]:
    """Chooses among the pods that wait for their wave. Pods that already have the command come
    first, because it may still take effect."""
    slots = _wave_size(wanted, rollout_states) if awaiting_wave else 0
    if not wanted.memory.first_wave_at or first_wave_left(wanted) > 0:
        slots -= rollout_states.number(*SERVING)
    in_turn = sorted(awaiting_wave, key=lambda pod: not (pod.progress and pod.progress.commands))
    return in_turn[: max(slots, 0)]


def first_wave_left(wanted: Wanted) -> float:
    """Returns how much longer the first wave serves alone; 0 seconds until it is complete."""
    memory = wanted.memory
    if not memory.first_wave_at or memory.window_started_at:
        return 0.0
    return max(0.0, wanted.first_wave_seconds - seconds_since(memory.first_wave_at, wanted.now))


def window_is_over(wanted: Wanted) -> bool:
    """New processes can be promoted when the time is up, the analysis is Successful, and their
    errors have a verdict."""
    began = wanted.memory.window_started_at
    if began in ("", EPOCH):
        return began == EPOCH  # a user has promoted during the window
    successful = metric_results.result(wanted.memory.analysis).phase is MetricPhase.SUCCESSFUL
    is_judged = successful and not wanted.memory.awaits_verdict
    return is_judged and seconds_since(began, wanted.now) >= wanted.window_seconds


def in_own_window(wanted: Wanted, target: Target) -> list[AssessedPod]:
    """Returns the pods whose agent times a rollback window, as it does for a process that needs no
    promotion."""
    watching = (pod for pod in wanted.pods if pod.state is PodState.WATCHING)
    return [pod for pod in watching if pod.upgrade_to(target.revision)]


def _is_done(wanted: Wanted, step: Step, target: Target, rollout_states: RolloutStates) -> bool:
    if step.pause is not None:
        seconds, began = step.pause.duration_seconds, wanted.memory.step_started_at
        return seconds is not None and seconds_since(began, wanted.now) >= seconds
    share = step_share.current_share(wanted, target, rollout_states)
    if step.analysis is not None:
        names = step.analysis.metrics
        if not (
            share.pods if share.replicas else step_share.count_upgradable(wanted, rollout_states)
        ):
            # There is nothing to measure. A rolling update follows, if the gates allow it.
            names = [name for name in names if name in metric_results.gates(wanted.spec)]
        return metric_results.step_succeeded(names, wanted.memory)
    is_routed = step.set_weight is None or step_share.route_has_weight(wanted.seen, share.route)
    return is_routed and _is_reached(wanted, share, rollout_states)


def _is_reached(wanted: Wanted, share: step_share.StepShare, rollout_states: RolloutStates) -> bool:
    """Returns whether as many pods as the step asks for serve with its weight, or can no longer go
    back to it. Pods that were created since the upgrade began may be missing, as a large fleet
    always has some; but more than half of all pods must serve."""
    held = rollout_states.upgrades(RolloutState.AWAITING_PROMOTION)
    serving = {pod.name for pod, each in held if each.weight == share.weight or each.retired}
    serving |= {pod.name for pod in rollout_states.at(RolloutState.DONE)}
    if share.replicas:
        missed = rolling_in_steps.pods_without_launcher(wanted, rollout_states)
        usable = 0 if rolling_in_steps.needs_launcher(wanted) else sum(pod.ready for pod in missed)
        return len(serving) + usable >= share.pods
    young = rollout_states.where(
        lambda pod: pod.name not in serving and is_young(wanted.memory, pod)
    )
    pods = step_share.count_upgradable(wanted, rollout_states)
    enough = max(pods - step_share.count_upgradable(wanted, young), pods // 2 + 1)
    return len(serving) >= min(share.pods, enough)


def _with_first_wave(wanted: Wanted, rollout_states: RolloutStates) -> Wanted:
    """Records when the first wave is complete, and ends it when it has shown enough. A duration
    that a user has written applies in full, even if it equals the default."""
    if not wanted.memory.first_wave_at:
        if rollout_states.number(*SERVING) < _wave_size(wanted, rollout_states):
            return wanted
        wanted = wanted.with_memory(first_wave_at=format_exact_time(wanted.now))
    early = wanted.spec.strategy.early_start
    is_default = early is not None and early.first_wave_seconds is Unset.FIRST_WAVE
    may_end = is_default and not wanted.seen.workload.min_ready_seconds and first_wave_left(wanted)
    has_answered = any(
        each.answered for _, each in rollout_states.upgrades(RolloutState.AWAITING_PROMOTION)
    )
    return wanted.with_memory(first_wave_at=EPOCH) if may_end and has_answered else wanted


def _wave_size(wanted: Wanted, rollout_states: RolloutStates) -> int:
    return step_share.wave_size(wanted.spec, step_share.count_upgradable(wanted, rollout_states))


def _with_window(wanted: Wanted, target: Target, rollout_states: RolloutStates) -> Wanted:
    """The window starts when every pod serves the revision, and again if no pod serves it."""
    if wanted.memory.window_started_at:
        serves = rollout_states.has(*SERVING, RolloutState.UNREACHABLE)
        return wanted if serves else wanted.with_memory(window_started_at="")
    share = step_share.current_share(wanted, target, rollout_states)
    # A pod that lacks resources may never start. The rolling update for it follows the window.
    short = {pod.name for pod in rollout_states.at(RolloutState.WAITING) if lacked_resources(pod)}
    able = rollout_states.where(lambda pod: pod.name not in short)
    reached = share.pods and _is_reached(wanted, share, able)
    if reached and step_share.route_has_weight(wanted.seen, share.route):
        return wanted.with_memory(window_started_at=format_time(wanted.now))
    return wanted
