"""Decides when pods are replaced that missed all or a part of their injection, and which.

Such pods were created before their HotUpgrade, while no operator responded, or while injection was
suspended. They are replaced between two releases, and no other pod is replaced. If a replacement
misses the injection too, nothing more is replaced until every pod is injected and ready;
status.rollout remembers the attempt until then.

Nobody has asked for new pods now, so `_next_pods` stays within the workload's strategy, and also
within its PodDisruptionBudgets, which a rolling update ignores. A pod that terminates only after
its successor is available takes nothing from a budget.

The pods of wrong_image.py are replaced in the same way, whatever spec.missedInjection says.
While an autoscaler would misread injected pods, those are the ones to replace.
"""

import hashlib
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, timedelta

from hotupgrade_api.artifact import OciScope
from hotupgrade_api.resource_status import Rollout
from hotupgrade_api.spec import HotUpgradeSpec, MissedInjection
from hotupgrade_operator.objects.kube.rollout_rules import RolloutRules
from hotupgrade_operator.objects.kube.timestamps import format_time, seconds_since
from hotupgrade_operator.objects.records.single_pod import (
    can_detach,
    is_attached_again,
    is_detached,
    is_outdated,
)
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.delivery.checks.pod_checks import missing_twin
from hotupgrade_operator.release.delivery.replace import rolling, wrong_image
from hotupgrade_operator.release.delivery.replace.rolling import Fallback, Replacement
from hotupgrade_operator.release.model.actions import (
    AttachPods,
    ReplacementMethod,
    ReplaceUninjectedPods,
)
from hotupgrade_operator.release.model.causes import CauseId
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.delivery import FallbackReason
from hotupgrade_operator.release.model.observation import Observation, PodHealth
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.budget import Budget

TOKEN = "injection."  # noqa: S105  (no secret)
# The prefix of the token for the replacement of single pods, which is written to no template. It is
# followed by the creation time of the newest pod before the first replacement, and by the UID of
# the last pod that was to be replaced.
SINGLE_PODS = "pods/"
INSTALL_SECONDS = 600.0  # older pods may be in production, where nobody expects a replacement
WEBHOOK_SECONDS = 20.0  # an operator reconciles before the API server reaches its webhook
SETTLE_SECONDS = 20.0  # until a budget and a workload show that a pod has become ready
REPLACES = "pods that missed their injection are replaced"
REPLACES_IMAGE = "pods that differ from the pod template are replaced"
REPLACES_MISREAD = "pods that an autoscaler misreads are replaced by plain ones"
UNAVAILABLE = "too few pods of the workload are available"


def pods_missing_injection(wanted: Wanted) -> list[tuple[AssessedPod, str]]:
    """Returns the pods that lack something that a new pod gets, each with what that is."""
    # The webhook knows these reasons.
    stops_first = any(each.check for each in wanted.delivery.reasons)
    return [(p, why) for p in wanted.live_pods if (why := _what_is_missing(wanted, p, stops_first))]


def replaceable_pods(wanted: Wanted) -> list[tuple[AssessedPod, str]]:
    """Returns those of `pods_missing_injection` that the spec and the workload's strategy allow the
    operator to replace."""
    if wrong := wrong_image.pods(wanted):
        return wrong if wrong_image.may_replace(wanted) else []
    if not _may_replace_any(wanted):
        return []
    return [(pod, why) for pod, why in pods_missing_injection(wanted) if _may_replace(wanted, pod)]


