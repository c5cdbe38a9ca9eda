"""Decides whether a Deployment's new pod must wait until the pod before it has ended.

With Recreate, a rolling update waits for that, but a ReplicaSet does not if the operator deletes a
failed pod. The kubelet finishes a container's start even after the pod's deletion. So the failed
version could open the data once more, beside its successor.
"""

from collections.abc import Iterable
from datetime import datetime

from hotupgrade_operator.admission.holds.recreated_workload import ExistingPod
from hotupgrade_operator.objects.kube.timestamps import seconds_since

# Both count from the end of the grace period. The kubelet begins to stop a container only after its
# postStart hook, which may wait for the app. A pod that stays even longer has a lost node.
LATE_SECONDS = 120.0
FINALIZER_SECONDS = 10.0  # a finalizer keeps a pod whose containers have ended


class PredecessorEnds(Exception):
    """The new pod is denied, and its ReplicaSet tries again. The message says why."""


def ending_pod(pods: Iterable[ExistingPod], now: datetime) -> str:
    """Names a pod of a ReplicaSet whose containers may still run although it is deleted."""
    for meta in (pod.metadata for pod in pods):
        is_replica = any(each.kind == "ReplicaSet" for each in meta.owner_references)
        end_of_grace = meta.deletion_timestamp
        longest = FINALIZER_SECONDS if meta.finalizers else LATE_SECONDS
        if is_replica and end_of_grace and seconds_since(end_of_grace, now) < longest:
            return meta.name
    return ""
