"""Decides whether a pod is available, and why not. A reconcile decides this once, as `pod.health`.

Kubernetes calls a pod available if it has been ready for minReadySeconds. A pod that stops first
may be ready without a process, so this module adds conditions to those of Kubernetes, and drops
none.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime

from hotupgrade_api.stop_first import Permit, TouchedData
from hotupgrade_operator.objects.kube.timestamps import format_unix_time, seconds_since
from hotupgrade_operator.release.model.observation import PodHealth, PodObservation

# A load balancer drops an unready pod, and adds it again only after its own health checks. If the
# next pod stopped before that, the load balancer could have none left.
LOAD_BALANCER_SECONDS = 60
# A restarted kubelet may report healthy pods as unready until their next probe. That takes up to
# 10 s by default.
BRIEFLY_UNREADY_SECONDS = 20


@dataclass(frozen=True)
class WarmUp:
    """How many seconds a pod must have served before it is available."""

    min_ready: int
    after_stop: int = 0  # applies to a process that has started after a stop


def health_of(
    pod: PodObservation, warm_up: WarmUp, now: datetime, *, may_have_stopped: bool
) -> PodHealth:
    """The first reason that applies decides. With `may_have_stopped`, the pod may have got a permit
    to stop, so only its agent can tell that it has a process."""
    if pod.is_shutting_down:
        return PodHealth.SHUTTING_DOWN
    if pod.node_is_lost:
        return PodHealth.NODE_LOST
    if pod.keeps_crashing:
        return PodHealth.CRASHING
    if pod.is_down:
        return PodHealth.IN_GAP
    if not pod.ready:
        return PodHealth.BRIEFLY_UNREADY if is_briefly_unready(pod, now) else PodHealth.UNREADY
    if may_have_stopped and pod.injected and not pod.responds:
        return PodHealth.UNRESPONSIVE
    if pod.has_permit(Permit.WITHDRAW) and pod.is_stopping_first:
        return PodHealth.WITHDRAWING
    return PodHealth.AVAILABLE if _is_warm(pod, warm_up, now) else PodHealth.WARMING_UP


def is_down_with_data(pods: Iterable[PodObservation], touched: TouchedData) -> bool:
    """Returns whether a pod has no process, and only a later version may open its data. A named
    version then cannot wait for the workload's own rollout, which may wait for that pod."""
    staying = (pod for pod in pods if not (pod.is_shutting_down or pod.node_is_lost))
    return any(touched.includes(pod.name) for pod in staying if pod.keeps_crashing or pod.is_down)


def is_briefly_unready(pod: PodObservation, now: datetime) -> bool:
    """Returns whether an unready pod changed its readiness only recently, whatever the cause."""
    since = pod.readiness_changed
    return bool(since) and seconds_since(since, now) < BRIEFLY_UNREADY_SECONDS


def _is_warm(pod: PodObservation, warm_up: WarmUp, now: datetime) -> bool:
    """Returns whether the pod has served long enough to be available. A new process restarts that
    time. Timestamps have whole seconds, so one second is added."""
    since = pod.ready_since
    seconds = max(warm_up.min_ready, LOAD_BALANCER_SECONDS if pod.has_outdated_gate else 0)
    if (progress := pod.progress) and progress.stop_first and progress.stop_first.started:
        released = progress.weighted_at or progress.flipped_at or progress.finished_at
        since, seconds = max(since, format_unix_time(released)), max(seconds, warm_up.after_stop)
    return not (seconds and since) or seconds_since(since, now) >= seconds + 1
