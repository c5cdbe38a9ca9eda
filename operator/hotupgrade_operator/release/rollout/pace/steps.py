"""Decides when a step is done. The step and its start are stored, so a restarted operator goes on.

With steps, an analysis or earlyStart, each new process is held: the old process stays, and the new
one serves with the weight of the current step. After the last step and the rollback window all pods
are promoted. The way to a revision that is or was stable skips the steps.
"""

import hashlib
from collections.abc import Sequence
from datetime import datetime

import msgspec
from msgspec.structs import replace

from hotupgrade_api.analysis_status import NO_ERRORS, MetricPhase
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.strategy import Step
from hotupgrade_operator.objects.kube.timestamps import EPOCH, format_time, seconds_since
from hotupgrade_operator.release.delivery.replace.rolling_in_steps import (
    needs_launcher,
    without_launcher,
)
from hotupgrade_operator.release.model import metric_results
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.metric_results import gates
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.stability import is_young
from hotupgrade_operator.release.pods.standing import SERVING, Standing, Standings, lacked_resources
from hotupgrade_operator.release.rollout.pace import route_state, users, waves
from hotupgrade_operator.release.rollout.pace.pod_counts import has_weight, upgradable
from hotupgrade_operator.release.rollout.pace.stable_versions import was_stable
from hotupgrade_operator.release.rollout.pace.step_share import (
    StepShare,
    current_share,
    is_stepwise,
)


def begin(wanted: Wanted, target: Target, now: datetime) -> Memory:
    """A new target is a new attempt, from the first step. Changed steps also start from the first,
    and pods that are further stay as they are."""
    memory = wanted.memory
    steps, time = _digest(wanted.spec.strategy.steps), format_time(now)
    if memory.update_revision == target.revision and memory.steps_digest == steps:
        return memory
    same = memory.update_revision == target.revision
    is_first = not memory.update_revision
    back = memory.going_back if same else not is_first and was_stable(wanted, target)
    skips = back and target.revision != memory.stable_revision
    first = replace(
        memory,
        steps_digest=steps,
        current_step_index=len(wanted.spec.strategy.steps) if skips else 0,
        step_started_at=time,
        first_wave_at="",
        window_started_at="",
        going_back=back,
    )
    if same:
        return first
    is_stable = target.revision == memory.stable_revision
    has_rolled = target.revision == IMAGE_REVISION and memory.errors.image == wanted.app.image != ""
    was_settled = is_first or memory.update_revision == memory.stable_revision
    return replace(
        first,
        update_revision=target.revision,
        attempt=memory.attempt + 1,
        upgrade_started_at=time,
        stable_since=memory.upgrade_started_at if was_settled else time,
        progressed_at=time,
        # A rollback keeps the measurements: they may be its reason.
        analysis=memory.analysis if is_stable else [],
        errors=memory.errors if is_stable or has_rolled else NO_ERRORS,
    )


def advance(wanted: Wanted, target: Target, standings: Standings, now: datetime) -> Wanted:
    """Goes past every step that is done. After the last one the rollback window starts."""
    memory = wanted.memory
    if not is_stepwise(wanted.spec, memory, target, standings):
        # A person has ended the window of one wave, and the next wave gets its own.
        is_done = memory.window_started_at == EPOCH and not in_own_window(wanted, target)
        return wanted.remembering(replace(memory, window_started_at="")) if is_done else wanted
    wanted = waves.with_first_wave(wanted, standings, now)
    while True:
        share, index = current_share(wanted, target, standings), wanted.memory.current_step_index
        if (step := wanted.step) is None:
            return wanted.remembering(_with_window(wanted, share, standings, now))
        if not _is_done(step, wanted, share, standings, now):
            return wanted
        if users.is_trial(wanted) and users.is_unreached(standings):  # it has tested nothing
            return wanted.remembering(go_to_step(wanted.memory, index, now))
        wanted = wanted.remembering(go_to_step(wanted.memory, index + 1, now))


def go_to_step(memory: Memory, index: int, now: datetime) -> Memory:
    time = format_time(now)
    return replace(memory, current_step_index=index, step_started_at=time, progressed_at=time)


def window_is_over(wanted: Wanted, now: datetime) -> bool:
    """New processes can be promoted when the time is up, and the analysis is Successful."""
    memory = wanted.memory
    if memory.window_started_at in ("", EPOCH):
        return memory.window_started_at == EPOCH  # a user has promoted during the window
    window = wanted.window_seconds
    successful = metric_results.result(memory.analysis).phase is MetricPhase.SUCCESSFUL
    return successful and seconds_since(memory.window_started_at, now) >= window


def in_own_window(wanted: Wanted, target: Target) -> list[AssessedPod]:
    """Returns the pods whose agent times a rollback window, as it does for a process that is not
    held."""
    watching = (p for p in wanted.pods if p.progress and p.progress.state is PodState.WATCHING)
    return [pod for pod in watching if pod.progress and pod.progress.revision == target.revision]


def _digest(steps: Sequence[Step]) -> str:
    return hashlib.sha256(msgspec.json.encode(steps)).hexdigest()[:8] if steps else ""


def _is_done(
    step: Step, wanted: Wanted, share: StepShare, standings: Standings, now: datetime
) -> bool:
    if step.pause is not None:
        seconds = step.pause.duration_seconds
        return seconds is not None and seconds_since(wanted.memory.step_started_at, now) >= seconds
    if step.analysis is not None:
        names = step.analysis.metrics
        if not (share.pods if share.replicas else upgradable(wanted, standings)):
            # There is nothing to measure. A rolling update follows, if the gates allow it.
            names = [name for name in names if name in gates(wanted.spec)]
        return metric_results.step_succeeded(names, wanted.memory)
    is_routed = step.set_weight is None or route_state.has_weight(wanted.seen, share.route)
    return is_routed and _is_reached(wanted, share, standings)


def _is_reached(wanted: Wanted, share: StepShare, standings: Standings) -> bool:
    """Returns whether as many pods as the step asks for serve with its weight. Pods that were
    created since the upgrade began may be missing, as a large fleet always has some; but more than
    half of all pods must serve."""
    serving, young = 0, []
    for pod, standing in standings:
        has_step = standing is Standing.PROCESS_HELD and has_weight(pod, share.weight)
        if standing is Standing.DONE or has_step:
            serving += 1
        elif is_young(wanted.memory, pod):
            young.append((pod, standing))
    if share.replicas:
        missed = [] if needs_launcher(wanted) else without_launcher(wanted, standings)
        return serving + sum(pod.ready for pod in missed) >= share.pods
    pods = upgradable(wanted, standings)
    enough = max(pods - upgradable(wanted, Standings(young)), pods // 2 + 1)
    return serving >= min(share.pods, enough)


def _with_window(wanted: Wanted, share: StepShare, standings: Standings, now: datetime) -> Memory:
    """The window starts when every pod serves the revision, and again if no pod serves it."""
    memory = wanted.memory
    serves = any(standing in (*SERVING, Standing.UNREACHABLE) for _, standing in standings)
    if memory.window_started_at:
        return memory if serves else replace(memory, window_started_at="")
    # A pod that lacks resources may never start. The rolling update for it follows the window.
    able = Standings(
        e for e in standings if e[1] is not Standing.WAITING or not lacked_resources(e[0])
    )
    reached = share.pods and _is_reached(wanted, share, able)
    if reached and route_state.has_weight(wanted.seen, share.route):
        return replace(memory, window_started_at=format_time(now))
    return memory
