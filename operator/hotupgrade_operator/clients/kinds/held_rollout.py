"""Reads the rollouts that the webhook holds, writes their state, and releases them."""

import asyncio
import logging
from collections.abc import Collection, Mapping, Set
from dataclasses import replace

from kubernetes.aio import client

from hotupgrade_api.resource import ANNOTATION_ROLLED, LABEL_HELD, LABEL_NAME
from hotupgrade_api.stop_first import TouchedData
from hotupgrade_operator.clients.api.call import ApiError, api_call, decode_answer
from hotupgrade_operator.clients.api.object_client import METADATA, ObjectClient
from hotupgrade_operator.clients.kinds.revision_writers import (
    ReplicaSetWriter,
    RevisionLabelWriter,
    list_owned,
)
from hotupgrade_operator.objects import migration
from hotupgrade_operator.objects.kube.resource import PODS, Object, workloads
from hotupgrade_operator.objects.kube.workload_kind import kind_named
from hotupgrade_operator.objects.pod import Pod
from hotupgrade_operator.objects.records import hold as holds
from hotupgrade_operator.objects.records import running
from hotupgrade_operator.objects.records.hold import FREE, Hold, UpgradedPods, read_hold
from hotupgrade_operator.objects.records.watched_set import may_have_missed_pod
from hotupgrade_operator.objects.template_edit import Revision
from hotupgrade_operator.objects.template_image import image_of

log = logging.getLogger("hotupgrade.operator")

POLL_SECONDS, MAX_POLLS = 0.1, 20


