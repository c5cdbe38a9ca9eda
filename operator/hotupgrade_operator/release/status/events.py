"""Decides the Events for a change of the status. An unchanged status causes none."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from enum import StrEnum

from hotupgrade_api.handoff import KeptConnections
from hotupgrade_api.launcher_status import ProcessState
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource_status import HotUpgradeStatus, Phase
from hotupgrade_operator.objects.hot_upgrade import Event
from hotupgrade_operator.release.model.condition import (
    MISSING_OBJECT_REASONS,
    ConditionType,
    Reason,
)
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.rollout.requests import handled_verb
from hotupgrade_operator.release.status import evidence

REPORTED_IF_TRUE = (ConditionType.DEGRADED, ConditionType.FALLBACK)


class EventReason(StrEnum):
    """Events that are not about a condition have these reasons. The others have the condition's."""

    REQUEST_REFUSED = "RequestRefused"
    REQUEST_CARRIED_OUT = "RequestCarriedOut"
    STEP_DONE = "StepDone"
    ROLLBACK_DONE = "RollbackDone"
    CONNECTIONS_CUT = "ConnectionsCut"
    COUNTERS_JUMP = "CountersJump"
    ERRORS_NOT_WATCHED = "ErrorsNotWatched"
    NOT_SENT = "NotSent"


def events(seen: Observation, after: HotUpgradeStatus) -> list[Event]:
    """Returns an Event for a request, for a step that began, for drains that cut connections, for
    counters that jump, for a release that was not watched, for each changed reason of Ready and of
    the conditions above, and for the end of a rollback."""
    before, found = seen.status, []
    if verb := handled_verb(before, after):
        found.append(Event(EventReason.REQUEST_CARRIED_OUT, verb))
    elif after.handled_request != before.handled_request:
        found.append(Event(EventReason.REQUEST_REFUSED, after.request_refused, warning=True))
    if after.current_step_index > before.current_step_index and not after.going_back:
        found.append(Event(EventReason.STEP_DONE, f"step {after.current_step_index} is done"))
        found += _counters_jump(seen, _is_split, "reach both processes at this weight")
    if cut := cut_message(before, after, seen.spec.handoff.kept_connections):
        found.append(Event(EventReason.CONNECTIONS_CUT, cut, warning=True))
    if after.phase == Phase.ABORTED != before.phase:
        found += _counters_jump(seen, _has_returned, "have returned to the old process")
    is_new_result = _last_result(after) != _last_result(before) and after.pods
    if is_new_result and (unwatched := evidence.warning(seen.spec, after)):
        found.append(Event(EventReason.ERRORS_NOT_WATCHED, unwatched, warning=True))
    old = {c.type: (c.status, c.reason) for c in before.conditions}
    finished = ConditionType.FINISHED
    for condition in after.conditions:
        is_new = old.get(condition.type) != (condition.status, condition.reason)
        # A missing object gets no Event yet, because the same apply may create it next.
        if condition.reason in MISSING_OBJECT_REASONS:
            is_new = after.is_true(finished) and old.get(finished) != ("True", condition.reason)
        if not is_new:
            continue
        if condition.reason == Reason.NO_PODS and not before.pods:
            continue  # `enable` labels the pod template only after it has created the HotUpgrade
        if condition.type == ConditionType.READY:
            stalled = after.is_true(ConditionType.STALLED)
            found.append(Event(condition.reason, condition.message, warning=stalled))
        elif condition.type in REPORTED_IF_TRUE and condition.status == "True":
            found.append(Event(condition.reason, condition.message, warning=True))
    found += _end_of_rollback(before, after)  # `kubectl describe` ends with it
    return [replace(event, key=f"{seen.generation}.{after.attempt}") for event in found]


def _last_result(status: HotUpgradeStatus) -> list[tuple[int, str]]:
    return [(each.number, each.result) for each in status.upgrades[-1:]]


def _end_of_rollback(before: HotUpgradeStatus, after: HotUpgradeStatus) -> Iterator[Event]:
    """Reports the end of a rollback. The reason of Ready does not change during a rollback, so the
    Event for Ready shows only the pods at its start."""
    had_ended = before.phase == Phase.ABORTED and not before.is_true(ConditionType.HALTED)
    has_ended = after.phase == Phase.ABORTED and not after.is_true(ConditionType.HALTED)
    if has_ended and not (had_ended and before.stable_revision == after.stable_revision):
        yield Event(EventReason.ROLLBACK_DONE, "; ".join(after.about[1:]))


def cut_message(before: HotUpgradeStatus, after: HotUpgradeStatus, kept: KeptConnections) -> str:
    """Returns a warning for the first drain of an upgrade that cut connections."""
    first = next((entry for entry in after.connections if entry.cut), None)
    if first is None or any(entry.cut for entry in before.connections):
        return ""
    move = ", or set spec.handoff.keptConnections to Move" if kept is KeptConnections.LEAVE else ""
    return (
        f"{first.pod}: the old process got its stop signal with open connections ({first.cut})."
        f" Raise spec.handoff.lameDuckSeconds to give them time to end{move}."
        " status.connections lists the pods"
    )


def _counters_jump(
    seen: Observation, applies: Callable[[PodObservation], bool], what: str
) -> Iterator[Event]:
    """Warns of the pods whose scrapes return to a process that they have left."""
    shared = (pod for pod in seen.pods if pod.agent and pod.agent.metrics_ports.shared)
    if pods := sorted(pod.name for pod in shared if applies(pod)):
        others = f" and {len(pods) - 1} more" if pods[1:] else ""
        text = (
            f"{pods[0]}{others}: scrapes {what}, so rate() and increase() may count earlier"
            " requests again. Serve the metrics on a port of their own, named metrics"
        )
        yield Event(EventReason.COUNTERS_JUMP, text, warning=True)


def _is_split(pod: PodObservation) -> bool:
    return pod.state is PodState.HOLDING and 0 < pod.weight < 100


def _has_returned(pod: PodObservation) -> bool:
    last, launcher = pod.progress, pod.launcher
    if not (last and launcher and last.reason and (last.weighted_at or last.flipped_at)):
        return False
    serving = (each for each in launcher.generations if each.state is ProcessState.SERVING)
    return any(each.started_at < last.started_at and not each.barred for each in serving)
