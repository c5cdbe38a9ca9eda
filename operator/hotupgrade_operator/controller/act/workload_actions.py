"""Carries out a plan's actions on the workload, and on its routes and autoscalers."""

import asyncio
import logging
from collections.abc import Mapping

from hotupgrade_api import clock
from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.controller.act.refusals import Refusals
from hotupgrade_operator.features.controllers import Features
from hotupgrade_operator.objects.kube.resource import ObjectKey
from hotupgrade_operator.objects.records import single_pod
from hotupgrade_operator.objects.records.hold import HoldState, UpgradedPods
from hotupgrade_operator.objects.template_image import HARMLESS_LABELS
from hotupgrade_operator.release.model.actions import (
    AttachPods,
    AutoscalerAction,
    DeleteStuckPod,
    HoldAutoscaler,
    MoveTraffic,
    ReleaseWorkload,
    ReplacementMethod,
    ReplacePods,
    ReplaceUninjectedPods,
    ReportHold,
    SettleHold,
    StartRollingUpdate,
    StoreVersion,
    WorkloadAction,
)
from hotupgrade_operator.release.model.observation import PodObservation
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.runtime import metrics
from hotupgrade_operator.runtime.tasks import for_each

log = logging.getLogger("hotupgrade.operator")

MAX_CONCURRENT_LABELS = 10  # pods of all HotUpgrades
WRITES_WORKLOAD = StartRollingUpdate | ReleaseWorkload | SettleHold | ReportHold | StoreVersion
DESCRIPTIONS = {
    StartRollingUpdate: "start a rolling update",
    ReplacePods: "replace pods",
    ReplaceUninjectedPods: "replace pods that missed their injection",
    AttachPods: "attach pods to their ReplicaSet",
    DeleteStuckPod: "delete a pod that cannot start",
    StoreVersion: "store the version for new pods",
    ReleaseWorkload: "release the held rollout",
    SettleHold: "begin or remove the prepared hold",
    ReportHold: "write the state of the held rollout",
}


