"""Makes the dry runs and the trials by which release/wanted/injection.py decides, and replaces pods
that cannot start because of the injection."""

import hashlib
import logging
from dataclasses import dataclass, field, replace

from hotupgrade_api import clock
from hotupgrade_api.injection_status import InjectionCheck
from hotupgrade_operator.admission.injection.inject import is_injected
from hotupgrade_operator.admission.injection.inspection_pod import Surroundings, inspection_pod
from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.objects.kube.dry_run import DryRun, plain_pod, to_inject
from hotupgrade_operator.objects.kube.resource import Object, ObjectKey
from hotupgrade_operator.objects.records.hold import HOLD_FIELDS
from hotupgrade_operator.objects.records.injection_record import record_of
from hotupgrade_operator.objects.records.inspection import LABEL, STUCK_SECONDS, Question
from hotupgrade_operator.release.model.image_source import follows_workload
from hotupgrade_operator.release.model.injection_view import InjectionView
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.wanted.injection import lacks_pods, refusal, stuck_pods
from hotupgrade_operator.runtime.settings import Settings

log = logging.getLogger("hotupgrade.operator")

CONFIRM_SECONDS, REST_SECONDS = 3.0, 240.0  # the shortest and the longest time between dry runs
MISSING_SECONDS = 20.0  # the longest while pods are missing
TRIAL_POLL_SECONDS = 0.5  # no watch reports that pod


@dataclass
class _Memory:
    """Times are those of the monotonic clock."""

    view: InjectionView
    checked_at: float = 0.0
    suspect_since: float = 0.0  # since then, pods are missing or refused
    failing_since: dict[str, float] = field(default_factory=dict)  # by the UID of a pod
    has_quota: bool = False
    pause: float | None = None  # until the next reconcile


