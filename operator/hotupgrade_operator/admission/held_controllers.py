"""What the controller of a held workload may do: scale, and replace pods that have ended.

It may not replace a running pod, and its new pods get the last good image.
"""

from collections.abc import Sequence
from typing import Any

from hotupgrade_operator.kube.hold import HoldRecord, brought_templates
from hotupgrade_operator.kube.node_selector import Node, node_name, selects
from hotupgrade_operator.kube.revision_labels import REVISION_HASH, held_revision

Object = dict[str, Any]

DESIRED_REPLICAS = "deployment.kubernetes.io/desired-replicas"
TEMPLATE_GENERATION = "pod-template-generation"  # a DaemonSet takes it in place of the revision


def replica_set(
    before: Object | None,
    after: Object,
    deployment: Object,
    hold: HoldRecord,
    others: Sequence[Object],
) -> Object:
    """The ReplicaSet to store in place of `after`. others: the Deployment's other ones.

    It is changed and not refused, because the controller writes no status after an error.
    """
    spec, had = after["spec"], before["spec"].get("replicas", 0) if before else 0
    is_alone = not any(each["spec"].get("replicas") for each in others)
    if is_alone and had:
        replicas = deployment["spec"].get("replicas", 1)
    elif is_alone and spec.get("replicas"):
        # After a scale to zero, the controller starts pods in the template's ReplicaSet. With the
        # good image it is an old one, so the rollout is still not complete.
        return {**after, "spec": {**spec, "template": hold.good(spec["template"])}}
    elif before and had and _desired(before) != _desired(after):
        return after  # several have pods, because the webhook did not answer, and a user scales
    else:
        replicas = had
    return {**after, "spec": {**spec, "replicas": replicas}}


def new_pod(pod: Object, workload: Object, hold: HoldRecord) -> Object:
    """The pod of a StatefulSet or DaemonSet, with the good image. Its labels tell the controller
    that it does not have the template."""
    template = workload["spec"]["template"]
    if hold.good_image == hold.image and not hold.new_settings(template):
        return pod
    after = hold.good(pod)
    labels = {k: v for k, v in after["metadata"]["labels"].items() if k != TEMPLATE_GENERATION}
    labels[REVISION_HASH] = held_revision(brought_templates(workload)[-1], hold.container)
    return {**after, "metadata": {**after["metadata"], "labels": labels}}


def is_surge(pod: Object, pods: Sequence[Object]) -> bool:
    """Whether a DaemonSet starts this pod beside the one that it is to replace."""
    node = node_name(pod["spec"])
    return any(node_name(each["spec"]) == node and not has_ended(each) for each in pods)


def may_delete(pod: Object, workload: Object, node: Node | None) -> bool:
    """Whether the controller has another reason than the rollout. node: that of a DaemonSet's pod;
    None if it is gone."""
    if has_ended(pod):
        return True
    spec = workload["spec"]
    if workload["kind"] == "StatefulSet":
        first = (spec.get("ordinals") or {}).get("start", 0)
        ordinal = int(pod["metadata"]["name"].rpartition("-")[2])
        return ordinal not in range(first, first + spec.get("replicas", 1))
    # Taints are no reason. NoSchedule leaves the pod, and for NoExecute Kubernetes evicts it.
    return node is None or not selects(spec["template"]["spec"], node)


def has_ended(pod: Object) -> bool:
    status = pod.get("status") or {}
    evicted = any(
        (each["type"], each["status"]) == ("DisruptionTarget", "True")
        for each in status.get("conditions") or []
    )
    deleted = "deletionTimestamp" in pod["metadata"]
    return deleted or evicted or status.get("phase") in ("Failed", "Succeeded")


def _desired(replica_set: Object) -> object:
    return (replica_set["metadata"].get("annotations") or {}).get(DESIRED_REPLICAS)
