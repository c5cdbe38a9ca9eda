"""Resizes containers of running pods (KEP-1287). Remembers for a while where that was refused."""

import msgspec
from kubernetes.aio import client

from hotupgrade_api import clock
from hotupgrade_operator.clients.api import object_client
from hotupgrade_operator.clients.api.call import REFUSED_SECONDS, ApiError, decode_answer
from hotupgrade_operator.clients.api.object_client import ObjectClient
from hotupgrade_operator.clients.expiring import Expiring
from hotupgrade_operator.objects.kube.json_patch import Metadata
from hotupgrade_operator.objects.kube.resource import PODS
from hotupgrade_operator.objects.pod import Pod
from hotupgrade_operator.objects.records.enlargement import (
    ANNOTATION,
    CannotEnlarge,
    Container,
    Enlargement,
    Memory,
    enlarge,
    read_enlargement,
    same_memory,
)

PAUSE_SECONDS = 5.0  # in which a kubelet applies a resize; also between two tries
NOT_ENABLED = "install the chart with resize.enabled: true"


class _Spec(msgspec.Struct, frozen=True):
    containers: tuple[Container, ...] = ()


class _Pod(msgspec.Struct, frozen=True):
    metadata: Metadata = Metadata()
    spec: _Spec = _Spec()

    @property
    def enlargement(self) -> Enlargement | None:
        return read_enlargement(self.metadata.annotations.get(ANNOTATION, ""))

    def container(self, name: str) -> Container:
        return next((each for each in self.spec.containers if each.name == name), Container(name))


class Resizes:
    """Every request raises ApiError, and returns the pod after it."""

    def __init__(self, api: client.ApiClient, *, enabled: bool) -> None:
        """enabled: whether the operator may resize pods."""
        self._pods = ObjectClient(api, PODS)
        self._enabled = enabled
        self._refusals = Expiring[str](REFUSED_SECONDS)
        self._recent = Expiring[bool](PAUSE_SECONDS)

    def refusal(self, pod_uid: str) -> str:
        """Why the pod's container cannot be enlarged now; empty if nothing is known against it."""
        return (self._refusals.get(pod_uid) or "") if self._enabled else NOT_ENABLED

    def is_recent(self, pod_uid: str) -> bool:
        """Whether the pod was resized in the last seconds."""
        return self._recent.get(pod_uid) is not None

    async def enlarge(self, pod: Pod, container: str, limit_bytes: int) -> Pod:
        """Raises the container's memory limit, after it has noted the original one in the pod's
        annotation. Does only what an earlier call has left to do."""
        uid = pod.metadata.uid
        self._recent.put(uid, True)
        found = await object_client.read_pod(self._pods, pod, _Pod)
        if found is None:
            return pod
        record, version = found.enlargement, found.metadata.resource_version
        try:
            if record is None:
                record = enlarge(found.container(container), limit_bytes, clock.now())
                pod = await self._annotate(pod, record)
                version = pod.metadata.resource_version
            memory = found.container(record.container).memory
            if same_memory(memory, record.enlarged):
                return pod
            if not same_memory(memory, record.original):
                raise CannotEnlarge(f"somebody else has resized container {record.container}")
            return await self._resize(pod, version, record.container, record.enlarged)
        except CannotEnlarge as error:
            self._refusals.put(uid, str(error))
            raise ApiError(str(error)) from error
        except ApiError as error:
            if error.conflict:
                self._recent.forget(uid)  # the pod has changed meanwhile: try again at once
            elif error.refused:
                self._refusals.put(uid, str(error))
            raise

    async def give_back(self, pod: Pod, refused: str = "") -> Pod:
        """Restores the container's memory, unless somebody else has changed it since. refused: why
        it could not be enlarged; empty if it was."""
        self._recent.put(pod.metadata.uid, True)
        if refused:
            self._refusals.put(pod.metadata.uid, refused)
        found = await object_client.read_pod(self._pods, pod, _Pod) or _Pod()
        record, version = found.enlargement, found.metadata.resource_version
        if record and same_memory(found.container(record.container).memory, record.enlarged):
            await self._resize(pod, version, record.container, record.original)
        return await self._annotate(pod, None)

    async def _annotate(self, pod: Pod, record: Enlargement | None) -> Pod:
        """None removes the annotation. The subresource `resize` cannot change it."""
        value = msgspec.json.encode(record).decode() if record else None
        body = {"metadata": {"annotations": {ANNOTATION: value}}}
        raw = await self._pods.patch(pod.metadata.namespace, pod.metadata.name, body)
        return await decode_answer(raw, Pod)

    async def _resize(self, pod: Pod, version: str, container: str, memory: Memory) -> Pod:
        """version: of the pod that was read. With another one, the API server answers with a
        conflict: somebody else may have resized the container."""
        amounts = {"requests": memory.requests, "limits": memory.limits}
        resources = {kind: {"memory": amount} for kind, amount in amounts.items() if amount}
        body = {
            "metadata": {"resourceVersion": version},
            "spec": {"containers": [{"name": container, "resources": resources}]},
        }
        return await object_client.patch_containers(self._pods, pod, body, "resize")
