"""Writes the labels by which StatefulSets and DaemonSets know pods with the present template."""

from typing import Any

from kubernetes.aio import client

from hotupgrade_operator.clients.object_client import ObjectClient
from hotupgrade_operator.clients.owned_objects import list_owned
from hotupgrade_operator.kube.resource import PODS, Resource
from hotupgrade_operator.kube.revision_labels import (
    REVISION_HASH,
    generations_behind,
    has_seen,
    labels_to_replace,
    pods_with,
    update_revision,
)

CONTROLLER_REVISIONS = Resource("apps", "v1", "controllerrevisions")

Object = dict[str, Any]


class RevisionLabelWriter:
    def __init__(self, api: client.ApiClient) -> None:
        self._revisions = ObjectClient(api, CONTROLLER_REVISIONS)
        self._pods = ObjectClient(api, PODS)

    async def owned(self, workload: Object) -> list[Object]:
        return await list_owned(self._pods, workload)

    async def keep_pods(self, workload: Object, container: str) -> bool:
        """See ReplicaSetWriter."""
        revisions = await list_owned(self._revisions, workload)
        revision = update_revision(workload, revisions)
        if not revision:
            return False
        pods = await self.owned(workload)
        outdated = labels_to_replace(workload, revisions, container) - {revision}
        upgraded = pods_with(outdated, pods)
        # The status of an earlier template counts every pod as updated, also while the controller
        # is deleting one. So it must report the old pods first, and then that they are updated.
        if generations_behind(workload) > (0 if upgraded else 1):
            return False
        for pod in upgraded:
            body = {"metadata": {"labels": {REVISION_HASH: revision}}}
            await self._pods.patch(workload["metadata"]["namespace"], pod, body)
        return not upgraded and has_seen(workload, len(pods_with({revision}, pods)))