class HeldRollout:
    """`kind` is the workloads' kind, one of ROLLING_KINDS. Every method raises ApiError."""

    def __init__(self, api: client.ApiClient, kind: str, *, enabled: bool) -> None:
        """`enabled` says whether the operator may write what the workload's controller compares
        with the template: see revision_writers.py."""
        self._workloads = ObjectClient(api, workloads(kind))
        self._pods = ObjectClient(api, PODS)
        self._kind, self._enabled = kind, enabled
        self._writer: ReplicaSetWriter | RevisionLabelWriter = (
            ReplicaSetWriter(api) if kind_named(kind).has_replica_sets else RevisionLabelWriter(api)
        )

    async def read(self, namespace: str, name: str) -> Object | None:
        """Reads the workload from the API server. Returns None if it does not exist."""
        raw = await self._workloads.get(namespace, name)
        return None if raw is None else {"kind": self._kind, **await decode_answer(raw, Object)}

    async def owned(self, workload: Object) -> list[Object]:
        """Lists the ReplicaSets of a Deployment, or the pods of another workload."""
        return await self._writer.owned(workload)

    async def revisions(self, workload: Object) -> list[Revision]:
        """Lists the templates that the workload's controller keeps."""
        return await self._writer.revisions(workload)

    @api_call()
    async def resolve_prepared(
        self, namespace: str, name: str, prepared: Hold, hot_upgrade: str
    ) -> None:
        """Begins the prepared hold for this HotUpgrade, or removes it if `hot_upgrade` is empty.
        Does nothing if the workload's prepared hold is no longer `prepared`."""
        workload = await self.read(namespace, name)
        if workload and holds.read_prepared(workload) == prepared:
            labels = {LABEL_HELD: hot_upgrade or None, holds.LABEL_PREPARED: None}
            await self._patch(workload, {"labels": labels}, {})

    @api_call()
    async def report(self, namespace: str, name: str, image: str, reported: Hold) -> None:
        """Writes the state of the hold, unless another image is held by now."""
        workload = await self.read(namespace, name)
        hold = holds.hold_record(workload) if workload else None
        if workload is None or hold is None or hold.image != image:
            return
        if self._enabled and isinstance(self._writer, ReplicaSetWriter):
            await self._writer.add_revision(workload)
        if may_have_missed_pod(workload):  # the plan's cache may not have shown that yet
            reported = replace(reported, is_guarded=False)
        await self._patch(workload, {"annotations": holds.state_annotation(reported)}, {})

    @api_call()
    async def replace_pods(
        self,
        namespace: str,
        name: str,
        seen: Hold,
        pods: Mapping[str, str],
        counted: Set[str] = frozenset(),
    ) -> None:
        """Deletes the pods, which are given as UIDs by name. Without any, it scales a Deployment's
        ReplicaSets. Does nothing if the hold is no longer `seen`, or if a pod with one of the UIDs
        in `counted` is terminating or gone."""
        workload = await self.read(namespace, name)
        if workload is None or not self._enabled:
            return
        hold = read_hold(workload)
        if (hold.record, hold.replaced) != (seen.record, seen.replaced):
            return
        if counted and not counted <= await self._live_pods(workload):
            return
        if not pods and isinstance(self._writer, ReplicaSetWriter):
            await self._writer.scale(workload)
        for pod, uid in pods.items():
            log.info("audit: delete pod %s/%s, so that its workload replaces it", namespace, pod)
            await self._pods.delete(namespace, pod, {"preconditions": {"uid": uid}})

    async def _live_pods(self, workload: Object) -> set[str]:
        """Lists the UIDs of the workload's enabled pods that are not terminating."""
        meta, accept = workload["metadata"], METADATA.format("PartialObjectMetadataList")
        query = {"labelSelector": f"{LABEL_NAME}={meta['labels'][LABEL_HELD]}"}
        raw = await self._pods.list(meta["namespace"], query, accept)
        pods = (each["metadata"] for each in (await decode_answer(raw, Object))["items"] or ())
        return {pod["uid"] for pod in pods if "deletionTimestamp" not in pod}

    @api_call()
    async def store(
        self,
        namespace: str,
        name: str,
        seen: Hold,
        pods: Collection[str],
        touched: TouchedData,
        *,
        goes_back: bool,
    ) -> None:
        """Makes the controller create the successors of these pods from the held template, or from
        the good one with `goes_back`. That also works while the webhook is down, and after a
        restore."""
        workload = await self.read(namespace, name)
        hold = read_hold(workload) if workload else FREE
        if not (workload and hold.record) or (hold.record, hold.is_edited) != (
            seen.record,
            seen.is_edited,
        ):
            raise ApiError("its hold has changed")
        if hold.touched != touched:
            await self._patch(workload, {"annotations": holds.touched_annotation(touched)}, {})
        template = workload["spec"]["template"]
        if not isinstance(self._writer, ReplicaSetWriter):
            await self._writer.store(workload, hold.record.container, pods)
        elif not hold.is_edited:  # else the hold ends, or its version is rejected
            await self._writer.store(
                workload, hold.record.good(template) if goes_back else template
            )

    @api_call()
    async def release(
        self, namespace: str, name: str, token: str = "", generation: int | None = None
    ) -> None:
        """Ends the hold, so the controller replaces the pods that do not have the template.

        `token` identifies a rolling update, and goes into the template's annotation. The same write
        ends the hold, because the operator may be killed between two writes.

        If `generation` is set, nothing happens once the workload has another generation. A plan
        sets it, and the hold of a new image then stays prepared for a later plan.
        """
        for tries_left in reversed(range(MAX_POLLS)):
            workload = await self.read(namespace, name)
            if workload is None or generation not in (None, workload["metadata"].get("generation")):
                return
            try:
                await self._release(workload, token, prepares=generation is not None)
            except ApiError as error:  # its controller writes the status when a pod is deleted
                if not (error.conflict and tries_left):
                    raise
            else:
                return

    @api_call()
    async def outdate(self, namespace: str, name: str, pods: Collection[Pod]) -> str:
        """Makes the controller replace these pods after the hold, also if the release is undone.
        The controller would otherwise keep them, because they were created with that template. If a
        policy refuses the write, this returns a token for `release`, which then replaces all pods.
        """
        may_write = self._enabled and (pods or isinstance(self._writer, ReplicaSetWriter))
        workload = await self.read(namespace, name) if may_write else None
        if workload is None or not holds.is_labelled(workload):
            return ""
        try:
            await self._writer.outdate(workload, pods)
        except ApiError as error:
            if not error.refused:  # a refusal must not keep the hold from ending
                raise
            log.warning("cannot mark the upgraded pods of %s/%s: %s", namespace, name, error)
            return f"deleted.{workload['metadata']['resourceVersion']}"
        return ""

    @api_call()
    async def release_upgraded(self, namespace: str, name: str, upgraded: UpgradedPods) -> None:
        """Ends the hold once the workload's controller knows that no pod is left to replace.

        It returns early if that takes long, somebody sets another image, or a pod is added. So call
        it again until the hold has ended.
        """
        for _ in range(MAX_POLLS):
            try:
                if await self._try_to_release(namespace, name, upgraded):
                    return
            except ApiError as error:
                if not error.conflict:
                    raise
            await asyncio.sleep(POLL_SECONDS)

    async def _try_to_release(self, namespace: str, name: str, upgraded: UpgradedPods) -> bool:
        """Returns whether nothing is left to do."""
        workload, container = await self.read(namespace, name), upgraded.container
        if workload is None or image_of(workload["spec"]["template"], container) != upgraded.image:
            return True
        if (hold := read_hold(workload)).record and hold.new_settings != upgraded.settings:
            return True
        try:
            if self._enabled and hold.record and (good := hold.record.good_settings) and good.env:
                now = good.found_in(workload["spec"]["template"], container)
                await self._note_env(workload, upgraded, now.env)
            if self._enabled and not await self._writer.keep_pods(workload, upgraded):
                return False
            pods = await self._pods_of(workload) if self._enabled else []
            if any(upgraded.lacks(workload, pod) for pod in pods):
                return True
        except ApiError as error:
            # Without permission to write, a rolling update replaces the pods.
            if not error.refused:
                raise
            log.warning("cannot keep the upgraded pods of %s/%s: %s", namespace, name, error)
        await self._release(workload)
        return True

    async def _pods_of(self, workload: Object) -> list[Object]:
        owners = [workload]
        if isinstance(self._writer, ReplicaSetWriter):
            owners = [each for each in await self.owned(workload) if each["spec"].get("replicas")]
        return [pod for owner in owners for pod in await list_owned(self._pods, owner)]

    async def _note_env(
        self, workload: Object, upgraded: UpgradedPods, env: dict[str, str]
    ) -> None:
        for pod in await self._pods_of(workload):
            meta, body = pod["metadata"], running.env_patch(pod, upgraded.container, env)
            try:
                if body and not upgraded.lacks(workload, pod):
                    await self._pods.patch(meta["namespace"], meta["name"], body)
            except ApiError as error:
                if not error.not_found:  # a deleted pod is no reason for a rolling update
                    raise

    async def _release(self, workload: Object, token: str = "", *, prepares: bool = False) -> None:
        spec, metadata = migration.release_patch(workload), holds.metadata_patch("", FREE)
        if prepares and (hold := read_hold(workload)).record and not hold.has_good_image:
            metadata["labels"][holds.LABEL_PREPARED] = "true"
            del metadata["annotations"][holds.ANNOTATION_HOLD]  # a policy compares its text
        if token:
            spec["template"] = {"metadata": {"annotations": {ANNOTATION_ROLLED: token}}}
        await self._patch(workload, metadata, spec)

    async def _patch(self, workload: Object, metadata: Object, spec: Object) -> None:
        """Raises a conflict if the workload has changed since it was read."""
        meta = workload["metadata"]
        body = {"metadata": {**metadata, "resourceVersion": meta["resourceVersion"]}, "spec": spec}
        await self._workloads.patch_without_ownership(meta["namespace"], meta["name"], body)
