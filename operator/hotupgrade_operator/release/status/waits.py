"""Says what a release waits for: until when a timer runs, or else which pod, and why."""

import math
from collections.abc import Iterator
from datetime import datetime, timedelta

from msgspec.structs import replace

from hotupgrade_api import init_run
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.objects.kube.timestamps import format_time, seconds_since
from hotupgrade_operator.release.delivery.data.data_versions import DataVersions
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.rollout_state import RolloutState
from hotupgrade_operator.release.rollout.decision import Goal
from hotupgrade_operator.release.rollout.outcome.completion import has_pods_without_label
from hotupgrade_operator.release.rollout.pace.starts import max_starts_per_window
from hotupgrade_operator.release.rollout.pace.step_share import AFTER_SWITCH
from hotupgrade_operator.release.rollout.pace.steps import first_wave_left
from hotupgrade_operator.release.rollout.plan import Plan

ROUND_SECONDS = 10  # each new value costs one more write of the status


def with_wait(wanted: Wanted, after: HotUpgradeStatus, plan: Plan) -> HotUpgradeStatus:
    """Sets when the present wait ends: a timed pause, the first wave or the rollback window."""
    end = _end_of_wait(wanted, after, plan)
    left = max(0.0, -seconds_since(end, wanted.now))
    rounded = math.ceil(left / ROUND_SECONDS) * ROUND_SECONDS
    return replace(after, wait_ends_at=end, remaining_seconds=rounded)


def wait_left(wanted: Wanted, status: HotUpgradeStatus, now: datetime) -> float:
    """Returns the seconds until the present wait ends, or 0. `waitEndsAt` has only whole seconds,
    which is too coarse for the first wave."""
    wave_seconds = first_wave_left(wanted) - max(0.0, (now - wanted.now).total_seconds())
    return max(0.0, wave_seconds if wave_seconds > 0 else -seconds_since(status.wait_ends_at, now))


def _end_of_wait(wanted: Wanted, after: HotUpgradeStatus, plan: Plan) -> str:
    """Returns an empty text if no timer runs."""
    before, window, time = wanted.seen.status, wanted.window_seconds, format_time(wanted.now)
    if any(pod.state in AFTER_SWITCH for pod in plan.rollout_states.at(RolloutState.RUNNING)):
        # Each agent times its own window. The last one began when the weights last changed.
        same = before.wait_ends_at and before.weights == after.weights
        return before.wait_ends_at if same else _later(time, window)
    if plan.goal is not Goal.UPGRADE or after.stable_revision == plan.target.revision:
        return ""
    if (step := wanted.step) is not None:
        seconds = step.pause.duration_seconds if step.pause else None
        return "" if seconds is None else _later(after.step_started_at, seconds)
    if first_wave_left(wanted):
        return _later(after.first_wave_at, wanted.first_wave_seconds)
    end = _later(after.window_started_at, window)
    return end if end > time else ""


def _later(time: str, seconds: float) -> str:
    """Returns an empty text if `time` is no timestamp."""
    try:
        return format_time(datetime.fromisoformat(time) + timedelta(seconds=seconds))
    except ValueError:
        return ""


def with_cause(wanted: Wanted, message: str) -> str:
    """Adds the first cause to the message. It names no time, as each change would be a write."""
    cause = next(_causes(wanted), "")
    return f"{message}; {cause}" if cause else message


def _causes(wanted: Wanted) -> Iterator[str]:
    """Yields causes of a wait that no pod's own state shows. Those that can last longest come
    first."""
    seen, live = wanted.seen, wanted.live_pods
    for name in sorted(DataVersions(wanted).pods_blocked_from_fix(wanted.target)):
        yield f"{name} crashes with an earlier version: delete it, so that it gets this one"
    inspections = [each for each in seen.inspection_pods if not each.has_ended]
    for each in sorted(inspections, key=lambda each: bool(each.spec.node_name)):
        yield f"pod {each.metadata.name}, which inspects {each.question.ref}, {each.activity}"
    checks = {(e.checks_for, e.check_name): e for e in seen.check_pods if not e.has_ended}
    for pod in live:
        for container in pod.image_containers:
            has_ended = container.finished_at or container.problem or container.abandoned
            if has_ended or container.name.startswith(init_run.NAME_PREFIX):
                continue  # the copy of an init container waits for the agent
            if check := checks.get((pod.uid, container.name)):
                name, activity = check.metadata.name, check.activity
                yield f"{pod.name} waits for pod {name}, which checks the image and {activity}"
            else:
                yield f"{pod.name} waits for its container {container.name} to start and end"
    unready = [pod.name for pod in wanted.pods if not (pod.ready or pod.is_stopping_first)]
    for pod in (each for each in live if each.awaits_permit and unready):
        yield f"{pod.name} has not stopped yet, and {unready[0]} is not ready"
    if has_pods_without_label(wanted):
        yield "the workload has not replaced all of its earlier pods yet"
    yield from _verdict(wanted)
    if wanted.is_under_way and not wanted.delivery.obstacles and max_starts_per_window(wanted):
        yield "the pods take turns, so that an autoscaler adds few pods for their starts"


def _verdict(wanted: Wanted) -> Iterator[str]:
    memory = wanted.memory
    if not memory.awaits_verdict or memory.updated_pods < len(wanted.active_pods):
        return
    if memory.second_try.version:
        yield "it has failed beside the old process, so the new pods are watched too"
    elif not memory.window_started_at:
        yield "its errors have no verdict yet"
