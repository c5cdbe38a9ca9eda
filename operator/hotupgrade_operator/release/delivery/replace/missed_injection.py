"""Decides when pods are replaced that missed all or a part of their injection.

They were created before their HotUpgrade, while no operator answered, or while injection was
suspended. They are replaced between two releases, and no other pod is: next_replacement.py
says which come next. Their successors may fare no better. Then nothing more is replaced until every
pod is injected and ready; status.rollout remembers the attempt until then.

The pods of wrong_image.py are replaced in the same way, whatever spec.missedInjection says.
While an autoscaler would misread injected pods, those are the ones to replace.
"""

import hashlib
from collections.abc import Sequence
from datetime import datetime, timedelta

from hotupgrade_api.artifact import OciScope
from hotupgrade_api.resource_status import Rollout
from hotupgrade_api.spec import HotUpgradeSpec, MissedInjection
from hotupgrade_operator.objects.kube.timestamps import format_time, seconds_since
from hotupgrade_operator.objects.records.single_pod import (
    is_attached_again,
    is_detached,
    is_outdated,
)
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.delivery.checks.pod_checks import missing_twin
from hotupgrade_operator.release.delivery.replace import rolling, wrong_image
from hotupgrade_operator.release.delivery.replace.next_replacement import (
    can_roll_all,
    next_pods,
    rules_of,
)
from hotupgrade_operator.release.delivery.replace.rolling import Fallback, Replacement
from hotupgrade_operator.release.model.actions import AttachPods
from hotupgrade_operator.release.model.causes import CauseId
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.delivery import Cause
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.observation import Observation, PodHealth
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted

TOKEN = "injection."  # noqa: S105  (no secret)
# The token of single pods is in no template. It goes on with the creation time of the newest pod
# before the first replacement, and with the UID of the last pod that was to be replaced.
SINGLE_PODS = "pods/"
INSTALL_SECONDS = 600.0  # older pods may serve users who expect no replacement
WEBHOOK_SECONDS = 20.0  # an operator reconciles before the API server reaches its webhook
SETTLE_SECONDS = 20.0  # until a budget and a workload show that a pod has become ready
REPLACES = "pods that missed their injection are replaced"
REPLACES_IMAGE = "pods that differ from the pod template are replaced"
REPLACES_MISREAD = "pods that an autoscaler misreads are replaced by plain ones"


def missed(wanted: Wanted) -> list[tuple[AssessedPod, str]]:
    """Returns the pods that lack something that a new pod gets, each with what that is."""
    is_alone = any(each.check for each in wanted.delivery.reasons)  # the webhook knows these
    found = (
        (pod, wrong_image.problem(wanted, pod) or _what_is_missing(wanted, pod, is_alone))
        for pod in wanted.pods
    )
    return [(pod, why) for pod, why in found if why and pod.is_live]


def replaceable(wanted: Wanted, now: datetime) -> list[tuple[AssessedPod, str]]:
    """Returns those of `missed` that may be replaced, by the spec and the workload's strategy."""
    if wrong := wrong_image.pods(wanted):
        return wrong if wrong_image.may_replace(wanted, now) else []
    if not _may_replace_any(wanted):
        return []
    return [(pod, why) for pod, why in missed(wanted) if _may_replace(wanted, pod, now)]


