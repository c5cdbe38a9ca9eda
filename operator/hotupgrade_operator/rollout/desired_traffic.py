"""Which weight the routes of spec.trafficRouting need in the current step."""

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.model.revisions import Target
from hotupgrade_operator.model.standing import Standing, Standings
from hotupgrade_operator.model.wanted import Wanted
from hotupgrade_operator.rollout.decision import Decision, Goal
from hotupgrade_operator.rollout.pod_counts import upgradable
from hotupgrade_operator.rollout.stage import changes_routes, current_stage
from hotupgrade_operator.rollout.upgrade_state import UpgradeState
from hotupgrade_operator.traffic.weights import DesiredTraffic


def desired_traffic(
    wanted: Wanted, decision: Decision, state: UpgradeState
) -> DesiredTraffic | None:
    """None: the routes get back the weights that they had before the upgrade."""
    if wanted.spec.traffic_routing is None:
        return None
    status, target, standings = state.status, decision.target, state.standings
    if state.is_rolling_update or has_third_revision(wanted, status, target, standings):
        return None
    if any(standing is Standing.SUPERSEDED for _, standing in standings):
        return None  # pods of a new image have neither revision: no route would select them
    pods = upgradable(wanted, standings)
    if decision.goal is Goal.ROLL_BACK:
        there = [pod for pod, standing in standings if standing is not Standing.ABSENT]
        if all(pod.revision_label == target.revision for pod in there):
            return None
        return DesiredTraffic(
            target.revision, wanted.target.revision, 0, 0, pods, may_increase=False
        )
    stage = current_stage(wanted, status, target, standings)
    if stage.route is None:
        return None
    may_increase = decision.goal is Goal.UPGRADE
    stable = status.stable_revision
    return DesiredTraffic(stable, target.revision, stage.route, stage.pods, pods, may_increase)


def has_third_revision(
    wanted: Wanted, status: HotUpgradeStatus, target: Target, standings: Standings
) -> bool:
    """Whether pods serve neither the stable nor the new revision, as after an upgrade that was
    replaced by the next. No route selects them, so they go back to the stable revision first."""
    if not changes_routes(wanted.spec):
        return False
    if current_stage(wanted, status, target, standings).route is None:
        return False
    routed = (status.stable_revision, target.revision)
    return any(
        pod.agent is not None and pod.revision not in routed
        for pod, standing in standings
        if standing in (Standing.WAITING, Standing.OTHER)
    )
