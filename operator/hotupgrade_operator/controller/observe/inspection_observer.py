"""Learns the commands and stop signals of images from the nodes, once for each namespace."""

import logging
from collections.abc import Iterable

import msgspec

from hotupgrade_api import clock
from hotupgrade_api.image_status import ImageConfig
from hotupgrade_operator.admission.injection.inspection_pod import Surroundings, inspection_pod
from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.expiring import Expiring
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.objects.records.inspection import InspectionPod, Question, failure
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.wanted import inspections
from hotupgrade_operator.runtime.settings import Settings

log = logging.getLogger("hotupgrade.operator")

DIGEST_SECONDS, TAG_SECONDS = 3600.0, 10.0  # how long a result is shared
TURN_SECONDS = 20.0  # others wait so long for the first that asks about an image
REFUSED_SECONDS = 5.0  # a quota may have room again, and a new namespace its ServiceAccount
MEMORY_SECONDS = 60.0


class ImageInspector:
    """What it keeps in memory only saves pods. The results that count are in the status."""

    def __init__(self, cluster: Cluster, pods: PodCache, settings: Settings) -> None:
        self._cluster = cluster
        self._client = cluster.inspections
        self._pods = pods
        self._settings = settings
        self._shared = Expiring[ImageConfig](DIGEST_SECONDS)
        self._turns = Expiring[tuple[str, float]](MEMORY_SECONDS)  # whose, and since when
        self._errors = Expiring[tuple[str, float]](MEMORY_SECONDS)  # which, and since when

    async def observe(self, seen: Observation) -> tuple[InspectionPod, ...]:
        """Calls the API server only during an inspection. Raises ApiError."""
        if not seen.status.inspecting:  # the status says so before the first pod is created
            return ()
        pods = await self._client.list(seen.namespace, seen.uid)
        for each in inspections.results_of(pods, clock.now()):
            self._share(seen, each)
        return pods

    async def delete(self, wanted: Wanted, names: Iterable[str]) -> None:
        """Raises nothing."""
        for name in names:
            try:
                await self._client.delete(wanted.seen.namespace, name)
            except ApiError as error:
                log.warning("cannot delete the pod %s/%s: %s", wanted.seen.namespace, name, error)

    async def act(self, wanted: Wanted) -> None:
        """Call it after the status is written. Raises nothing."""
        await self.delete(wanted, wanted.images.to_delete)
        for asked, program in wanted.images.to_create:
            if not (program or self._has_turn(wanted.seen, asked)):
                continue
            key = f"{wanted.seen.uid} {asked.ref}"
            try:
                around = await self._surroundings(wanted, self._settings)
                log.info(
                    "audit: %s/%s: inspect image %s",
                    *wanted.seen.key,
                    asked.ref,
                )
                pod = inspection_pod(wanted, asked, program, around)
                await self._client.create(wanted.seen.namespace, pod)
                self._errors.forget(key)
            except ApiError as error:
                log.warning(
                    "%s/%s: cannot inspect an image: %s",
                    *wanted.seen.key,
                    error,
                )
                _, since = self._errors.get(key) or ("", clock.monotonic())
                self._errors.put(key, (f"cannot create a pod that inspects it: {error}", since))

    def known(self, seen: Observation, asked: Question) -> ImageConfig | None:
        found = self._shared.get(f"{seen.namespace} {asked.digest or asked.ref}")
        if found is not None and inspections.answers(found, asked):
            alias = found.alias if found.ref == asked.ref else ""
            return msgspec.structs.replace(found, ref=asked.ref, alias=alias)
        error = self._errors.get(key := f"{seen.uid} {asked.ref}")
        if error is None or clock.monotonic() - error[1] < REFUSED_SECONDS:
            return None
        self._errors.forget(key)
        return failure(asked, error[0])

    def _share(self, seen: Observation, config: ImageConfig) -> None:
        """Only within the namespace, because its users can forge a result."""
        self._turns.forget(f"{seen.namespace} {config.ref}")
        if not (config.stop_signal and config.digest):
            return
        self._shared.put(f"{seen.namespace} {config.digest}", config)
        self._shared.put(f"{seen.namespace} {config.ref}", config, TAG_SECONDS)

    def _has_turn(self, seen: Observation, asked: Question) -> bool:
        key, now = f"{seen.namespace} {asked.ref}", clock.monotonic()
        if (turn := self._turns.get(key)) is None:
            self._turns.put(key, turn := (seen.uid, now))
        return turn[0] == seen.uid or now - turn[1] > TURN_SECONDS

    async def _surroundings(self, wanted: Wanted, settings: Settings) -> Surroundings:
        """Only a pod has the pull secrets of its ServiceAccount."""
        pod = self._pods.find(wanted.seen.namespace, wanted.pods[-1].name) if wanted.pods else None
        whole = await self._cluster.read_whole_pod(pod) if pod else None
        template = running = (whole or {}).get("spec", {})
        if wanted.seen.workload.containers:
            template = await self._client.spec_of_template(
                wanted.seen.namespace, wanted.spec.workload_ref
            )
        secrets = [*template.get("imagePullSecrets", ()), *running.get("imagePullSecrets", ())]
        return Surroundings(
            template,
            [*(each["name"] for each in secrets if each.get("name")), *settings.agent_pull_secrets],
            settings.agent_image,
            settings.agent_pull_policy,
            await self._cluster.read_limit_ranges(wanted.seen.namespace),
        )
