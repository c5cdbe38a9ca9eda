"""Decides whether traffic reaches the new processes that wait for a promotion.

Clients that keep their connections to the old process may prevent that. A step without traffic
proves nothing, so it must not end by itself.
"""

from hotupgrade_api.agent_messages import MAX_PROVEN_PORTS, Progress
from hotupgrade_api.handoff import KeptConnections
from hotupgrade_operator.release.model.metric_results import scraped_metric_names
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import RolloutState, RolloutStates
from hotupgrade_operator.release.rollout.pace.step_share import StepShare

SETTLE_SECONDS = 10.0  # for clients to follow a weight
NO_TRAFFIC = "only the old version has had traffic, so no pause or analysis ends by itself"


def lacks_traffic(rollout_states: RolloutStates) -> bool:
    """Returns whether old processes have traffic, and no new process has had any."""
    reports = {
        each.reached
        for _, each in rollout_states.upgrades(RolloutState.AWAITING_PROMOTION)
        if each.weight
    }
    return False in reports and True not in reports


def proven_ports(target: Target, rollout_states: RolloutStates) -> tuple[int, ...]:
    """Returns the ports where the revision has had kept connections, in a healthy pod."""
    healthy = rollout_states.upgrades(
        RolloutState.AWAITING_PROMOTION, RolloutState.RUNNING, RolloutState.DONE
    )
    own = (each for pod, each in healthy if pod.ready and each.revision == target.revision)
    return tuple(sorted({port for each in own for port in each.proven_ports})[:MAX_PROVEN_PORTS])


def is_test_step(wanted: Wanted) -> bool:
    """Returns whether the current step tests the new version, and ends by itself."""
    step = wanted.step
    return step is not None and bool(step.analysis or (step.pause and step.pause.duration_seconds))


def must_drain(wanted: Wanted, pod: AssessedPod, progress: Progress, share: StepShare) -> bool:
    """Returns whether an old process without weight keeps clients that the new process needs:
    Prometheus for an analysis, the route's share of requests, or any client for a test step."""
    has_no_weight = progress.weight == share.weight == 100
    if wanted.memory.going_back or not (has_no_weight and progress.old_in_use):
        return False
    is_routed = share.route is not None and share.route < 100
    stays = wanted.spec.handoff.kept_connections is KeptConnections.LEAVE
    if scraped_metric_names(wanted.spec) or (is_routed and stays):
        return True
    is_untested = progress.reached is False and is_test_step(wanted)
    return bool(is_untested or (is_routed and progress.unproven)) and _has_settled(pod, progress)


def problem(wanted: Wanted, rollout_states: RolloutStates) -> str:
    """Returns why the share of requests does not follow a split weight; empty if it does."""
    staying = [
        pod
        for pod, progress in rollout_states.upgrades(RolloutState.AWAITING_PROMOTION)
        if 0 < progress.weight < 100 and progress.old_in_use and _has_settled(pod, progress)
    ]
    if (kept := wanted.spec.handoff.kept_connections) is not KeptConnections.MOVE:
        does = "move at most once" if kept is KeptConnections.AUTO else "stay with their process"
        why = f"kept connections {does}: set spec.handoff.keptConnections to Move"
    else:
        staying = [pod for pod in staying if not _has_moved(pod)]
        why = "kept connections could not be moved, as with TLS: use setPods, or a route"
    notes = [NO_TRAFFIC] if lacks_traffic(rollout_states) else []
    notes += [f"the share of requests does not follow the weight, because {why}"] if staying else []
    return "; ".join(notes)


def _has_moved(pod: AssessedPod) -> bool:
    launcher = pod.launcher
    if launcher is None or launcher.upgrade is None:
        return False
    return any(g.moved for g in launcher.generations if g.number == launcher.upgrade.replaces)


def _has_settled(pod: AssessedPod, progress: Progress) -> bool:
    return pod.agent is not None and pod.agent.clock - progress.weighted_at >= SETTLE_SECONDS