def find_replacement(wanted: Wanted) -> Fallback | None:
    """Decides the next replacement while no upgrade is under way. With None, the pods stay."""
    last = wanted.memory.rollout
    if _is_under_way(wanted):
        text = "a successor is not ready yet"
        reason = Reason.ROLLOUT_UNDER_WAY
        return Fallback(Replacement.RUNNING, reason, text, last.token, what=REPLACES)
    allowed = replaceable_pods(wanted)
    if not allowed or _why_abandoned(wanted, may_take_effect=_has_just_tried(wanted)):
        return None
    pods, (pod, why) = [pod for pod, _ in allowed], allowed[0]
    what = REPLACES_MISREAD if wanted.memory.injection.misled else REPLACES
    what = REPLACES_IMAGE if wrong_image.problem(wanted, pod) else what
    cause, message = FallbackReason.NOT_INJECTED.value, f"{pod.name}: {why}"
    cause_id = CauseId.OUTDATED_POD if pod.injected else CauseId.NO_LAUNCHER
    later = Fallback(Replacement.BACKING_OFF, cause, message, what=what, cause_id=cause_id)
    if _is_too_early(wanted, pod):
        return later
    if _can_roll_all(wanted, pods):
        token = TOKEN + hashlib.sha256(pod.uid.encode()).hexdigest()[:16]
        token = last.token if last.token.startswith(TOKEN) else token
        return Fallback(Replacement.DUE, cause, message, token, cause_id=cause_id)
    is_first = not _replaces_single_pods(last)
    if isinstance(step := _next_pods(wanted, pods, is_first=is_first), str):
        return later if _is_changing(wanted) else None
    newest = max(pod.created for pod in wanted.pods) if is_first else _newest_before(last)
    token = f"{SINGLE_PODS}{newest}/{step.pods[0].uid}"
    return replace(later, state=Replacement.DUE, token=token, single=step)


def replacement_for_check(wanted: Wanted) -> Fallback | None:
    """Decides the next replacement while a named image waits for a launcher. The last accepted spec
    is in force, but the edit that names the image may also forbid new pods."""
    edited, memory = wanted.seen.spec, wanted.memory
    boots_unproven = memory.fallback_revision or memory.touched.revision
    if boots_unproven or edited.paused or memory.paused or _keeps_pods(edited):
        return None
    return find_replacement(wanted)


def is_successor_overdue(wanted: Wanted) -> bool:
    """Returns whether a replacement has waited for a new pod for progressDeadlineSeconds. That pod
    may find no node, or a quota may refuse it. Each new pod restarts the timer."""
    last, pods = wanted.memory.rollout, wanted.live_pods
    has_begun = _has_rolled(wanted.seen.workload, last) or _replaces_single_pods(last)
    waits = _is_under_way(wanted) or not all(pod.runs for pod in pods)
    since = max([last.time, *(pod.created for pod in pods)])
    is_late = seconds_since(since, wanted.now) >= wanted.spec.progress_deadline_seconds
    return bool(pods) and has_begun and waits and is_late


def why_kept(wanted: Wanted) -> str:
    """Returns why pods of `pods_missing_injection` stay, if the spec asks for new ones."""
    last, pods = wanted.memory.rollout, [pod for pod, _ in pods_missing_injection(wanted)]
    is_asked = wanted.spec.missed_injection is MissedInjection.REPLACE or _replaces_single_pods(
        last
    )
    if not (pods and (is_asked or wanted.seen.budgets) and _may_replace_any(wanted)):
        return ""
    return _why_abandoned(wanted) or _why_none_is_next(wanted, pods)


def why_wrong_image_stays(wanted: Wanted) -> str:
    """Returns why the pods of wrong_image.py are not replaced now; empty if they are."""
    if why := wrong_image.why_kept(wanted) or _why_abandoned(wanted):
        return why
    pods = [pod for pod, _ in wrong_image.pods(wanted)]
    return "" if _can_roll_all(wanted, pods) else _why_none_is_next(wanted, pods)


def _why_none_is_next(wanted: Wanted, pods: Sequence[AssessedPod]) -> str:
    step = _next_pods(wanted, pods, is_first=True, warm=True)
    return step if isinstance(step, str) else ""


def attachments(wanted: Wanted) -> list[AttachPods]:
    """Returns detached pods to their ReplicaSet when their replacements are available, so that the
    ReplicaSet deletes them. They also return after the deadline, or when a release begins; the
    ReplicaSet then deletes an unready replacement instead."""
    pods = tuple(pod for pod in wanted.pods if is_detached(pod.labels) and not pod.terminating)
    if not pods:
        return []
    last, replicas = wanted.memory.rollout, wanted.seen.workload.replicas or 0
    others = [pod for pod in wanted.pods if not (is_detached(pod.labels) or pod.terminating)]
    is_done = len(others) >= replicas and all(p.health is PodHealth.AVAILABLE for p in others)
    is_released = wanted.release.holds_rollout or wanted.is_under_way
    if is_done or is_released or not _replaces_single_pods(last):
        return [AttachPods(pods)]
    is_late = seconds_since(last.time, wanted.now) >= wanted.spec.progress_deadline_seconds
    # The ReplicaSet would delete an unready peer.
    peers_are_ready = all(pod.ready or pod.created > _newest_before(last) for pod in others)
    return [AttachPods(pods)] if is_late and peers_are_ready else []


