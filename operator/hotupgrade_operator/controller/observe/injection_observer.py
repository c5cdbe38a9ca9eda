"""Observes what release/wanted/injection.py decides by: dry runs, stuck pods and the trial's pod.

A dry run changes nothing, so it is an observation. It calls every webhook of the cluster, so this
module also decides how often one is made.
"""

import hashlib
import re
from dataclasses import dataclass, field, replace

from hotupgrade_api import clock
from hotupgrade_api.injection_status import InjectionCheck
from hotupgrade_operator.admission.injection.inject import is_injected
from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.clients.expiring import ExpiringCache
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.controller.observe.inspection_observer import LATE_SECONDS
from hotupgrade_operator.controller.short_lived_pods import ShortLivedPods
from hotupgrade_operator.objects.app_changes import changed_fields
from hotupgrade_operator.objects.kube.dry_run import DryRun, plain_pod, to_inject
from hotupgrade_operator.objects.kube.resource import Object, ObjectKey
from hotupgrade_operator.objects.kube.workload_kind import ROLLING_KINDS
from hotupgrade_operator.objects.records.injection_record import record_of
from hotupgrade_operator.objects.records.inspection import LABEL, STUCK_SECONDS, trial_label
from hotupgrade_operator.release.model.image_source import follows_workload
from hotupgrade_operator.release.model.observation import InjectionView, Observation
from hotupgrade_operator.release.wanted import injection
from hotupgrade_operator.runtime.settings import Settings

MIN_INTERVAL_SECONDS, MAX_INTERVAL_SECONDS = (
    0.5,
    240.0,
)  # the shortest and the longest wait for a dry run
MISSING_SECONDS = 20.0  # the longest while pods are missing
BY_WEBHOOK = re.compile(r'(admission|failed calling) webhook "')  # the API server's words


@dataclass
class _Memory:
    """Times are those of the monotonic clock."""

    view: InjectionView
    checked_at: float = 0.0
    suspect_since: float = 0.0  # since then, pods are missing or refused
    failing_since: dict[str, float] = field(default_factory=dict)  # by the UID of a pod
    has_quota: bool = False