def find_replacement(wanted: Wanted, now: datetime) -> Fallback | None:
    """Decides the next replacement while no upgrade is under way. With None, the pods stay."""
    last = wanted.memory.rollout
    if _is_under_way(wanted, last):
        text = "a successor is not ready yet"
        reason = Reason.ROLLOUT_UNDER_WAY
        return Fallback(Replacement.RUNNING, reason, text, last.token, what=REPLACES)
    allowed = replaceable(wanted, now)
    if not allowed or _why_given_up(wanted, last, now):
        return None
    pods, (pod, why) = [pod for pod, _ in allowed], allowed[0]
    what = REPLACES_MISREAD if wanted.memory.injection.misled else REPLACES
    what = REPLACES_IMAGE if wrong_image.problem(wanted, pod) else what
    cause, message = Cause.NOT_INJECTED.value, f"{pod.name}: {why}"
    cause_id = CauseId.OUTDATED_POD if pod.injected else CauseId.NO_LAUNCHER
    later = Fallback(Replacement.BACKING_OFF, cause, message, what=what, cause_id=cause_id)
    if _is_too_early(wanted, pod, now):
        return later
    if can_roll_all(wanted, pods, was_refused=_was_refused(wanted, last, now)):
        token = TOKEN + hashlib.sha256(pod.uid.encode()).hexdigest()[:16]
        token = last.token if last.token.startswith(TOKEN) else token
        return Fallback(Replacement.DUE, cause, message, token, cause_id=cause_id)
    step = next_pods(wanted, pods, is_first=not _is_of_single_pods(last))
    if isinstance(step, str):
        return later if _is_changing(wanted, last, now) else None
    newest = (
        _newest_before(last) if _is_of_single_pods(last) else max(p.created for p in wanted.pods)
    )
    token = f"{SINGLE_PODS}{newest}/{step.pods[0].uid}"
    return Fallback(
        Replacement.DUE, cause, message, token, single=step, what=what, cause_id=cause_id
    )


def replacement_for_check(wanted: Wanted, now: datetime) -> Fallback | None:
    """Decides the next replacement while a named image waits for a launcher. The last accepted spec
    is in force, but the edit that names the image may also forbid new pods."""
    edited, memory = wanted.seen.spec, wanted.memory
    boots_unproven = memory.fallback_revision or memory.touched.revision
    if boots_unproven or edited.paused or memory.paused or _keeps_pods(edited):
        return None
    return find_replacement(wanted, now)


def is_successor_overdue(wanted: Wanted, now: datetime) -> bool:
    """Returns whether a replacement has waited for a new pod for progressDeadlineSeconds. That pod
    may find no node, or a quota may refuse it. Each new pod begins the time again."""
    last, pods = wanted.memory.rollout, [pod for pod in wanted.pods if pod.is_live]
    has_begun = _has_rolled(wanted.seen.workload, last) or _is_of_single_pods(last)
    waits = _is_under_way(wanted, last) or not all(pod.runs for pod in pods)
    if not (pods and has_begun and waits):
        return False
    since = max(last.time, *(pod.created for pod in pods))
    return seconds_since(since, now) >= wanted.spec.progress_deadline_seconds


def why_kept(wanted: Wanted) -> str:
    """Returns why pods of `missed` stay, if the spec asks for new ones."""
    last, pods = wanted.memory.rollout, [pod for pod, _ in missed(wanted)]
    is_asked = wanted.spec.missed_injection is MissedInjection.REPLACE or _is_of_single_pods(last)
    if not (pods and (is_asked or wanted.seen.budgets) and _may_replace_any(wanted)):
        return ""
    return _why_given_up(wanted, last, None) or _why_none_is_next(wanted, pods)


def why_wrong_image_stays(wanted: Wanted) -> str:
    """Returns why the pods of wrong_image.py are not replaced now; empty if they are."""
    last = wanted.memory.rollout
    if why := wrong_image.why_kept(wanted) or _why_given_up(wanted, last, None):
        return why
    pods = [pod for pod, _ in wrong_image.pods(wanted)]
    rolls = can_roll_all(wanted, pods, was_refused=_was_refused(wanted, last, None))
    return "" if rolls else _why_none_is_next(wanted, pods)


def _why_none_is_next(wanted: Wanted, pods: Sequence[AssessedPod]) -> str:
    step = next_pods(wanted, pods, is_first=True, warm=True)
    return step if isinstance(step, str) else ""


