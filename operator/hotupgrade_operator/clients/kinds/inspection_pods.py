"""Creates, lists and deletes the pods that inspect images."""

import msgspec
from kubernetes.aio import client

from hotupgrade_api.resource import WorkloadRef
from hotupgrade_operator.clients.api.call import ApiError, decode_answer
from hotupgrade_operator.clients.api.object_client import ObjectClient
from hotupgrade_operator.objects.kube.resource import HOT_UPGRADES, PODS, Object, workloads
from hotupgrade_operator.objects.records.hold import HOLD_FIELDS
from hotupgrade_operator.objects.records.inspection import LABEL, InspectionPod, with_keys


class _Pods(msgspec.Struct, frozen=True):
    items: tuple[InspectionPod, ...] = ()


class _WithSpec(msgspec.Struct, frozen=True):
    metadata: Object = {}
    spec: Object = {}


class InspectionPods:
    """Every method raises ApiError."""

    def __init__(self, api: client.ApiClient) -> None:
        self._api = api
        self._pods = ObjectClient(api, PODS)

    async def list(self, namespace: str, hot_upgrade_uid: str) -> tuple[InspectionPod, ...]:
        raw = await self._pods.list(namespace, {"labelSelector": f"{LABEL}={hot_upgrade_uid}"})
        return (await decode_answer(raw, _Pods)).items

    async def create(self, namespace: str, pod: Object) -> None:
        """A pod that is refused is tried again with the label keys of the workload's pods. Not at
        first, because such a label may also mean something to another product."""
        try:
            await self._pods.create(namespace, pod)
        except ApiError as error:
            keys = await self._labels_of_app(namespace, pod) if error.refused else {}
            if (labelled := with_keys(pod, keys)) == pod:
                raise
            await self._pods.create(namespace, labelled)

    async def delete(self, namespace: str, name: str) -> None:
        await self._pods.delete(namespace, name, {"gracePeriodSeconds": 0})

    async def spec_of_template(self, namespace: str, ref: WorkloadRef) -> Object:
        """Of a workload of apps/v1, whole: the cache has only a few fields."""
        return (await self._template(namespace, ref.kind, ref.name)).spec

    async def _labels_of_app(self, namespace: str, pod: Object) -> Object:
        (owner,) = pod["metadata"]["ownerReferences"]
        raw = await ObjectClient(self._api, HOT_UPGRADES).get(namespace, owner["name"])
        ref = (await decode_answer(raw or b"{}", _WithSpec)).spec.get("workloadRef", {})
        if ref.get("kind") not in (*HOLD_FIELDS, "ReplicaSet"):
            return {}
        template = await self._template(namespace, ref["kind"], ref["name"])
        return template.metadata.get("labels") or {}

    async def _template(self, namespace: str, kind: str, name: str) -> _WithSpec:
        raw = await ObjectClient(self._api, workloads(kind)).get(namespace, name)
        template = (await decode_answer(raw or b"{}", _WithSpec)).spec.get("template", {})
        return msgspec.convert(template, _WithSpec)