class InjectionChecker:
    """Only for followed images: a pod without a launcher could not run a named version."""

    def __init__(self, cluster: Cluster, pods: PodCache, settings: Settings) -> None:
        self._cluster = cluster
        self._pods = pods
        self._settings = settings
        self._memories: dict[ObjectKey, _Memory] = {}

    async def observe(self, seen: Observation) -> InjectionView | None:
        """Raises ApiError."""
        is_followed = seen.can_follow and follows_workload(seen.spec.artifact)
        has_app = bool(seen.workload.app(seen.spec.container).name)
        if not (is_followed and has_app and seen.spec.workload_ref.kind in HOLD_FIELDS):
            self.forget(seen.key)
            return None
        view = await self._after_dry_runs(seen)
        view = replace(view, stuck=_stuck(seen, self._memories[seen.key], clock.monotonic()))
        if stuck := stuck_pods(seen.pods, view):
            pod = self._pods.find(seen.namespace, stuck[0].name)
            whole = await self._cluster.read_whole_pod(pod) if pod else None
            view = replace(view, failed_node=whole["spec"].get("nodeName", "") if whole else "")
        if seen.status.injection.checking != InjectionCheck.TRIAL:
            return view
        label = _trial_label(seen, seen.status.injection.tried_at)
        trial = next(iter(await self._cluster.inspections.list(seen.namespace, label)), None)
        kernel = await self._kernel(trial.spec.node_name) if trial and trial.has_ended else ""
        return replace(view, trial=trial, kernel=kernel)

    async def act(self, wanted: Wanted) -> None:
        """Call it after the status is written, which the webhook reads. Raises nothing."""
        seen, status = wanted.seen, wanted.status.injection
        if seen.injection is None:
            return
        memory, trial = self._memories[seen.key], seen.injection.trial
        is_trial = status.checking == InjectionCheck.TRIAL
        if is_trial:
            memory.pause = TRIAL_POLL_SECONDS
        elif status.cannot_start or any(pod.injection_problem for pod in seen.pods):
            memory.pause = CONFIRM_SECONDS
        try:
            for pod in stuck_pods(seen.pods, seen.injection) if status.cannot_start else ():
                log.info("audit: delete pod %s/%s, which cannot start", seen.namespace, pod.name)
                await self._cluster.delete_pod((seen.namespace, pod.name), pod.uid)
            if trial and (not is_trial or status.tried_at != seen.status.injection.tried_at):
                await self._cluster.inspections.delete(seen.namespace, trial.metadata.name)
        except ApiError as error:
            log.warning("%s/%s: cannot delete a pod: %s", *seen.key, error)
        # A quota may have room only for the pods that inspect the app's image.
        starts = is_trial and trial is None and not (memory.has_quota and wanted.images.is_busy)
        memory.view = replace(memory.view, no_trial=await self._try(wanted) if starts else "")

    def next_seconds(self, key: ObjectKey) -> float | None:
        """Until it needs another reconcile; None if it needs none."""
        return memory.pause if (memory := self._memories.get(key)) else None

    def forget(self, key: ObjectKey) -> None:
        self._memories.pop(key, None)

    async def _after_dry_runs(self, seen: Observation) -> InjectionView:
        """They are repeated while pods are missing or refused, and ever less often."""
        image = (self._settings.agent_image, *self._settings.agent_pull_secrets)
        occasion, now = _digest(seen.uid, seen.generation, *image), clock.monotonic()
        memory = self._memories.get(seen.key)
        if memory is None or memory.view.occasion != occasion:
            memory = _Memory(InjectionView(occasion, seen.status.injection.refused))
            self._memories[seen.key] = memory
        is_due = not memory.checked_at or _seconds_left(seen, memory, now) <= 0
        # A slow webhook must not delay the commands of pods that are being upgraded.
        if is_due and (lacks_pods(seen) or not seen.status.in_flight):
            try:
                memory.view = await self._dry_runs(seen, memory)
            except ApiError as error:
                memory.view = replace(memory.view, unknown=str(error))
            memory.checked_at = now = clock.monotonic()
        left = _seconds_left(seen, memory, now)
        memory.pause = max(left, TRIAL_POLL_SECONDS) if memory.suspect_since else None
        return memory.view

    async def _dry_runs(self, seen: Observation, memory: _Memory) -> InjectionView:
        client, last = self._cluster.dry_runs, memory.view
        if (workload := await client.workload(seen.namespace, seen.spec.workload_ref)) is None:
            return last
        pod = plain_pod(workload, workload["spec"]["template"], None)
        app = seen.workload.app(seen.spec.container).name
        injected = await client.create(seen.namespace, to_inject(pod, seen.name, app))
        if unknown := _why_unknown(injected):
            return InjectionView(last.occasion, seen.status.injection.refused, unknown=unknown)
        quotas, replaced = await client.quotas(seen.namespace), list[Object]()
        memory.has_quota = bool(quotas)
        if injected.admitted and not quotas:
            return InjectionView(last.occasion, "")
        selected = workload["spec"]["selector"].get("matchLabels")
        trial = _trial_label(seen, seen.status.injection.tried_at)
        own = (selected or workload["spec"]["template"]["metadata"]["labels"], {LABEL: seen.uid})
        for labels in (*own, {LABEL: trial}) if quotas else ():
            replaced += await client.counted_pods(seen.namespace, labels)
        why = refusal(seen, injected, await client.create(seen.namespace, pod), quotas, replaced)
        return InjectionView(last.occasion, why, is_confirmed=bool(last.refused) or not why)

    async def _try(self, wanted: Wanted) -> str:
        """Creates the trial's pod. Returns why that is refused, or an empty text."""
        seen, image = wanted.seen, self._settings.agent_image
        label = _trial_label(seen, wanted.status.injection.tried_at)
        try:
            # To report a stop signal, a pod copies the launcher to an emptyDir, and runs it there.
            asked = Question(image, "", image, of_command=False)
            pod = inspection_pod(wanted, asked, None, await self._surroundings(wanted))
            pod["metadata"]["name"] = f"hotupgrade-inspect-{label}"
            pod["metadata"]["labels"][LABEL] = label
            pod["spec"]["containers"][0]["imagePullPolicy"] = self._settings.agent_pull_policy
            log.info("audit: %s/%s: try the image %s", *seen.key, image)
            await self._cluster.inspections.create(seen.namespace, pod)
        except ApiError as error:
            log.warning("%s/%s: cannot try the agent's image: %s", *seen.key, error)
            return f"cannot create a pod that tries it: {error}" if error.refused else ""
        return ""

    async def _surroundings(self, wanted: Wanted) -> Surroundings:
        """Only an admitted pod has the pull secrets of its ServiceAccount."""
        seen, settings = wanted.seen, self._settings
        spec = await self._cluster.inspections.spec_of_template(
            seen.namespace, seen.spec.workload_ref
        )
        known = (seen.workload, *(each.as_workload for each in seen.admission.pods))
        secrets = [s.name for each in known for s in each.spec.template.spec.image_pull_secrets]
        node = wanted.status.injection.node
        return Surroundings(
            spec | ({"nodeName": node} if node else {}),
            [*filter(None, secrets), *settings.agent_pull_secrets],
            settings.agent_image,
            settings.agent_pull_policy,
            await self._cluster.read_limit_ranges(seen.namespace),
        )

    async def _kernel(self, node: str) -> str:
        found = await self._cluster.read_node(node) if node else None
        return found.kernel if found else ""


def _stuck(seen: Observation, memory: _Memory, now: float) -> frozenset[str]:
    """The kubelet has a second try first. A problem may not show while it tries."""
    known = memory.failing_since
    failing = (p.uid for p in seen.pods if p.injection_problem or (p.uid in known and not p.ready))
    memory.failing_since = {uid: known.get(uid, now) for uid in failing}
    return frozenset(uid for uid, at in memory.failing_since.items() if now - at >= STUCK_SECONDS)


def _seconds_left(seen: Observation, memory: _Memory, now: float) -> float:
    """Until the next dry run. Also notes since when one is urgent."""
    view = memory.view
    if not (lacks_pods(seen) or view.refused or view.unknown):
        memory.suspect_since = 0.0
        return REST_SECONDS if seen.workload.held else memory.checked_at + REST_SECONDS - now
    memory.suspect_since = memory.suspect_since or now
    lasted = memory.checked_at - memory.suspect_since if view.is_confirmed else 0.0
    longest = MISSING_SECONDS if lacks_pods(seen) and not view.refused else REST_SECONDS
    pause = min(max(lasted / 4, CONFIRM_SECONDS), longest)
    return max(memory.checked_at, memory.suspect_since) + pause - now


def _why_unknown(injected: DryRun) -> str:
    pod = injected.admitted
    if pod is None:
        return "" if injected.is_refused else injected.error
    has_answered = is_injected(pod) or record_of(pod).refused
    return "" if has_answered else "the API server does not reach the operator's webhook"


def _trial_label(seen: Observation, began: str) -> str:
    return f"trial-{_digest(seen.uid, began)}"


def _digest(*parts: object) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:10]
