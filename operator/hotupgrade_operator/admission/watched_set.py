"""Whether the webhook knows the image of every pod that a held StatefulSet has had.

While the webhook does not answer, the controller creates pods with the held image. Such a pod may
change its data, and be gone before the operator has seen it. But the controller also writes the
status then, and each write drops all conditions: updateStatefulSet in
k8s.io/kubernetes/pkg/controller/statefulset. So the webhook adds a condition to the first status of
a hold, and passes it on. It is missing from the first write that the webhook has missed.
"""

from datetime import datetime

from hotupgrade_operator.kube.hold import Hold, HoldState, read_hold
from hotupgrade_operator.kube.resource import Object
from hotupgrade_operator.kube.revision_labels import has_old_pods, updated_pods
from hotupgrade_operator.kube.timestamps import format_time

WATCHED = "hotupgrade.io/Watched"


def with_condition(before: Object, after: Object, now: datetime) -> Object:
    """The held StatefulSet to store in place of `after`, whose status its controller writes."""
    hold, found = read_hold(after), _condition(before)
    is_first = _update_revision(before) != _update_revision(after) and not has_old_pods(before)
    if is_first and not found:
        found = [{"type": WATCHED, "status": "True", "lastTransitionTime": format_time(now)}]
    known = max(len(hold.started.pods), hold.replaced)
    if updated_pods(after) > known and not hold.has_good_image:
        found = []  # the webhook has missed only the creation of a pod
    conditions = [each for each in _conditions(after) if each["type"] != WATCHED] + found
    if conditions == _conditions(after):
        return after
    return {**after, "status": {**after["status"], "conditions": conditions}}


def may_have_missed_pod(workload: Object) -> bool:
    """Whether a pod may have run the held image, although the hold does not say so. A restored
    StatefulSet has no status, and has not created a pod yet."""
    if workload["kind"] != "StatefulSet" or not _update_revision(workload):
        return False
    return not (_condition(workload) or _goes_back(read_hold(workload)))


def _goes_back(hold: Hold) -> bool:
    """A rollback would replace a pod with the held image again and again."""
    return hold.has_good_image or (hold.state is HoldState.FAILED and not hold.started.revision)


def _update_revision(workload: Object) -> str:
    return str((workload.get("status") or {}).get("updateRevision", ""))


def _conditions(workload: Object) -> list[Object]:
    return (workload.get("status") or {}).get("conditions") or []


def _condition(workload: Object) -> list[Object]:
    return [each for each in _conditions(workload) if each["type"] == WATCHED]