def record_replacement(last: Rollout, token: str, now: datetime) -> Rollout:
    """Returns status.rollout, which is written before single pods are replaced."""
    count = last.count if last.token == token else 0
    return Rollout(token=token, count=count + 1, time=format_time(now))


def may_stay(seen: Observation, last: Rollout) -> bool:
    """Returns whether the operator already does what it can about pods without a launcher, so that
    no release has to wait for them. Their replacements may miss the webhook again, and a
    PodDisruptionBudget may keep the pods forever."""
    return _has_rolled(seen.workload, last) or _replaces_single_pods(last) or bool(seen.budgets)


def has_succeeded(wanted: Wanted) -> bool:
    """Returns whether status.rollout has such a replacement, and can forget it."""
    is_ours = wanted.memory.rollout.token.startswith((TOKEN, SINGLE_PODS))
    if not is_ours or wanted.seen.workload.rolling:
        return False
    pods = wanted.live_pods
    has_all = len(pods) >= (wanted.seen.workload.replicas or 1)
    injected = not wanted.memory.injection.misled
    return (
        has_all
        and all(p.injected == injected and p.ready for p in pods)
        and not pods_missing_injection(wanted)
    )


def _has_rolled(workload: Workload, last: Rollout) -> bool:
    return last.token.startswith(TOKEN) and not rolling.had_no_effect(workload, last)


def _replaces_single_pods(last: Rollout) -> bool:
    return last.token.startswith(SINGLE_PODS)


def _newest_before(last: Rollout) -> str:
    """Returns the newest pod's creation time before the first replacement. The time is from the API
    server's clock, so that the operator's clock cannot make a successor look older."""
    return last.token.split("/")[1]


def _is_under_way(wanted: Wanted) -> bool:
    workload, last = wanted.seen.workload, wanted.memory.rollout
    if not _replaces_single_pods(last):
        return _has_rolled(workload, last) and rolling.is_under_way(wanted)
    pods = [pod.labels for pod in wanted.pods if not pod.terminating]
    has_surplus = len(pods) > (workload.replicas or 0) and any(map(is_attached_again, pods))
    is_awaited = any(map(is_outdated, pods)) and not workload.unrollable
    return has_surplus or is_awaited or any(map(is_detached, pods))


def _why_abandoned(wanted: Wanted, *, may_take_effect: bool = False) -> str:
    """Says why no more pods are replaced. With `may_take_effect`, the last try is still open."""
    last, pods = wanted.memory.rollout, [pod for pod, _ in pods_missing_injection(wanted)]
    if all(is_attached_again(pod.labels) for pod in pods):
        return "it was detached once, and had to return before a successor was available"
    is_new = _replaces_single_pods(last) and any(pod.created > _newest_before(last) for pod in pods)
    if is_new or _has_rolled(wanted.seen.workload, last):
        return "pods were replaced once, and that did not help"
    if _was_refused(wanted) and not may_take_effect:
        wrong = [pod for pod, _ in wrong_image.pods(wanted)]
        if not (wrong and _can_roll_all(wanted, wrong)):
            return "the API server did not accept the replacement: see the operator's log"
    return ""


def _was_refused(wanted: Wanted) -> bool:
    """Returns whether a single pod is left after all tries to replace it."""
    last = wanted.memory.rollout
    is_last = _replaces_single_pods(last) and last.count >= rolling.MAX_TRIES
    return is_last and any(
        last.token.endswith(f"/{pod.uid}") for pod, _ in pods_missing_injection(wanted)
    )


def _has_just_tried(wanted: Wanted) -> bool:
    last = wanted.memory.rollout
    return (
        _replaces_single_pods(last) and seconds_since(last.time, wanted.now) < rolling.RETRY_SECONDS
    )


