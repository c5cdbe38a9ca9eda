"""Decides whether new pods get the launcher and the agent, and so status.injection.

The injection must not cost a workload its pods, so it is suspended while such a problem lasts:

    refused      dry runs show that a policy or a quota refuses the injected pod, or that the app
                 would be changed in it. It ends when later dry runs show the opposite.
    cannotStart  a pod, or a trial, cannot pull or run the agent's image. It ends when a later trial
                 passes on the same node.
    misled       the added containers would make an autoscaler scale wrongly. It ends when the
                 autoscaler or the pod's resources have changed.

A trial is a short-lived pod with the agent's image. It also runs before existing pods are replaced.
"""

from collections.abc import Collection, Sequence
from datetime import datetime

from msgspec.structs import replace

from hotupgrade_api.image_status import ImageConfig
from hotupgrade_api.injection_status import TRIAL_SECONDS, InjectionCheck, InjectionStatus
from hotupgrade_api.plain_text import plain
from hotupgrade_operator.objects.boot_problem import NO_EXEC, NOT_PULLED, launcher_problem
from hotupgrade_operator.objects.kube.dry_run import DryRun
from hotupgrade_operator.objects.kube.quota import Quota, shortage, with_refusing_quota
from hotupgrade_operator.objects.kube.resource import Object
from hotupgrade_operator.objects.kube.rollout_rules import RolloutRules
from hotupgrade_operator.objects.kube.timestamps import format_time, seconds_since
from hotupgrade_operator.objects.records.inspection import COPY, InspectionPod, outcome, trial_label
from hotupgrade_operator.release.model.actions import (
    DeleteShortLivedPod,
    DeleteStuckPod,
    TryAgentImage,
)
from hotupgrade_operator.release.model.image_source import follows_workload
from hotupgrade_operator.release.model.observation import InjectionView, Observation, PodObservation
from hotupgrade_operator.release.model.revisions import from_history
from hotupgrade_operator.release.model.wanted import Wanted

PAUSES_SECONDS = (30.0, 60.0, 120.0, 300.0)  # between trials that fail
TRIAL_POLL_SECONDS = 0.5  # no watch reports that pod
CONFIRM_SECONDS = 3.0  # until a problem is checked again
MAX_CHARACTERS = 600
MAX_FIELDS = 3  # in a message
# The beginning of status.injection.refused.
CHANGES_APP = "the cluster would change the app in an injected pod"
PULL_REMEDY = (
    "check the chart's image.agent, and create the Secrets of its agent.imagePullSecrets in this "
    "namespace"
)


def next_injection(seen: Observation, now: datetime) -> InjectionStatus:
    return replace(_after_checks(seen, now), misled=why_autoscaler_misreads(seen))


def why_autoscaler_misreads(seen: Observation) -> str:
    """Says why an autoscaler would misread injected pods. The result is empty once a pod may have a
    named version, because a pod without the injection would run another version."""
    if not seen.misread:
        return ""
    memory = seen.memory
    revisions = (memory.stable_revision, memory.update_revision)
    is_named = any(from_history(memory, each).is_named for each in revisions)
    is_named = is_named or (memory.is_updating and not follows_workload(seen.spec.artifact))
    return "" if is_named or seen.workload.data_version else seen.misread


def _after_checks(seen: Observation, now: datetime) -> InjectionStatus:
    view, last, time = seen.injection, seen.memory.injection, format_time(now)
    if view is None:
        return InjectionStatus()
    memory = replace(last, refused=view.refused if view.is_confirmed else "", checking="")
    if stuck := stuck_pods(seen.pods, seen.injection):
        if last.cannot_start and not last.checking:
            return memory
        failed = _record_start_failure(memory, stuck[0].injection_problem, view.failed_node)
        return replace(failed, tried_for=view.retry_key, tried_at=time)
    if view.refused:
        return replace(memory, checking="" if view.is_confirmed else InjectionCheck.DRY_RUN.value)
    if last.tried_for != view.retry_key and not last.cannot_start:
        memory = InjectionStatus()
    if last.checking == InjectionCheck.TRIAL and last.tried_for == view.retry_key:
        ended = _after_trial(memory, view, now)
        return replace(ended, tried_at=time) if ended else last
    if not _is_trial_due(seen, memory, view, now):
        return memory
    trial = InjectionCheck.TRIAL.value
    return replace(memory, checking=trial, tried_for=view.retry_key, tried_at=time)