class WorkloadActions:
    def __init__(
        self, cluster: Cluster, pods: PodCache, features: Features, labels: asyncio.Semaphore
    ) -> None:
        """The semaphore `labels` limits the writes of pod labels."""
        self._cluster = cluster
        self._pods = pods
        self._features = features
        self._label_limit = labels
        self._refusals = Refusals()

    async def execute(self, action: WorkloadAction, wanted: Wanted) -> bool:
        """Returns whether it has succeeded. Raises nothing: a failure is logged and counted."""
        seen, result = wanted.seen, "ok"
        what: object = action
        if isinstance(action, ReplacePods | ReplaceUninjectedPods | AttachPods):
            what = type(action), [pod.uid for pod in action.pods]
        elif isinstance(action, DeleteStuckPod):
            what = type(action), action.pod.uid
        request = f"{seen.uid} {seen.generation} {seen.workload.generation} {what}"
        if self._refusals.is_refused(request, clock.monotonic()):
            return False
        try:
            await self._execute(action, wanted)
            self._refusals.note(request, None, clock.monotonic())
        except ApiError as error:
            self._refusals.note(request, error, clock.monotonic())
            log.warning("%s/%s: cannot %s: %s", *seen.key, _describe(action), error)
            result = "error"
        metrics.COMMANDS.labels(action.command, result).inc()
        if isinstance(action, WRITES_WORKLOAD):
            self._cluster.workloads.forget(seen.namespace, wanted.spec.workload_ref)
        return result == "ok"

    async def _execute(self, action: WorkloadAction, wanted: Wanted) -> None:
        seen, ref, held = wanted.seen, wanted.spec.workload_ref, self._cluster.held_rollouts
        match action:
            case StartRollingUpdate():
                await self._start_rolling_update(action.token, wanted)
            case ReplacePods():
                pods = {pod.name: pod.uid for pod in action.pods}
                await held[ref.kind].replace_pods(
                    seen.namespace, ref.name, seen.workload.hold, pods, action.counted
                )
            case ReplaceUninjectedPods():
                await self._replace_missed(action, seen.namespace)
            case AttachPods():
                for pod in action.pods:
                    await self.attach((seen.namespace, pod.name), pod.uid, pod.labels)
            case DeleteStuckPod(pod):
                log.info("audit: delete pod %s/%s, which cannot start", seen.namespace, pod.name)
                await self._cluster.delete_pod((seen.namespace, pod.name), pod.uid)
            case StoreVersion():
                await self._store_version(action, wanted)
            case ReleaseWorkload():
                await self._release_workload(action, wanted)
            case SettleHold():
                await self._settle_hold(action, wanted)
            case ReportHold():
                await held[ref.kind].report(seen.namespace, ref.name, action.image, action.hold)
            case MoveTraffic():
                await self._features.routes.apply(seen.namespace, action.patch)
            case _:
                log.info("audit: %s/%s: %s", *seen.key, _describe(action))
                autoscalers = self._features.autoscalers
                await autoscalers.patch(seen.namespace, action.kind, action.name, action.patch)

    async def attach(self, key: ObjectKey, uid: str, labels: Mapping[str, str]) -> None:
        """Raises ApiError."""
        log.info("audit: attach pod %s/%s to its ReplicaSet", *key)
        self._pods.update(await self._cluster.patch_pod(key, single_pod.attach_patch(uid, labels)))

    async def _replace_missed(self, action: ReplaceUninjectedPods, namespace: str) -> None:
        for pod in action.pods:
            await self._replace_single((namespace, pod.name), pod.uid, action.way)

    async def _replace_single(self, key: ObjectKey, uid: str, way: ReplacementMethod) -> None:
        log.info("audit: pod %s/%s missed its injection: %s", *key, way.value)
        if way is ReplacementMethod.DELETE:
            await self._cluster.delete_pod(key, uid)
        elif way is ReplacementMethod.OUTDATE:
            self._pods.update(await self._cluster.patch_pod(key, single_pod.outdate_patch(uid)))
        elif known := self._pods.find_same(key, uid):
            whole = await self._cluster.read_whole_pod(known)
            if whole and single_pod.can_detach(whole["metadata"].get("labels") or {}):
                self._pods.update(
                    await self._cluster.patch_pod(key, single_pod.detach_patch(whole))
                )

    async def _store_version(self, action: StoreVersion, wanted: Wanted) -> None:
        """Stores the version for new pods. If the operator may not write it, a rolling update
        delivers the version instead."""
        seen, ref = wanted.seen, wanted.spec.workload_ref
        if not action.in_hold:
            await self._cluster.store_data_version(seen.namespace, ref, action.named)
            return
        held, hold = self._cluster.held_rollouts[ref.kind], seen.workload.hold
        try:
            await held.store(
                seen.namespace,
                ref.name,
                hold,
                action.pods,
                action.touched,
                goes_back=action.goes_back,
            )
        except ApiError as error:
            if error.refused and action.goes_back:
                return  # the version that failed was not stored either
            if (
                error.refused
                and hold.state is not HoldState.FAILED
                and wanted.spec.strategy.may_roll
            ):
                pod = next((each for each in wanted.pods if each.name in action.pods), None)
                if error.by_policy and pod and not pod.image_container_forbidden:
                    # Record the refusal as an obstacle first, so that the next status names the
                    # policy.
                    self._cluster.ephemeral_containers.record_error(
                        pod.uid, _describe(action), error
                    )
                    raise
                await held.release(seen.namespace, ref.name, generation=seen.workload.generation)
            raise

    async def _start_rolling_update(self, token: str, wanted: Wanted) -> None:
        seen, ref = wanted.seen, wanted.spec.workload_ref
        log.info("audit: %s/%s: roll %s %s", seen.namespace, token, ref.kind, ref.name)
        if seen.workload.held:
            held = self._cluster.held_rollouts[ref.kind]
            await held.release(seen.namespace, ref.name, token, seen.workload.generation)
        else:
            await self._cluster.start_rolling_update(seen.namespace, ref, token)

    async def _settle_hold(self, action: SettleHold, wanted: Wanted) -> None:
        seen, ref = wanted.seen, wanted.spec.workload_ref
        if action.begins:
            log.info("audit: hold the rollout of %s %s/%s", ref.kind, seen.namespace, ref.name)
        held, name = self._cluster.held_rollouts[ref.kind], seen.name if action.begins else ""
        await held.resolve_prepared(seen.namespace, ref.name, seen.workload.prepared_hold, name)

    async def _release_workload(self, action: ReleaseWorkload, wanted: Wanted) -> None:
        seen, ref = wanted.seen, wanted.spec.workload_ref
        log.info("audit: release the held rollout of %s %s/%s", ref.kind, seen.namespace, ref.name)
        held = self._cluster.held_rollouts[ref.kind]
        if action.upgraded and await self._label_pods(wanted):
            uids, settings = frozenset(p.uid for p in seen.pods), seen.workload.hold.new_settings
            upgraded = UpgradedPods(wanted.app.name, wanted.image_of_hold, uids, settings)
            await held.release_upgraded(seen.namespace, ref.name, upgraded)
        else:
            pods = (self._pods.find_same((seen.namespace, p.name), p.uid) for p in action.outdated)
            await held.outdate(seen.namespace, ref.name, [*filter(None, pods)])
            await held.release(seen.namespace, ref.name, generation=seen.workload.generation)

    async def _label_pods(self, wanted: Wanted) -> bool:
        """Gives the pods the template's version labels. Returns False if that is not allowed, and
        then only new pods get them. Raises ApiError."""
        labels = wanted.seen.workload.spec.template.metadata.labels
        record = wanted.seen.workload.hold.record
        keys = (*HARMLESS_LABELS, *(record.former_labels if record else ()))

        async def label(observed: PodObservation) -> None:
            pod = self._pods.find(wanted.seen.namespace, observed.name)
            own = pod.metadata.labels if pod else labels
            changed = {k: labels.get(k) for k in keys if own.get(k) != labels.get(k)}
            if pod and changed and not observed.is_shutting_down:
                async with self._label_limit:
                    self._pods.update(await self._cluster.label_pod(pod.key, changed))

        try:
            await for_each(wanted.pods, label, MAX_CONCURRENT_LABELS)
        except ApiError as error:
            if not error.refused:
                raise
            log.warning("%s/%s: cannot label the pods: %s", *wanted.seen.key, error)
            return False
        return True


def _describe(action: WorkloadAction) -> str:
    if isinstance(action, MoveTraffic):
        return f"patch {action.patch.resource.plural} {action.patch.name}"
    if isinstance(action, AutoscalerAction):
        verb = "hold" if isinstance(action, HoldAutoscaler) else "release"
        return f"{verb} {action.kind} {action.name}"
    return DESCRIPTIONS[type(action)]