def _is_too_early(wanted: Wanted, pod: AssessedPod) -> bool:
    """Returns whether a replacement must wait, because the new pod might lack something too."""
    workload, last, now = wanted.seen.workload, wanted.memory.rollout, wanted.now
    times = wanted.memory.not_injected_since.values()
    webhook_had_time = any(seconds_since(each, now) >= WEBHOOK_SECONDS for each in times)
    return (
        workload.rolling
        or (last.token.startswith(TOKEN) and rolling.is_backing_off(workload, last, now))
        or _has_just_tried(wanted)
        or bool(wanted.memory.injection.checking)
        or any(each.is_being_restored for each in wanted.pods)
        or wanted.images.awaits_command
        or not (pod.injected or pod.refused or webhook_had_time)
    )


def _is_changing(wanted: Wanted) -> bool:
    """Returns whether pods are starting or terminating, so that whatever blocks the next
    replacement may be temporary. Otherwise nothing should wait for that replacement."""
    last, pods = wanted.memory.rollout, wanted.pods

    def is_recent(times: Sequence[str], seconds: float) -> bool:
        return any(time and seconds_since(time, wanted.now) < seconds for time in times)

    down = [max(pod.created, pod.unready_since) for pod in pods if pod.may_become_ready]
    if _replaces_single_pods(last) and len(wanted.live_pods) < wanted.delivery.rules.replicas:
        down.append(last.time)
    settled = SETTLE_SECONDS + wanted.seen.workload.min_ready_seconds
    settles = is_recent([pod.ready_since for pod in pods], settled)
    warms_up = any(pod.health is PodHealth.WARMING_UP for pod in pods)
    return warms_up or settles or is_recent(down, wanted.spec.progress_deadline_seconds)


def _what_is_missing(wanted: Wanted, pod: AssessedPod, stops_first: bool) -> str:
    if why := wrong_image.problem(wanted, pod):
        return why
    if wanted.memory.injection.misled:
        since = wanted.memory.defaults.since  # an upgrade of hotupgrade replaces no pod
        return "an autoscaler misreads it" if pod.injected and "" < since <= pod.created else ""
    if not pod.injected:
        if not pod.refused:
            return (
                pod.missing_from_spec
                or "it was created while the operator's webhook did not respond"
            )
        config = wanted.images.find(pod.first_image)
        stays_unknown = pod.command_of_image and config and config.problem
        return "" if stays_unknown and not wanted.spec.command else pod.missing_from_spec
    if wanted.scope is OciScope.IMAGE and pod.twin is None and not pod.no_twin:
        return missing_twin(pod)
    needs_gate = pod.twin is not None or not pod.probes_are_gated
    if stops_first and needs_gate and not pod.record.stop_first:
        return "it was not created to stop first"
    return pod.missing_from_spec


def _may_replace_any(wanted: Wanted) -> bool:
    injection = wanted.memory.injection
    would_not_help = (wanted.forecast.obstacles or injection.problem) and not injection.misled
    cannot_roll = wanted.release.holds_rollout or wanted.seen.workload.unrollable
    return not (cannot_roll or _keeps_pods(wanted.spec) or would_not_help)


def _keeps_pods(spec: HotUpgradeSpec) -> bool:
    return spec.missed_injection is MissedInjection.KEEP or not spec.strategy.may_roll


def _may_replace(wanted: Wanted, pod: AssessedPod) -> bool:
    spec, last, now = wanted.spec, wanted.memory.rollout, wanted.now
    if spec.missed_injection is MissedInjection.REPLACE and pod.created >= spec.replaces_since:
        return True
    is_first = pod.record.without_spec and wanted.seen.generation == 1
    if _replaces_single_pods(last):  # one pod after the other may take longer than the limit
        now -= timedelta(seconds=seconds_since(_newest_before(last), now))
    return is_first and seconds_since(pod.created, now) < INSTALL_SECONDS


def _own_rules(wanted: Wanted) -> RolloutRules:
    """Returns the workload's own rules. Those of the delivery may allow more, for a release."""
    kind, replicas = wanted.spec.workload_ref.kind, wanted.delivery.rules.replicas
    return RolloutRules.of(kind, wanted.seen.workload.spec, replicas)


