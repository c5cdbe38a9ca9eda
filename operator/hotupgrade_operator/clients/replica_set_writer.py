"""Lists and writes the ReplicaSets of a Deployment.

They are sent as they were read: a template without one of its fields is another template.
"""

from typing import Any

from kubernetes.aio import client

from hotupgrade_operator.clients.api_error import ApiError
from hotupgrade_operator.clients.object_client import ObjectClient
from hotupgrade_operator.clients.owned_objects import list_owned
from hotupgrade_operator.kube.replica_set_templates import (
    can_keep_pods,
    changed_replica_sets,
    is_seen,
    missing_replica_set,
)
from hotupgrade_operator.kube.resource import workloads

Object = dict[str, Any]


class ReplicaSetWriter:
    """Every method raises ApiError."""

    def __init__(self, api: client.ApiClient) -> None:
        self._objects = ObjectClient(api, workloads("ReplicaSet"))

    async def owned(self, workload: Object) -> list[Object]:
        return [
            {"apiVersion": "apps/v1", "kind": "ReplicaSet", **each}
            for each in await list_owned(self._objects, workload)
        ]

    async def add_revision(self, workload: Object) -> None:
        """With the strategy Recreate, the controller creates the template's ReplicaSet only when
        no pod is left. Without it, `kubectl rollout undo` would go back one version too far."""
        if (workload["spec"].get("strategy") or {}).get("type") != "Recreate":
            return
        try:
            for replica_set in missing_replica_set(workload, await self.owned(workload)):
                await self._write(replica_set)
        except ApiError as error:
            if not error.refused:  # else the hold must still report its state
                raise

    async def keep_pods(self, workload: Object, container: str) -> bool:
        """Tells the workload's controller that upgraded pods need no replacement. Returns whether
        its rollout may go on; if not, call it again. container: whose image was upgraded."""
        replica_sets = await self.owned(workload)
        if not can_keep_pods(workload, replica_sets, container):
            return True
        changed = changed_replica_sets(workload, replica_sets)
        for replica_set in changed:
            await self._write(replica_set)
        return not changed and is_seen(workload)

    async def _write(self, replica_set: Object) -> None:
        """Creates it if it has no resourceVersion."""
        meta = replica_set["metadata"]
        if "resourceVersion" in meta:
            await self._objects.replace(meta["namespace"], meta["name"], replica_set)
        else:
            await self._objects.create(meta["namespace"], replica_set)
