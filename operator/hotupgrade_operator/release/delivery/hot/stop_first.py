"""Decides which pod stops next, where the old process must exit before the new one starts.
hotupgrade_api/stop_first.py has the states in a pod.

The files get into a pod as in any hot upgrade. This module adds what the workload's
controller would do: it chooses the pods that may stop. data_versions.py keeps a version that may
have changed data from being replaced by an older one.

An app stops first if a row of STOP_FIRST_CHECKS in checks/table.py finds a reason. `permits` then
goes through the pods: those of a StatefulSet from the highest ordinal, others by name with the
unready ones first. A pod stops when all of this is true:

    - Its agent has staged the version. With scope Image, the image has passed its check
    - Fewer pods are stopping than spec.strategy.maxConcurrent allows. No further one begins during
      a pause, a halt or a rolling update, or while a failed pod tries the version again
    - The other available pods satisfy the workload's maxUnavailable (pods/budget.py)
    - In a StatefulSet, no pod before it still waits

A pod that is down need not wait for its turn; `_may_stop_out_of_turn` has the rule for an unready
one. With Recreate, all pods stop together. failed_start.py says what follows a failure.

A pod that stops while no other serves stays in its Services, until `peer_reports` names another.
"""

from collections.abc import Collection, Iterable
from datetime import datetime

from hotupgrade_api.pod_state import PodState
from hotupgrade_api.stop_first import GapStatus, Permit, StopFirst
from hotupgrade_operator.objects.kube.timestamps import is_before
from hotupgrade_operator.release.delivery.checks.table import pod_obstacles
from hotupgrade_operator.release.delivery.hot import whole_image
from hotupgrade_operator.release.delivery.partial_plan import PartialPlan
from hotupgrade_operator.release.model.actions import ReportPeers, SetPermit
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.budget import Budget
from hotupgrade_operator.release.pods.health import is_briefly_unready
from hotupgrade_operator.release.pods.rollout_state import (
    RolloutState,
    RolloutStates,
    stable_target,
)
from hotupgrade_operator.release.pods.stability import starts_soon

NOT_BEGUN = (RolloutState.WAITING, RolloutState.OTHER, RolloutState.UNREACHABLE)
BEFORE_START = (PodState.STAGED, PodState.STARTING, PodState.STOPPING, PodState.STOPPED)


def options(wanted: Wanted, pod: AssessedPod, target: Target) -> StopFirst | None:
    """Returns the options for an upgrade's command. With Recreate, all pods go back together."""
    memory = wanted.memory
    if pod.may_overlap:
        return None
    is_back = memory.going_back or target.revision == stable_target(memory, pod).revision
    goes_back_by_itself = wanted.delivery.goes_back and not (is_back or stop_together(wanted))
    hook = pod.termination.command(wanted.spec.handoff)
    return StopFirst(
        go_back=goes_back_by_itself,
        pre_stop=hook,
        stays_ready=not pod.has_readiness_gate,
        unready_seconds=pod.unready_seconds,
    )


def stop_together(wanted: Wanted) -> bool:
    delivery = wanted.delivery
    return not delivery.may_overlap and delivery.rules.recreates and len(wanted.pods) > 1


def in_stop_order(wanted: Wanted, rollout_states: RolloutStates) -> RolloutStates:
    """A StatefulSet begins with its highest ordinal, other workloads with their unready pods."""
    if wanted.delivery.may_overlap:
        return rollout_states
    turn = wanted.delivery.rules.replacement_order
    return RolloutStates(sorted(rollout_states, key=lambda each: turn(each[0].name, each[0].ready)))


def permits(wanted: Wanted, partial_plan: PartialPlan, wave: int) -> list[SetPermit]:
    """At most `wave` pods may stop at a time. With 0, only the pods that have begun to stop
    continue."""
    if wanted.delivery.may_overlap:
        return []
    choose = _permits_together if stop_together(wanted) else _permits_one_by_one
    chosen = choose(wanted, partial_plan, wave)
    return [
        SetPermit(pod, pod.progress.id, pod.progress.revision, chosen[pod.name])
        for pod in wanted.pods
        if pod.progress and pod.stop and chosen.get(pod.name, pod.stop.permit) != pod.stop.permit
    ]


def peer_reports(wanted: Wanted) -> list[ReportPeers]:
    """A pod in its gap is unready while another one serves, so that Services, disruption budgets
    and rollouts count it as down. The pod becomes ready again if no other pod serves any longer, so
    that its clients can wait for it."""
    down = [pod for pod in wanted.pods if pod.is_down and pod.agent]
    serve = bool(down) and any(pod.keeps_serving for pod in wanted.pods)
    return [
        ReportPeers(pod, pod.progress.id, pod.progress.revision, serve)
        for pod in down
        if pod.progress and pod.stop and not pod.stop.withdrawn and pod.stop.others_serve != serve
    ]


def gap_status(pods: Iterable[AssessedPod]) -> GapStatus:
    found = [(pod.stop, pod.name) for pod in pods if pod.stop and pod.stop.gap_ms]
    if not found:
        return GapStatus()
    longest, name = max((round(stop.gap_ms), name) for stop, name in found)
    waited = sum(stop.waited for stop, _ in found)
    return GapStatus(longest_milliseconds=longest, pod=name, waited_clients=waited)