def attachments(wanted: Wanted, now: datetime) -> list[AttachPods]:
    """Detached pods return to their ReplicaSet when their successors are available. It deletes them
    then. After the deadline, or for a release, it deletes a successor that is not ready instead."""
    pods = tuple(pod for pod in wanted.pods if is_detached(pod.labels) and not pod.terminating)
    if not pods:
        return []
    last, replicas = wanted.memory.rollout, wanted.seen.workload.replicas or 0
    others = [pod for pod in wanted.pods if not (is_detached(pod.labels) or pod.terminating)]
    is_done = len(others) >= replicas and all(p.health is PodHealth.AVAILABLE for p in others)
    is_late = seconds_since(last.time, now) >= wanted.spec.progress_deadline_seconds
    if is_late and _is_of_single_pods(last):  # the ReplicaSet would delete an unready peer
        is_late = all(pod.ready or pod.created > _newest_before(last) for pod in others)
    is_released = wanted.release.holds_rollout or wanted.is_under_way
    return (
        [AttachPods(pods)]
        if is_done or is_late or is_released or not _is_of_single_pods(last)
        else []
    )


def begun(last: Rollout, token: str, now: datetime) -> Rollout:
    """Returns status.rollout, which is written before single pods are replaced."""
    count = last.count if last.token == token else 0
    return Rollout(token=token, count=count + 1, time=format_time(now))


def may_stay(seen: Observation, last: Rollout) -> bool:
    """Returns whether the operator does what it can for pods without a launcher, so that nobody has
    to wait for them. They may miss the webhook again, and a budget may keep them for good."""
    return _has_rolled(seen.workload, last) or _is_of_single_pods(last) or bool(seen.budgets)


def has_helped(wanted: Wanted) -> bool:
    """Returns whether status.rollout has such a replacement, and can forget it."""
    is_ours = wanted.memory.rollout.token.startswith((TOKEN, SINGLE_PODS))
    if not is_ours or wanted.seen.workload.rolling:
        return False
    pods = [pod for pod in wanted.pods if pod.is_live]
    has_all = len(pods) >= (wanted.seen.workload.replicas or 1)
    injected = not wanted.memory.injection.misled
    return has_all and all(p.injected == injected and p.ready for p in pods) and not missed(wanted)


def _has_rolled(workload: Workload, last: Rollout) -> bool:
    return last.token.startswith(TOKEN) and not rolling.had_no_effect(workload, last)


def _is_of_single_pods(last: Rollout) -> bool:
    return last.token.startswith(SINGLE_PODS)


def _newest_before(last: Rollout) -> str:
    """Returns the newest pod's creation time before the first replacement. It is by the API
    server's clock, so that the operator's cannot make a successor look older."""
    return last.token.split("/")[1]


def _is_under_way(wanted: Wanted, last: Rollout) -> bool:
    workload = wanted.seen.workload
    if _has_rolled(workload, last):
        return workload.token == last.token and workload.rolling and not last.ended
    pods = [pod.labels for pod in wanted.pods if not pod.terminating]
    has_surplus = len(pods) > (workload.replicas or 0) and any(map(is_attached_again, pods))
    is_awaited = any(map(is_outdated, pods)) and not workload.unrollable
    return _is_of_single_pods(last) and (has_surplus or is_awaited or any(map(is_detached, pods)))


def _why_given_up(wanted: Wanted, last: Rollout, now: datetime | None) -> str:
    """Says why no more pods are replaced. `now` is None if the last try has had its time."""
    pods = [pod for pod, _ in missed(wanted)]
    if all(is_attached_again(pod.labels) for pod in pods):
        return "it was detached once, and had to return before a successor was available"
    is_new = _is_of_single_pods(last) and any(pod.created > _newest_before(last) for pod in pods)
    if is_new or _has_rolled(wanted.seen.workload, last):
        return "pods were replaced once, and that did not help"
    if _was_refused(wanted, last, now):
        wrong = [pod for pod, _ in wrong_image.pods(wanted)]
        if not (wrong and can_roll_all(wanted, wrong, was_refused=True)):
            return "the API server did not accept the replacement: see the operator's log"
    return ""


def _was_refused(wanted: Wanted, last: Rollout, now: datetime | None) -> bool:
    """Returns whether a single pod is left after all tries to replace it."""
    if not _is_of_single_pods(last) or last.count < rolling.MOST_TRIES:
        return False
    is_over = now is None or seconds_since(last.time, now) >= rolling.RETRY_SECONDS
    return is_over and any(last.token.endswith(f"/{pod.uid}") for pod, _ in missed(wanted))