def trial_actions(wanted: Wanted) -> list[TryAgentImage | DeleteShortLivedPod]:
    """Creates and deletes the pods of trials. Such a pod exists for as long as the status names its
    trial."""
    seen, view, memory = wanted.seen, wanted.seen.injection, wanted.memory.injection
    if seen.leftover_trial_pods:
        return [DeleteShortLivedPod(name) for name in seen.leftover_trial_pods]
    is_running = memory.checking == InjectionCheck.TRIAL
    if view and view.trial:
        is_current = is_running and memory.tried_at == seen.memory.injection.tried_at
        return [] if is_current else [DeleteShortLivedPod(view.trial.metadata.name)]
    # A quota may have room only for the pods that inspect the app's image.
    if not (view and is_running) or (view.has_quota and wanted.images.is_busy):
        return []
    return [TryAgentImage(trial_label(seen.uid, memory.tried_at), memory.node)]


def stuck_pod_deletions(wanted: Wanted) -> list[DeleteStuckPod]:
    """The status is written first, so the webhook injects nothing into their successors."""
    stuck = stuck_pods(wanted.seen.pods, wanted.seen.injection)
    return [DeleteStuckPod(pod) for pod in stuck if wanted.memory.injection.cannot_start]


def next_check_seconds(wanted: Wanted) -> float | None:
    """No watch reports the end of a trial, or a change of a policy or a quota. Returns the time
    until a reconcile must check again, or None if no check is needed."""
    seen, memory = wanted.seen, wanted.memory.injection
    if seen.injection is None:
        return None
    if memory.checking == InjectionCheck.TRIAL:
        return TRIAL_POLL_SECONDS
    is_failing = memory.cannot_start or any(pod.injection_problem for pod in seen.pods)
    return CONFIRM_SECONDS if is_failing else seen.injection.next_dry_run_seconds


def stuck_pods(pods: Sequence[PodObservation], view: InjectionView | None) -> list[PodObservation]:
    """Returns the pods that cannot start because of the injection. A StatefulSet would never
    replace them."""
    failing = (pod for pod in pods if pod.injection_problem and pod.is_live)
    return [pod for pod in failing if view and pod.uid in view.stuck]


def lacks_pods(seen: Observation) -> bool:
    """Returns whether the workload's controller may be failing to create a pod."""
    workload = seen.workload
    is_short = len(seen.pods) < (workload.replicas or 0) or workload.rolling
    return seen.is_labelled and (is_short or bool(workload.creation_failure))


def why_refused(
    seen: Observation,
    injected: DryRun,
    without: DryRun,
    quotas: Sequence[Quota],
    replaced: Sequence[Object],
) -> str:
    """Says why the workload would lack pods with the injection. Once the injection is enabled, a
    problem counts only if it would be smaller without the injection. `shortage` explains
    `replaced`.

    An earlier verdict stays while the dry runs cannot tell. A plain pod that was created during the
    suspension may fill the quota, which then refuses the dry runs. If that ended the suspension,
    the pod would be replaced, and its successor refused again.
    """
    before, quotas = seen.memory.injection.refused, with_refusing_quota(quotas, injected)
    if injected.admitted is None and not any(each.has_refused(injected) for each in quotas):
        return _refusal_without_quota(seen, injected, without) or before
    count = _needed_pods(seen)
    short, without_injection = (
        shortage(quotas, each, count, replaced) for each in (injected, without)
    )
    if short is None or (
        seen.is_labelled and without_injection and without_injection.pods <= short.pods
    ):
        are_compared = injected.admitted is not None and without.admitted is not None
        return before if before.startswith(CHANGES_APP) and not are_compared else ""
    return f"the injected pods do not fit: {short.message}"


