"""Decides which track of a route each pod belongs to, and what the current step asks of the route.

A pod leaves the stable track before its new process gets users, and returns after it has none.
Otherwise the new version would get the pod's share of the stable track, beside its own weight.
"""

from collections.abc import Mapping, Sequence

from hotupgrade_api.stop_first import Permit
from hotupgrade_operator.release.delivery.hot.stop_first import stop_together
from hotupgrade_operator.release.delivery.replace.rolling_in_steps import unproven
from hotupgrade_operator.release.model.actions import Action, SetPermit, SetWeight, StartUpgrade
from hotupgrade_operator.release.model.features import DesiredTraffic
from hotupgrade_operator.release.model.revisions import Target, stable
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.standing import (
    Standing,
    Standings,
    has_restart,
    holds_process,
    runs_its_image,
)
from hotupgrade_operator.release.rollout.decision import (
    AFTER_REJECTION,
    Decision,
    Goal,
    UpgradeState,
)
from hotupgrade_operator.release.rollout.pace import route_state
from hotupgrade_operator.release.rollout.pace.pod_counts import upgradable
from hotupgrade_operator.release.rollout.pace.step_share import changes_routes, current_share


def desired_traffic(
    wanted: Wanted, decision: Decision, state: UpgradeState
) -> DesiredTraffic | None:
    """Returns None if the routes get back the weights that they had before the upgrade."""
    if wanted.spec.traffic_routing is None or state.is_rolling_update:
        return None
    target, standings = decision.target, state.standings
    if any(standing is Standing.SUPERSEDED for _, standing in standings):
        return None  # pods of a new image have neither revision: no route would select them
    pods, before = upgradable(wanted, standings), wanted.memory.stable_revision
    withdrawn = DesiredTraffic(before, wanted.target.revision, 0, 0, pods, may_increase=False)
    if has_third_revision(wanted, target, standings):
        return withdrawn if route_state.has_stable_track(wanted.seen, before) else None
    if decision.goal in AFTER_REJECTION:
        there = [pod for pod, standing in standings if standing is not Standing.ABSENT]
        return None if all(pod.revision_label == before for pod in there) else withdrawn
    share = current_share(wanted, target, standings)
    if share.route is None:
        return None
    may_increase, pods = decision.goal is Goal.UPGRADE, share.replicas or pods
    return DesiredTraffic(before, target.revision, share.route, share.pods, pods, may_increase)


def has_third_revision(wanted: Wanted, target: Target, standings: Standings) -> bool:
    """Returns whether pods serve neither the stable nor the new revision, as after an upgrade that
    was replaced by the next. No route selects them, so they go back to the stable revision first,
    unless they may have changed data."""
    if not changes_routes(wanted.spec) or wanted.delivery.keeps_data:
        return False
    if current_share(wanted, target, standings).route is None:
        return False
    routed = (stable(wanted.memory), target)
    return any(
        pod.agent is not None and _served(pod, routed) not in (each.revision for each in routed)
        for pod, standing in standings
        if standing in (Standing.WAITING, Standing.OTHER)
    )


def too_early(
    wanted: Wanted, traffic: DesiredTraffic | None, actions: Sequence[Action]
) -> list[SetWeight | SetPermit | StartUpgrade]:
    """Returns the commands that would bring users of the stable track to the new version, or stop
    the last pod of that track."""
    if traffic is None:
        return []
    if traffic.weight == 100:
        return [*_last_stop(wanted, traffic, actions)]
    found = list[SetWeight | SetPermit | StartUpgrade]()
    for action in actions:
        if isinstance(action, SetWeight | SetPermit) and _opens(action, traffic.canary):
            if not route_state.has_left_stable_track(wanted.seen, traffic, action.pod):
                found.append(action)
        elif isinstance(action, StartUpgrade) and wanted.spec.handoff.signal is not None:
            # Its new process serves at once, so its label can only follow.
            is_new = action.target.revision == traffic.canary
            if is_new and not route_state.are_apart(wanted.seen, traffic):
                found.append(action)
    return found


def labels(
    wanted: Wanted,
    traffic: DesiredTraffic | None,
    waiting: Sequence[SetWeight | SetPermit | StartUpgrade],
) -> Mapping[str, str]:
    """Returns the revision label that each pod with an agent is to have. See `too_early`."""
    pods = [pod for pod in wanted.pods if pod.agent]
    if wanted.spec.traffic_routing is None:
        return {pod.name: pod.revision for pod in pods}
    routed = (wanted.target, stable(wanted.memory))
    brought = unproven(wanted)
    found = {pod.name: brought.get(pod.name) or _served(pod, routed) for pod in pods}
    if traffic is None:
        return found
    early = waiting if traffic.weight < 100 else ()
    leaving = {each.pod.name for each in early if not isinstance(each, StartUpgrade)}
    leaving |= {pod.name for pod in pods if _has_left(pod, traffic.canary)}
    return found | dict.fromkeys(leaving, traffic.canary)


def _last_stop(
    wanted: Wanted, traffic: DesiredTraffic, actions: Sequence[Action]
) -> list[SetPermit]:
    stops = [
        each for each in actions if isinstance(each, SetPermit) and _opens(each, traffic.canary)
    ]
    if stop_together(wanted) or not route_state.may_be_bound(wanted.seen):
        return []
    serving = (pod for pod in wanted.pods if pod.serves)
    left = {
        pod.name
        for pod in serving
        if _served(pod, (stable(wanted.memory),)) == traffic.stable
        if pod.awaits_permit or not pod.is_stopping_first
    }
    last = [each for each in stops if each.pod.name in left]
    return last[:1] if len(last) == len(left) else []


def _served(pod: AssessedPod, targets: Sequence[Target]) -> str:
    """A pod that was created with a followed image has the same version as those that got it hot,
    and a track selects only one revision."""
    for each in targets:
        if each.image and runs_its_image(pod, each.image) and has_restart(pod, each.revision):
            return each.revision
    return pod.revision


def _opens(action: SetWeight | SetPermit, revision: str) -> bool:
    """Returns whether this command lets users reach the revision. No gap waits for a route."""
    pod = action.pod
    if action.revision != revision or pod.progress is None:
        return False
    if isinstance(action, SetWeight):
        return pod.stop is None and pod.progress.weight == 0 < action.weight
    waits = pod.stop is not None and pod.stop.permit is Permit.STAGE and not pod.is_down
    return waits and action.permit is not Permit.STAGE


def _has_left(pod: AssessedPod, revision: str) -> bool:
    is_next = pod.progress is not None and pod.progress.revision == revision
    return (
        is_next and pod.revision_label == revision and (holds_process(pod) or pod.is_stopping_first)
    )