def _can_roll_all(wanted: Wanted, pods: Sequence[AssessedPod]) -> bool:
    """Returns whether a Deployment's rolling update replaces only these pods, within the budgets.

    For a wrong image it may replace others too: the operator may not detach every such pod. That
    applies to any workload if the replacement of a single pod was refused.
    """
    rules, has_sets = _own_rules(wanted), wanted.kind.has_replica_sets
    is_all = has_sets and len(pods) == len(wanted.active_pods)
    if not (is_all or (wrong_image.pods(wanted) and (has_sets or _was_refused(wanted)))):
        return False
    if rules.recreates and rules.replicas > 1 and _deletable(wanted, pods):
        return False  # one pod at a time is no outage
    short = (budget for budget in wanted.seen.budgets if budget.allowed < rules.unavailable)
    return not any(budget.counts(pod.labels, ready=pod.ready) for budget in short for pod in pods)


def _next_pods(
    wanted: Wanted, pods: Sequence[AssessedPod], *, is_first: bool, warm: bool = False
) -> ReplaceUninjectedPods | str:
    """Returns the next replacement, or why no pod may be replaced now. With `is_first`, only one
    pod is replaced, to show whether a new pod gets the injection. `warm` is passed to
    `Budget.of`."""
    rules = _own_rules(wanted)
    pods = sorted(pods, key=lambda pod: rules.replacement_order(pod.name, pod.ready))
    present = [pod.uid for pod in wanted.pods if not pod.terminating]
    # With Recreate, one pod at a time is no outage. A DaemonSet may start the successor first.
    limit = 1 if rules.recreates else rules.unavailable or rules.surge
    budget = Budget.of(wanted.pods, rules.replicas, limit, warm=warm)
    down, max_pods = set(present) - budget.available, 1 if is_first else limit
    if not wanted.kind.has_replica_sets:
        if rules.is_ordered and (down or len(present) < rules.replicas):
            return UNAVAILABLE  # its controller would act later, when the budget may differ
        chosen = _within_limits(wanted, pods, budget, max_pods)
        return (
            chosen
            if isinstance(chosen, str)
            else ReplaceUninjectedPods(chosen, ReplacementMethod.OUTDATE)
        )
    why = "the Deployment's strategy allows no pod above its replicas"
    # A successor that finds no room beside the old pod would never start, so deletion comes first.
    if deletable := [pod for pod in _deletable(wanted, pods) if rules.unavailable or not pod.ready]:
        chosen = _within_limits(wanted, deletable, budget, max_pods)
        if not isinstance(chosen, str):
            return ReplaceUninjectedPods(chosen, ReplacementMethod.DELETE)
        why = chosen
    if not rules.surge:
        return why
    # The chart's policies let the operator detach only these pods.
    with_agent = {pod.uid for pod in wanted.seen.pods if pod.injected}
    pods = [pod for pod in pods if pod.uid not in with_agent or pod.record.without_spec]
    if not pods:
        return "it was injected by an earlier spec, and a rolling update would replace too much"
    detachable = tuple(pod for pod in pods if can_detach(pod.labels))[: min(max_pods, rules.surge)]
    if not detachable:
        return "it was detached once without success, or its ReplicaSet is an adopted one"
    if len(present) < rules.replicas or down - {pod.uid for pod in detachable}:
        return UNAVAILABLE  # the ReplicaSet would delete an unready pod in the place of these
    return ReplaceUninjectedPods(detachable, ReplacementMethod.DETACH)


def _deletable(wanted: Wanted, pods: Sequence[AssessedPod]) -> list[AssessedPod]:
    """The chart's policies let the operator delete only a pod without an agent."""
    allowed = {pod.uid for pod in wanted.seen.pods if wanted.seen.can_follow and not pod.injected}
    return [pod for pod in pods if pod.uid in allowed and can_detach(pod.labels)]


def _within_limits(
    wanted: Wanted, pods: Sequence[AssessedPod], budget: Budget, max_pods: int
) -> tuple[AssessedPod, ...] | str:
    """Returns the first of these pods that may be replaced together, or why none may."""
    if not budget.take(pods[:1]):
        return UNAVAILABLE
    surges, others = not _own_rules(wanted).unavailable, wanted.seen.budgets
    allowed, used, why = list[AssessedPod](), Counter[int](), UNAVAILABLE
    for pod in pods:
        asked = () if surges and pod.ready else enumerate(others)
        counting = [index for index, each in asked if each.counts(pod.labels, ready=pod.ready)]
        if spent := [index for index in counting if used[index] >= others[index].allowed]:
            why = others[spent[0]].refusal
        else:
            used.update(counting)
            allowed.append(pod)
    return budget.take(allowed[:max_pods]) or why