class InjectionObserver:
    """It observes only followed images: a pod without a launcher could not run a named version."""

    def __init__(
        self, cluster: Cluster, pods: PodCache, short_lived_pods: ShortLivedPods, settings: Settings
    ) -> None:
        self._cluster = cluster
        self._pods = pods
        self._short_lived_pods = short_lived_pods
        self._settings = settings
        self._memories: dict[ObjectKey, _Memory] = {}
        self._may_have_trial_pod: dict[ObjectKey, bool] = {}
        self._recent_trials = ExpiringCache[bool](LATE_SECONDS)  # by the HotUpgrade's UID

    async def observe(self, seen: Observation) -> InjectionView | None:
        """Raises ApiError."""
        is_followed = seen.can_follow and follows_workload(seen.spec.artifact)
        has_app = bool(seen.workload.app(seen.spec.container).name)
        if not (is_followed and has_app and seen.spec.workload_ref.kind in ROLLING_KINDS):
            self._memories.pop(seen.key, None)
            return None
        view = await self._after_dry_runs(seen)
        memory = self._memories[seen.key]
        view = replace(view, stuck=_find_stuck_pods(seen, memory, clock.monotonic()))
        if stuck := injection.stuck_pods(seen.pods, view):
            pod = self._pods.find(seen.namespace, stuck[0].name)
            whole = await self._cluster.read_whole_pod(pod) if pod else None
            view = replace(view, failed_node=whole["spec"].get("nodeName", "") if whole else "")
        if seen.status.injection.checking != InjectionCheck.TRIAL:
            return view
        label = trial_label(seen.uid, seen.status.injection.tried_at)
        trial = next(iter(await self._cluster.list_short_lived_pods(seen.namespace, label)), None)
        if trial is None:
            return replace(view, no_trial=self._short_lived_pods.why_no_trial(seen, label))
        name = trial.spec.node_name if trial.has_ended else ""
        node = await self._cluster.read_node(name) if name else None
        return replace(view, trial=trial, kernel=node.kernel if node else "")

    async def leftover_trial_pods(self, seen: Observation) -> tuple[str, ...]:
        """Names the pods of trials that have ended. A trial ends in the status first, so a kill or
        a failed deletion leaves its pod. A former leader may even create it after that end. Raises
        ApiError."""
        last = seen.status.injection
        if last.checking == InjectionCheck.TRIAL:
            self._may_have_trial_pod[seen.key] = True
            self._recent_trials.put(seen.uid, value=True)
            return ()
        # After an edit of the spec, the status may no longer show that there was a trial.
        may_have_tried = bool(last.tried_for) or seen.generation > 1
        if not (seen.can_follow and self._may_have_trial_pod.setdefault(seen.key, may_have_tried)):
            return ()
        is_recent = self._recent_trials.get(seen.uid)
        pods = await self._cluster.list_short_lived_pods(seen.namespace, "")
        trials = (pod.metadata for pod in pods if pod.is_trial_of(seen.name))
        left = tuple(each.name for each in trials if not each.deletion_timestamp)
        self._may_have_trial_pod[seen.key] = bool(left or is_recent)
        return left

    def forget(self, key: ObjectKey) -> None:
        self._memories.pop(key, None)
        self._may_have_trial_pod.pop(key, None)

    async def _after_dry_runs(self, seen: Observation) -> InjectionView:
        """Repeats the dry runs while pods are missing or refused, at growing intervals."""
        image = (self._settings.agent_image, *self._settings.agent_pull_secrets)
        text, now = repr((seen.uid, seen.generation, *image)), clock.monotonic()
        retry_key = hashlib.sha256(text.encode()).hexdigest()[:10]
        memory = self._memories.get(seen.key)
        if memory is None or memory.view.retry_key != retry_key:
            memory = _Memory(InjectionView(retry_key, seen.status.injection.refused))
            self._memories[seen.key] = memory
        is_due = not memory.checked_at or _seconds_left(seen, memory, now) <= 0
        # A slow webhook must not delay the commands of pods that are being upgraded.
        if is_due and (injection.lacks_pods(seen) or not seen.status.in_flight):
            try:
                memory.view = await self._dry_runs(seen, memory)
            except ApiError as error:
                memory.view = replace(memory.view, unknown=str(error))
            memory.checked_at = now = clock.monotonic()
        left = _seconds_left(seen, memory, now)
        pause = max(left, MIN_INTERVAL_SECONDS) if memory.suspect_since else None
        return replace(memory.view, has_quota=memory.has_quota, next_dry_run_seconds=pause)

    async def _dry_runs(self, seen: Observation, memory: _Memory) -> InjectionView:
        client, last = self._cluster.dry_runs, memory.view
        if (workload := await client.workload(seen.namespace, seen.spec.workload_ref)) is None:
            return last
        pod = plain_pod(workload, workload["spec"]["template"], None)
        app = seen.workload.app(seen.spec.container).name
        injected = await client.create(seen.namespace, to_inject(pod, seen.name, app))
        if unknown := _why_unknown(injected, injection.lacks_pods(seen)):
            return InjectionView(last.retry_key, seen.status.injection.refused, unknown=unknown)
        quotas, replaced = await client.quotas(seen.namespace), list[Object]()
        memory.has_quota = bool(quotas) or injected.is_over_quota
        selected = workload["spec"]["selector"].get("matchLabels")
        trial = trial_label(seen.uid, seen.status.injection.tried_at)
        own = (selected or workload["spec"]["template"]["metadata"]["labels"], {LABEL: seen.uid})
        for labels in (*own, {LABEL: trial}) if memory.has_quota else ():
            replaced += await client.counted_pods(seen.namespace, labels)
        without = await client.create(seen.namespace, pod)
        why = injection.why_refused(seen, injected, without, quotas, replaced)
        why = why or await self._change_of_app(seen, injected, without, app)
        unknown = injected.error if injected.has_failed and not why else ""
        is_confirmed = bool(last.refused) or not why
        return InjectionView(last.retry_key, why, is_confirmed=is_confirmed, unknown=unknown)

    async def _change_of_app(
        self, seen: Observation, injected: DryRun, without: DryRun, app: str
    ) -> str:
        """Says how other webhooks change the app differently in an injected pod, or returns "". If
        the two dry runs differ, it repeats both to exclude random values and timestamps. The second
        injected pod is created between two plain ones, so a timestamp that is equal in those two is
        equal in it, too."""
        if not (changed := changed_fields(without, injected, app)):
            return ""
        create = self._cluster.dry_runs.create
        injected = await create(seen.namespace, injected.sent)
        again = await create(seen.namespace, without.sent)
        if injected.admitted is None or again.admitted is None:
            return seen.memory.injection.refused
        changed &= changed_fields(without, injected, app)
        return injection.describe_app_changes(changed - changed_fields(without, again, app))


def _find_stuck_pods(seen: Observation, memory: _Memory, now: float) -> frozenset[str]:
    """Returns the UIDs of pods that have failed for STUCK_SECONDS. A pod stays failing until it is
    ready, because its status may show no problem while the kubelet tries again."""
    known = memory.failing_since
    failing = (p.uid for p in seen.pods if p.injection_problem or (p.uid in known and not p.ready))
    memory.failing_since = {uid: known.get(uid, now) for uid in failing}
    return frozenset(uid for uid, at in memory.failing_since.items() if now - at >= STUCK_SECONDS)


def _seconds_left(seen: Observation, memory: _Memory, now: float) -> float:
    """Returns the time until the next dry run. Also notes since when one is urgent."""
    view = memory.view
    if not (injection.lacks_pods(seen) or view.refused or view.unknown):
        memory.suspect_since = 0.0
        return (
            MAX_INTERVAL_SECONDS
            if seen.workload.held
            else memory.checked_at + MAX_INTERVAL_SECONDS - now
        )
    memory.suspect_since = memory.suspect_since or now
    lasted = memory.checked_at - memory.suspect_since if view.is_confirmed else 0.0
    longest = (
        MISSING_SECONDS if injection.lacks_pods(seen) and not view.refused else MAX_INTERVAL_SECONDS
    )
    pause = min(max(lasted / 4, injection.CONFIRM_SECONDS), longest)
    return max(memory.checked_at, memory.suspect_since) + pause - now


def _why_unknown(injected: DryRun, lacks_pods: bool) -> str:
    """Another webhook that fails for the injected pod keeps it from being created, as a refusal
    does. That counts only while pods are missing, because such a failure often passes."""
    pod = injected.admitted
    if pod is None:
        is_by_webhook = lacks_pods and BY_WEBHOOK.search(injected.error)
        return "" if injected.is_refused or is_by_webhook else injected.error
    has_answered = is_injected(pod) or record_of(pod).refused
    return "" if has_answered else "the API server does not reach the operator's webhook"
