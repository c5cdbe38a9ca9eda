"""The status of a held workload, which kubectl, Helm, Flux and Argo CD wait for."""

from datetime import datetime
from typing import Any

from hotupgrade_operator.kube.hold import HoldState, read_hold
from hotupgrade_operator.kube.revision_labels import has_old_pods
from hotupgrade_operator.kube.timestamps import format_time

Object = dict[str, Any]

PROGRESSING = "Progressing"
TIMED_OUT = "ProgressDeadlineExceeded"  # the one reason that all of these tools take for a failure


def held_status(before: Object, after: Object, now: datetime) -> Object:
    """The workload to store in place of `after`, whose status its controller writes."""
    status, hold = after["status"], read_hold(after)
    is_deployment = after["kind"] == "Deployment"
    if is_deployment and hold.state is HoldState.FAILED:
        message = f"hotupgrade: {hold.failure}"
        failed = _progressing(before)  # a new time in each write would make the controller loop
        if failed.get("message") != message:
            failed = _condition("False", TIMED_OUT, message, now)
        return _with_progressing(after, failed)
    if not has_old_pods(after):
        # Not complete before the hold ends: after an undo, pods may still be on their way back.
        observed = min(status.get("observedGeneration", 0), after["metadata"]["generation"] - 1)
        return {**after, "status": {**status, "observedGeneration": observed}}
    if not is_deployment or _progressing(after).get("reason") != TIMED_OUT:
        return after
    # The controller never takes this reason back by itself, also not for the next image.
    is_next = before["status"].get("observedGeneration") != status.get("observedGeneration")
    had_timed_out = _progressing(before).get("reason") == TIMED_OUT
    if hold.state is HoldState.UPGRADING or (is_next and had_timed_out):
        message = "hotupgrade: the pods are being upgraded"
        return _with_progressing(after, _condition("True", "ReplicaSetUpdated", message, now))
    return after


def _progressing(deployment: Object) -> Object:
    conditions = deployment["status"].get("conditions") or []
    return next((each for each in conditions if each["type"] == PROGRESSING), {})


def _condition(value: str, reason: str, message: str, now: datetime) -> Object:
    times = dict.fromkeys(("lastUpdateTime", "lastTransitionTime"), format_time(now))
    return {"type": PROGRESSING, "status": value, "reason": reason, "message": message, **times}


def _with_progressing(deployment: Object, condition: Object) -> Object:
    status = deployment["status"]
    others = [each for each in status.get("conditions") or [] if each["type"] != PROGRESSING]
    return {**deployment, "status": {**status, "conditions": [*others, condition]}}