def _permits_one_by_one(wanted: Wanted, partial_plan: PartialPlan, wave: int) -> dict[str, Permit]:
    """Lets pods stop in their order while maxUnavailable and the wave have room. In a StatefulSet,
    a pod that cannot stop yet makes all later ones wait."""
    rules = wanted.delivery.rules
    budget = Budget.of(wanted.pods, rules.replicas, rules.unavailable)
    stopping = {p.name for p in wanted.pods if p.is_stopping_first and p.has_permit(Permit.STOP)}
    obstacles = pod_obstacles(wanted, partial_plan.rollout_states)
    chosen, later_pods_wait = dict[str, Permit](), False
    for pod, rollout_state in in_stop_order(wanted, partial_plan.rollout_states):
        if not _is_staged(wanted, partial_plan, pod):
            is_late = rollout_state in NOT_BEGUN or (
                pod.is_stopping_first and pod.name not in stopping
            )
            if rules.is_ordered and is_late and pod.name not in obstacles:
                later_pods_wait = True
            continue
        if pod.has_permit(Permit.STOP) or (wave and pod.is_down):
            chosen[pod.name] = Permit.START
            continue
        fits = not later_pods_wait and len(stopping) < wave and budget.allows(pod)
        if fits or (wave and _may_stop_out_of_turn(wanted, pod)):
            budget = budget.without(pod)
            stopping.add(pod.name)
            chosen[pod.name] = _next_permit(pod, budget.available, wanted.now)
        else:
            chosen[pod.name] = Permit.STAGE
        if rules.is_ordered and chosen[pod.name] is not Permit.START:
            later_pods_wait = True
    return chosen


def _permits_together(wanted: Wanted, partial_plan: PartialPlan, wave: int) -> dict[str, Permit]:
    """With Recreate, no process of the version starts while one of another version runs."""
    staged = [
        pod for pod in partial_plan.rollout_states.pods if _is_staged(wanted, partial_plan, pod)
    ]
    has_begun = any(pod.has_permit(Permit.STOP) for pod in staged)
    others = partial_plan.rollout_states.where(
        lambda pod: not _is_staged(wanted, partial_plan, pod)
    )
    late = [
        pod
        for pod, rollout_state in others
        if _may_run_another_version(pod, rollout_state, wanted.now)
    ]
    if not has_begun and (late or not wave):
        return {}
    have_stopped = all(pod.state is PodState.STOPPED for pod in staged)
    # A pod that is still starting must not prolong the gap.
    is_blocked = any(pod.runs for pod in late)
    permit = Permit.START if have_stopped and not is_blocked else Permit.STOP
    return {pod.name: permit for pod in staged if not pod.has_permit(permit)}


def _may_run_another_version(pod: AssessedPod, rollout_state: RolloutState, now: datetime) -> bool:
    if rollout_state is RolloutState.ABSENT:
        return pod.runs or starts_soon(pod, now)
    if rollout_state is RolloutState.RUNNING:
        return not pod.started_after_stop
    return rollout_state in NOT_BEGUN or rollout_state in (
        RolloutState.NOT_INJECTED,
        RolloutState.NOT_CAPABLE,
    )


def _is_staged(wanted: Wanted, partial_plan: PartialPlan, pod: AssessedPod) -> bool:
    """Returns whether the pod's agent may be waiting for a permit, in an upgrade that the plan does
    not end."""
    progress = pod.upgrade_in(*BEFORE_START)
    if progress is None or pod.stop is None or pod.is_shutting_down:
        return False
    if not (pod.has_permit(Permit.STOP) or whole_image.is_checked(wanted, pod)):
        return False
    return progress.revision in (
        partial_plan.target.revision,
        stable_target(wanted.memory, pod).revision,
    )


def _may_stop_out_of_turn(wanted: Wanted, pod: AssessedPod) -> bool:
    """Returns whether an unready pod may stop before its turn. Such a pod serves no traffic, but in
    a StatefulSet it may still vote in a quorum. So a StatefulSet's pod may stop only if it was
    unready before this attempt, with a version that never became stable. In other workloads, a pod
    with the stable version first gets time to recover, or a brief fault could stop all pods at
    once. A pod that has withdrawn gets that time too, because its permit may have arrived after
    another pod got the turn."""
    if pod.ready:
        return False
    is_unproven = pod.committed_revision != stable_target(wanted.memory, pod).revision
    if wanted.delivery.rules.is_ordered:
        return is_unproven and is_before(pod.unready_since, wanted.memory.upgrade_started_at)
    return is_unproven or not is_briefly_unready(pod, wanted.now)


def _next_permit(pod: AssessedPod, available: Collection[str], now: datetime) -> Permit:
    """A pod that is still ready has its withdrawal revoked before it stops. Otherwise its agent
    would assume that the pod has left its Services, and let clients reach the new process before
    the process is ready."""
    if _must_withdraw(pod, available, now):
        return Permit.WITHDRAW
    return Permit.STAGE if pod.ready and pod.has_permit(Permit.WITHDRAW) else Permit.START


def _must_withdraw(pod: AssessedPod, available: Collection[str], now: datetime) -> bool:
    """A pod turns unready first, so that clients go to other pods. A pod that is already unready is
    kept unready.

    A container that restarts makes the pod unready only for a moment. If the pod stopped then, it
    would be back in its Services during the gap, and the late failure of its probe would reject a
    good version. That wait is limited, because the probe may allow failures for a long time.
    """
    if not pod.has_readiness_gate:
        return False
    if not pod.ready:
        may_return = pod.is_unready_despite_probes and is_briefly_unready(pod, now)
        return may_return or not pod.has_permit(Permit.WITHDRAW)
    listens = pod.launcher is not None and any(each.sockets for each in pod.launcher.generations)
    return bool(available) and listens
