"""Observes which autoscalers of a workload are misled by the added containers."""

import logging
from collections.abc import Callable
from dataclasses import dataclass

from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.features.autoscalers.misreadings import (
    Misreading,
    PodSize,
    misreadings,
    pod_size,
)
from hotupgrade_operator.features.autoscalers.resource_watch import ResourceAutoscalers
from hotupgrade_operator.objects.kube.resource import Object, ObjectKey
from hotupgrade_operator.release.model.observation import Observation, PodObservation

log = logging.getLogger("hotupgrade.operator")


@dataclass(frozen=True)
class _Measured:
    occasion: tuple[object, ...]
    size: PodSize


class ReadingObserver:
    def __init__(
        self,
        cluster: Cluster,
        pods: PodCache,
        autoscalers: ResourceAutoscalers,
        without_injection: Callable[[Object], Object],
    ) -> None:
        """`without_injection` is the webhook's function, which a feature may not import."""
        self._without_injection = without_injection
        self._cluster = cluster
        self._pods = pods
        self._autoscalers = autoscalers
        self._measured: dict[ObjectKey, _Measured] = {}

    async def observe(self, seen: Observation) -> tuple[Misreading, ...]:
        """Makes no request for a workload without such an autoscaler. Raises no error of the API
        server: an upgrade does not depend on the result."""
        ref, found = seen.spec.workload_ref, await self._autoscalers.of_namespace(seen.namespace)
        is_plain = bool(seen.pods) and not any(pod.injected for pod in seen.pods)
        if is_plain or not any(each.target.is_workload(ref) for each in found):
            self.forget(seen.key)
            return ()
        try:
            await self._measure(seen)
        except ApiError as error:
            log.warning("%s/%s: cannot read the requests of a pod: %s", *seen.key, error)
        measured = self._measured.get(seen.key)  # it stays while the workload has no pods
        return misreadings(found, seen.spec, measured.size) if measured else ()

    def forget(self, key: ObjectKey) -> None:
        self._measured.pop(key, None)

    async def _measure(self, seen: Observation) -> None:
        """The newest pod is like those that an autoscaler adds. Only a pod shows what LimitRanges
        and other webhooks have done."""
        injected = (pod for pod in seen.pods if pod.injected)
        newest = max(injected, key=lambda pod: (pod.created, pod.name), default=None)
        pod = self._pods.find(seen.namespace, newest.name) if newest else None
        if newest is None or pod is None or _is_resized_for_upgrade(newest):
            return
        occasion = (newest.uid, pod.spec.resources, [c.resources for c in pod.spec.containers])
        if (known := self._measured.get(seen.key)) and known.occasion == occasion:
            return
        if whole := await self._cluster.read_whole_pod(pod):
            plain = self._without_injection(whole)["spec"]
            app = newest.record.container or plain["containers"][0]["name"]  # it may be lost
            size = pod_size(plain, whole["spec"], app, has_keeper=newest.record.stop_first)
            self._measured[seen.key] = _Measured(occasion, size)


def _is_resized_for_upgrade(pod: PodObservation) -> bool:
    twin = pod.twin
    return bool(pod.enlargement or (twin and twin.twin.millicores > twin.idle_millicores))