def describe_app_changes(fields: Collection[str]) -> str:
    """Names the fields that objects/app_changes.py has found, or returns "" if there are none."""
    if not fields:
        return ""
    more = f" and {len(fields) - MAX_FIELDS} more" if len(fields) > MAX_FIELDS else ""
    named = plain(", ".join(sorted(fields)[:MAX_FIELDS]))[:MAX_CHARACTERS]
    remedy = "make the webhook or policy that sets it treat both pods alike (docs/policies.md)"
    return f"{CHANGES_APP}, in {named}{more}; {remedy}"


def _refusal_without_quota(seen: Observation, injected: DryRun, without: DryRun) -> str:
    """Judges an injected pod that was not admitted, if no quota says how much it lacks."""
    if injected.refusal and without.passes_policies:
        remedy = "add an exception to that policy (docs/policies.md)"
        return f"the API server refuses the injected pod: {injected.refusal}; {remedy}"
    if injected.refusal and not seen.is_labelled:
        return f"the API server refuses any new pod: {injected.refusal}"
    if lacks_pods(seen) and without.admitted is not None:
        return f"the API server admits only a pod that is not injected: {injected.error}"
    return ""


def _needed_pods(seen: Observation) -> int:
    """Returns how many pods must fit into the quota. A rolling update needs one extra pod if no pod
    may be unavailable. A hot upgrade needs none."""
    workload = seen.workload
    replicas = len(seen.pods) if workload.replicas is None else workload.replicas
    rules = RolloutRules.of(seen.spec.workload_ref.kind, workload.spec, replicas)
    rolls = workload.rolling or not seen.is_labelled or not all(pod.injected for pod in seen.pods)
    return replicas + 1 if rolls and not rules.unavailable else replicas


def _is_trial_due(
    seen: Observation, memory: InjectionStatus, view: InjectionView, now: datetime
) -> bool:
    is_new = memory.tried_for != view.retry_key
    if memory.cannot_start:
        pause = PAUSES_SECONDS[min(memory.failures, len(PAUSES_SECONDS)) - 1]
        return is_new or seconds_since(memory.tried_at, now) >= pause
    # In the other cases, the workload's own pods show whether the agent starts.
    has_missed = bool(seen.pods) and not any(pod.injected for pod in seen.pods)
    return is_new and (has_missed or not seen.is_labelled)


def _after_trial(
    memory: InjectionStatus, view: InjectionView, now: datetime
) -> InjectionStatus | None:
    """Returns None while the trial runs."""
    found = outcome(view.trial, now) if view.trial else None
    why = view.no_trial
    if view.trial and isinstance(found, ImageConfig):
        if not found.problem:
            return InjectionStatus(kernel=view.kernel, tried_for=memory.tried_for)
        if problem := _problem_of_image(view.trial, found.problem):
            return _record_start_failure(memory, problem, view.trial.spec.node_name)
        why = found.problem
    elif seconds_since(memory.tried_at, now) >= TRIAL_SECONDS:
        why = f"no node has run it within {TRIAL_SECONDS:g} s"
        why += f": its pod {view.trial.activity}" if view.trial else ""
    if not why:
        return None
    # The node may be gone. If no trial has a result for long, the next real pod is the trial.
    failures = memory.failures + 1
    if memory.cannot_start and (memory.node or failures <= len(PAUSES_SECONDS)):
        return replace(memory, untried=why, node="", failures=failures)
    return InjectionStatus(untried=why, tried_for=memory.tried_for)


def _problem_of_image(trial: InspectionPod, problem: str) -> str:
    """Says why the agent's image cannot run. Another cause, such as a full node, does not count."""
    copier = (each for each in trial.status.init_container_statuses if each.name == COPY)
    for each in (*copier, *trial.statuses):
        state = each.state.terminated or each.state.waiting
        if why := launcher_problem(state.message if state else ""):
            return why
        is_missing = each.state.waiting is not None and each.state.waiting.reason in NOT_PULLED
        if is_missing or "exec format error" in problem:
            return problem
    return ""


def _record_start_failure(memory: InjectionStatus, problem: str, node: str) -> InjectionStatus:
    remedy = "" if problem == NO_EXEC else f"; {PULL_REMEDY}"
    why = f"the agent's image does not start on node {node}: {plain(problem)[:MAX_CHARACTERS]}"
    return replace(
        memory, cannot_start=why + remedy, node=node, failures=memory.failures + 1, untried=""
    )
