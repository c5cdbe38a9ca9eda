"""Creates, lists and deletes the pods that inspect images."""

import msgspec
from kubernetes.aio import client

from hotupgrade_api.resource import WorkloadRef
from hotupgrade_operator.clients.api_call import decode_answer
from hotupgrade_operator.clients.object_client import ObjectClient
from hotupgrade_operator.kube.inspection import LABEL, InspectionPod
from hotupgrade_operator.kube.resource import PODS, Object, workloads


class _Pods(msgspec.Struct, frozen=True):
    items: tuple[InspectionPod, ...] = ()


class _WithSpec(msgspec.Struct, frozen=True):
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
        await self._pods.create(namespace, pod)

    async def delete(self, namespace: str, name: str) -> None:
        await self._pods.delete(namespace, name, {"gracePeriodSeconds": 0})

    async def spec_of_template(self, namespace: str, ref: WorkloadRef) -> Object:
        """Of a workload of apps/v1, whole: the cache has only a few fields."""
        raw = await ObjectClient(self._api, workloads(ref.kind)).get(namespace, ref.name)
        template = (await decode_answer(raw or b"{}", _WithSpec)).spec.get("template", {})
        return msgspec.convert(template, _WithSpec).spec
