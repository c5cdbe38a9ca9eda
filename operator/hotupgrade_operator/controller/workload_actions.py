"""Carries out a plan's actions on the workload, and on its routes and autoscalers."""

import logging

from hotupgrade_operator.clients.api_error import ApiError
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.pod_cache import PodCache
from hotupgrade_operator.kube.app_container import app_container
from hotupgrade_operator.kube.autoscaler import name_of
from hotupgrade_operator.kube.template_image import HARMLESS_LABELS
from hotupgrade_operator.model.actions import (
    AutoscalerAction,
    HoldAutoscaler,
    MoveTraffic,
    ReleaseWorkload,
    ReportHold,
    StartRollingUpdate,
    WorkloadAction,
)
from hotupgrade_operator.model.observation import Observation, PodObservation
from hotupgrade_operator.telemetry import metrics
from hotupgrade_operator.traffic.controller import RouteController
from hotupgrade_operator.workers import for_each

log = logging.getLogger("hotupgrade.operator")

MAX_CONCURRENT_LABELS = 10


class WorkloadActions:
    def __init__(self, cluster: Cluster, pods: PodCache, routes: RouteController) -> None:
        self._cluster = cluster
        self._pods = pods
        self._routes = routes

    async def execute(self, action: WorkloadAction, seen: Observation) -> None:
        """Raises nothing: a failure is logged and counted."""
        match action:
            case StartRollingUpdate():
                await self._start_rolling_update(action, seen)
                self._cluster.workloads.forget(seen.namespace, seen.spec.workload_ref)
            case ReleaseWorkload():
                await self._release_workload(action, seen)
                self._cluster.workloads.forget(seen.namespace, seen.spec.workload_ref)
            case ReportHold():
                await self._report_hold(action, seen)
                self._cluster.workloads.forget(seen.namespace, seen.spec.workload_ref)
            case MoveTraffic():
                await self._patch_route(action, seen)
            case _:
                await self._patch_autoscaler(action, seen)

    async def _start_rolling_update(self, action: StartRollingUpdate, seen: Observation) -> None:
        ref = seen.spec.workload_ref
        log.info("audit: %s/%s: roll %s %s", seen.namespace, action.token, ref.kind, ref.name)
        result = "ok"
        try:
            if seen.workload.held:
                held = self._cluster.held_rollouts[ref.kind]
                await held.release(seen.namespace, ref.name, action.token, seen.workload.generation)
            else:
                await self._cluster.start_rolling_update(seen.namespace, ref, action.token)
        except ApiError as error:
            workload = f"{ref.kind} {seen.namespace}/{ref.name}"
            log.warning("cannot start a rolling update of %s: %s", workload, error)
            result = "error"
        metrics.COMMANDS.labels(action.command, result).inc()

    async def _release_workload(self, action: ReleaseWorkload, seen: Observation) -> None:
        ref, result = seen.spec.workload_ref, "ok"
        workload = f"{ref.kind} {seen.namespace}/{ref.name}"
        log.info("audit: release the held rollout of %s", workload)
        held = self._cluster.held_rollouts[ref.kind]
        try:
            if action.upgraded and await self._label_pods(seen):
                names = [container.name for container in seen.workload.containers]
                container = app_container(names, seen.spec.container)
                image = seen.followed_image
                await held.release_upgraded(seen.namespace, ref.name, container, image)
            else:
                await held.release(seen.namespace, ref.name, generation=seen.workload.generation)
        except ApiError as error:
            log.warning("cannot release the held rollout of %s: %s", workload, error)
            result = "error"
        metrics.COMMANDS.labels(action.command, result).inc()

    async def _label_pods(self, seen: Observation) -> bool:
        """Gives them the version labels of the template. Returns False if that is not allowed: then
        only new pods get them. Raises ApiError."""
        template = seen.workload.template
        wanted = template.template.metadata.labels if template else {}

        async def label(observed: PodObservation) -> None:
            pod = self._pods.find(seen.namespace, observed.name)
            own = pod.metadata.labels if pod else wanted
            changed = {k: wanted.get(k) for k in HARMLESS_LABELS if own.get(k) != wanted.get(k)}
            if pod and changed and not observed.is_ending:
                self._pods.update(await self._cluster.label_pod(pod.key, changed))

        try:
            await for_each(seen.pods, label, MAX_CONCURRENT_LABELS)
        except ApiError as error:
            if not error.refused:
                raise
            log.warning("%s/%s: cannot label the pods: %s", seen.namespace, seen.name, error)
            return False
        return True

    async def _report_hold(self, action: ReportHold, seen: Observation) -> None:
        ref, result = seen.spec.workload_ref, "ok"
        held = self._cluster.held_rollouts[ref.kind]
        try:
            await held.report(seen.namespace, ref.name, action.image, action.state)
        except ApiError as error:
            workload = f"{ref.kind} {seen.namespace}/{ref.name}"
            log.warning("cannot write the state of the held rollout of %s: %s", workload, error)
            result = "error"
        metrics.COMMANDS.labels(action.command, result).inc()

    async def _patch_route(self, action: MoveTraffic, seen: Observation) -> None:
        result = "ok"
        try:
            await self._routes.apply(seen.namespace, action.patch)
        except ApiError as error:
            patch = action.patch
            route = f"{patch.resource.plural} {seen.namespace}/{patch.name}"
            log.warning("cannot patch %s: %s", route, error)
            result = "error"
        metrics.COMMANDS.labels(action.command, result).inc()

    async def _patch_autoscaler(self, action: AutoscalerAction, seen: Observation) -> None:
        autoscaler, result = action.autoscaler, "ok"
        holds = isinstance(action, HoldAutoscaler)
        what = f"{'hold' if holds else 'release'} {name_of(autoscaler)}"
        log.info("audit: %s/%s: %s", seen.namespace, seen.name, what)
        body = autoscaler.hold(seen.name) if holds else autoscaler.release()
        try:
            await self._cluster.autoscalers.patch(seen.namespace, autoscaler, body)
        except ApiError as error:
            log.warning("%s/%s: cannot %s: %s", seen.namespace, seen.name, what, error)
            result = "error"
        metrics.COMMANDS.labels(action.command, result).inc()
