"""Pods that missed their injection, or a part of it: spec.missedInjection.

They were created before their HotUpgrade, while no operator answered, or while injection was
suspended. One rolling update replaces them between two releases. It is not repeated until every pod
is injected and ready: its new pods may fare no better. status.rollout remembers it until then.
"""

import hashlib
from datetime import datetime

from hotupgrade_api.artifact import OciScope
from hotupgrade_api.resource_status import HotUpgradeStatus, Rollout
from hotupgrade_api.spec import MissedInjection
from hotupgrade_operator.delivery.pods import missing_twin
from hotupgrade_operator.delivery.table import may_roll
from hotupgrade_operator.kube.timestamps import seconds_since
from hotupgrade_operator.kube.workload import Workload
from hotupgrade_operator.model.condition import Reason
from hotupgrade_operator.model.delivery import Cause
from hotupgrade_operator.model.standing import Standing
from hotupgrade_operator.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.ways.rolling import Fallback, Replacement, had_no_effect, pauses

TOKEN = "injection."  # noqa: S105  (no secret)
INSTALL_SECONDS = 600.0  # older pods may serve users who expect no rolling update
WEBHOOK_SECONDS = 20.0  # an operator reconciles before the API server reaches its webhook


def missed(wanted: Wanted) -> list[tuple[AssessedPod, str]]:
    """The pods that lack something that a new pod gets, each with what that is."""
    stops_first = any(each.check for each in wanted.delivery.reasons)  # the webhook knows these
    found = ((pod, _lack(wanted, pod, stops_first)) for pod in wanted.pods)
    return [(pod, why) for pod, why in found if why and pod.is_at_hand]


def find_replacement(wanted: Wanted, status: HotUpgradeStatus, now: datetime) -> Fallback | None:
    """While no upgrade is under way. None: the pods stay."""
    workload, last = wanted.seen.workload, status.rollout
    is_ours = last.token.startswith(TOKEN)
    if has_run(workload, last):
        is_under_way = workload.token == last.token and workload.rolling and not last.ended
        text = "some missed their injection"
        running = Fallback(Replacement.RUNNING, Reason.ROLLOUT_UNDER_WAY, text, last.token)
        return running if is_under_way else None
    if workload.held or workload.unrollable or not may_roll(wanted.spec):
        return None
    allowed = [(pod, why) for pod, why in missed(wanted) if _may_replace(wanted, pod, now)]
    injection = wanted.status.injection
    if not allowed or wanted.next_delivery.obstacles or injection.problem:
        return None
    pod, why = allowed[0]
    token = last.token if is_ours else TOKEN + hashlib.sha256(pod.uid.encode()).hexdigest()[:16]
    waits = workload.rolling or (is_ours and pauses(workload, last, now))
    waits = waits or bool(injection.checking)
    waits = waits or any(each.is_being_restored for each in wanted.pods)
    waits = waits or any(each.of_command for each in wanted.images.open)
    waits = waits or not (pod.injected or pod.refused or _webhook_had_time(status, now))
    state = Replacement.BACKING_OFF if waits else Replacement.DUE
    return Fallback(state, Cause.NOT_INJECTED.value, f"{pod.name}: {why}", token)


def has_run(workload: Workload, last: Rollout) -> bool:
    """Whether the one rolling update has begun. Pods that miss the webhook again then stay."""
    return last.token.startswith(TOKEN) and not had_no_effect(workload, last)


def has_helped(wanted: Wanted) -> bool:
    """Whether status.rollout has such a rolling update, and can forget it."""
    if not wanted.status.rollout.token.startswith(TOKEN) or wanted.seen.workload.rolling:
        return False
    pods = [pod for pod in wanted.pods if pod.is_at_hand]
    has_all = len(pods) >= (wanted.seen.workload.replicas or 1)
    return has_all and all(pod.injected and pod.ready for pod in pods) and not missed(wanted)


def _lack(wanted: Wanted, pod: AssessedPod, stops_first: bool) -> str:
    if not pod.injected:
        if not pod.refused:
            return pod.lacks or "it was created while the operator's webhook did not respond"
        config = wanted.images.find(pod.first_image)
        stays_unknown = pod.command_of_image and config and config.problem
        return "" if stays_unknown and not wanted.spec.command else pod.lacks
    if wanted.scope is OciScope.IMAGE and pod.twin is None and not pod.no_twin:
        return missing_twin(pod)
    needs_gate = pod.twin is not None or not pod.probes_are_gated
    if stops_first and needs_gate and not pod.record.stop_first:
        return "it was not created to stop first"
    return pod.lacks


def _may_replace(wanted: Wanted, pod: AssessedPod, now: datetime) -> bool:
    choice = wanted.spec.missed_injection
    if choice is not MissedInjection.REPLACE_AT_INSTALL:
        return choice is MissedInjection.REPLACE
    is_first = pod.record.without_spec and wanted.seen.generation == 1
    return is_first and seconds_since(pod.created, now) < INSTALL_SECONDS


def _webhook_had_time(status: HotUpgradeStatus, now: datetime) -> bool:
    return any(
        pod.reason == Standing.NOT_INJECTED.value
        and seconds_since(pod.since, now) >= WEBHOOK_SECONDS
        for pod in status.failed_pods
    )