def _is_too_early(wanted: Wanted, pod: AssessedPod, now: datetime) -> bool:
    """Returns whether it is too early: a successor might lack something, too."""
    workload, last = wanted.seen.workload, wanted.memory.rollout
    return (
        workload.rolling
        or (last.token.startswith(TOKEN) and rolling.pauses(workload, last, now))
        or (_is_of_single_pods(last) and seconds_since(last.time, now) < rolling.RETRY_SECONDS)
        or bool(wanted.memory.injection.checking)
        or any(each.is_being_restored for each in wanted.pods)
        or wanted.images.awaits_command
        or not (pod.injected or pod.refused or _webhook_had_time(wanted.memory, now))
    )


def _is_changing(wanted: Wanted, last: Rollout, now: datetime) -> bool:
    """Returns whether pods start or end, so that what keeps the others may pass. Otherwise nobody
    should wait for them."""
    deadline, pods = wanted.spec.progress_deadline_seconds, wanted.pods

    def is_recent(times: Sequence[str], seconds: float) -> bool:
        return any(time and seconds_since(time, now) < seconds for time in times)

    down = [max(pod.created, pod.unready_since) for pod in pods if pod.may_become_ready]
    if _is_of_single_pods(last) and sum(pod.is_live for pod in pods) < rules_of(wanted).replicas:
        down.append(last.time)
    settled = SETTLE_SECONDS + wanted.seen.workload.min_ready_seconds
    warms_up = any(pod.health is PodHealth.WARMING_UP for pod in pods)
    return (
        warms_up or is_recent(down, deadline) or is_recent([p.ready_since for p in pods], settled)
    )


def _what_is_missing(wanted: Wanted, pod: AssessedPod, is_alone: bool) -> str:
    if wanted.memory.injection.misled:
        since = wanted.memory.defaults.since  # an upgrade of hotupgrade replaces no pod
        return "an autoscaler misreads it" if pod.injected and "" < since <= pod.created else ""
    if not pod.injected:
        if not pod.refused:
            return pod.lacks or "it was created while the operator's webhook did not respond"
        config = wanted.images.find(pod.first_image)
        stays_unknown = pod.command_of_image and config and config.problem
        return "" if stays_unknown and not wanted.spec.command else pod.lacks
    if wanted.scope is OciScope.IMAGE and pod.twin is None and not pod.no_twin:
        return missing_twin(pod)
    needs_gate = pod.twin is not None or not pod.probes_are_gated
    if is_alone and needs_gate and not pod.record.stop_first:
        return "it was not created to stop first"
    return pod.lacks


def _may_replace_any(wanted: Wanted) -> bool:
    injection = wanted.memory.injection
    is_in_vain = (wanted.forecast.obstacles or injection.problem) and not injection.misled
    cannot_roll = wanted.release.holds_rollout or wanted.seen.workload.unrollable
    return not (cannot_roll or _keeps_pods(wanted.spec) or is_in_vain)


def _keeps_pods(spec: HotUpgradeSpec) -> bool:
    return spec.missed_injection is MissedInjection.KEEP or not spec.strategy.may_roll


def _may_replace(wanted: Wanted, pod: AssessedPod, now: datetime) -> bool:
    spec = wanted.spec
    if spec.missed_injection is MissedInjection.REPLACE and pod.created >= spec.replaces_since:
        return True
    is_first = pod.record.without_spec and wanted.seen.generation == 1
    last = wanted.memory.rollout
    if _is_of_single_pods(last):  # one pod after the other may take longer than the limit
        now -= timedelta(seconds=seconds_since(_newest_before(last), now))
    return is_first and seconds_since(pod.created, now) < INSTALL_SECONDS


def _webhook_had_time(memory: Memory, now: datetime) -> bool:
    times = memory.not_injected_since.values()
    return any(seconds_since(each, now) >= WEBHOOK_SECONDS for each in times)
