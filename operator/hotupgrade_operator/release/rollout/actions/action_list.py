"""Phase 6 of a plan: decides the actions on the workload and its pods.

The actions on one pod run in the order of this list, and so do those on the workload.
"""

from collections.abc import Mapping, Set
from datetime import datetime

from hotupgrade_operator.release.delivery.data import failed_start, named_version
from hotupgrade_operator.release.delivery.hot import init_runs, stop_first
from hotupgrade_operator.release.delivery.hot.scopes import HOT_WAYS
from hotupgrade_operator.release.delivery.plan_so_far import PlanSoFar
from hotupgrade_operator.release.delivery.replace import own_rollout, rolling_in_steps
from hotupgrade_operator.release.delivery.replace.missed_injection import attachments
from hotupgrade_operator.release.delivery.replace.rolling import (
    Replacement,
    after_moved_tag,
    is_reason,
)
from hotupgrade_operator.release.model.actions import (
    Action,
    Adopt,
    PodAction,
    PublishRevision,
    PushTrust,
    SetPermit,
    StartRollingUpdate,
)
from hotupgrade_operator.release.model.features import DesiredTraffic
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.resolution import PullingInNewPod
from hotupgrade_operator.release.model.revisions import stable
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.standing import Standing, Standings, find_standings
from hotupgrade_operator.release.rollout.actions import (
    end_of_hold,
    pod_commands,
    resizes,
    source_actions,
    tracks,
)
from hotupgrade_operator.release.rollout.actions.start_upgrade import with_readers
from hotupgrade_operator.release.rollout.decision import (
    AFTER_REJECTION,
    MOVES_PODS,
    Decision,
    Goal,
    UpgradeState,
)
from hotupgrade_operator.release.rollout.pace import route_state, surge, turns
from hotupgrade_operator.release.rollout.pace.step_share import current_share, wave_size
from hotupgrade_operator.release.wanted import injection


def list_actions(
    wanted: Wanted,
    decision: Decision,
    state: UpgradeState,
    traffic: DesiredTraffic | None,
    now: datetime,
) -> tuple[Action, ...]:
    goal, target = decision.goal, decision.target
    fallback = state.fallback
    # 1. Agents learn their owner, and end upgrades to another revision.
    actions: list[Action] = [*_connect_agents(wanted.seen, state.standings)]
    others = state.standings.where(lambda pod: _may_end_upgrade(decision, pod))
    actions += pod_commands.stop_other_upgrades(wanted, target, others)
    # 2. The workload replaces pods.
    needs_pods = isinstance(wanted.resolution, PullingInNewPod) or decision.needs_plain_pods
    may_replace = goal in MOVES_PODS or needs_pods
    if may_replace and fallback is not None and fallback.state is Replacement.DUE:
        actions.append(fallback.single or StartRollingUpdate(fallback.token))
    elif goal not in AFTER_REJECTION and fallback is None:
        actions += after_moved_tag(wanted)
    if fallback is None:
        actions += source_actions.for_workload(wanted, now)
    actions += attachments(wanted, now)
    # 3. Pods are upgraded hot or rolled back, as far as the route is ready for that.
    if goal is Goal.UPGRADE and not state.in_steps:
        commands = _upgrade(wanted, decision, state, now)
        commands = with_readers(init_runs.one_pod_first(wanted, state.standings, commands))
        for way in HOT_WAYS.values():
            commands = way.prepare(wanted, target, commands)
        weight = current_share(wanted, target, state.standings).weight if commands else 100
        actions += surge.limited(wanted, state.standings, commands, weight)
    elif goal is Goal.ROLL_BACK:
        commands = with_readers([*pod_commands.roll_back(wanted, state.standings, now)])
        actions += surge.limited(wanted, state.standings, commands)
    actions += _permits(wanted, decision, state, now)
    actions += stop_first.peer_reports(wanted)
    waiting = tracks.too_early(wanted, traffic, actions)
    withheld = set(map(id, waiting))
    actions = [each for each in actions if id(each) not in withheld]
    actions += turns.given(wanted, actions)
    # 4. The rollout's hold begins, ends or reports, and a step replaces pods.
    actions += own_rollout.actions(wanted)
    replaced = _replaced_pods(wanted, decision, state, traffic, now)
    actions += end_of_hold.actions(wanted, decision, state, replaced, now)
    is_written = replaced == wanted.seen.workload.hold.replaced
    if state.in_steps and is_written and goal in MOVES_PODS:
        actions += rolling_in_steps.actions(wanted, target)
    # 5. Pods get the containers, files and labels that their upgrades need.
    for way in HOT_WAYS.values():
        actions += way.actions(wanted, PlanSoFar(target, state.standings, (*actions,)), now)
    actions += init_runs.actions(wanted, PlanSoFar(target, state.standings, ()))
    actions += resizes.give_back(actions, state.standings)
    actions += injection.stuck_pod_deletions(wanted)
    actions += source_actions.for_pods(wanted, goal)
    labels = tracks.labels(wanted, traffic, waiting)
    keep = route_state.pods_that_keep_their_label(wanted.seen, traffic, labels)
    actions += _publish_revisions(wanted, state.standings, labels, keep)
    if not wanted.delivery.may_overlap or wanted.seen.workload.hold.touched.revision:
        so_far = PlanSoFar(target, state.standings, (*actions,))
        actions = _for_stop_first(wanted, goal, so_far, now)
    return tuple(actions)


def _may_end_upgrade(decision: Decision, pod: AssessedPod) -> bool:
    """In a halt, a version that still starts may yet become healthy. A StatefulSet's rollout would
    wait forever for a pod that has withdrawn for its stop, if the hold has ended meanwhile."""
    if decision.goal is Goal.WAIT:
        return decision.waits_for_rollout and pod.has_only_withdrawn
    return not (decision.goal is Goal.HALT and pod.is_starting)


def _for_stop_first(wanted: Wanted, goal: Goal, so_far: PlanSoFar, now: datetime) -> list[Action]:
    """Failed pods are deleted before the hold ends, and after the version is stored."""
    actions = so_far.actions
    rolls, goes_back = so_far.rolls, goal is Goal.ROLL_BACK
    failed = failed_start.replacements(wanted, goes_back=goes_back, rolls=rolls)
    # No pod stops for a hot upgrade if the workload replaces it anyway.
    kept = (each for each in actions if not (rolls and isinstance(each, SetPermit)))
    return [*failed, *(init_runs.with_app_image(wanted, each) for each in kept)]


def _upgrade(
    wanted: Wanted, decision: Decision, state: UpgradeState, now: datetime
) -> list[Action]:
    """Pods with a third revision go back to the stable one first: no route selects them."""
    target, standings = decision.target, state.standings
    if tracks.has_third_revision(wanted, target, standings):
        target = stable(wanted.memory)
        standings = find_standings(wanted, target)
    return [*pod_commands.upgrade(wanted, target, standings, now)]


def _replaced_pods(
    wanted: Wanted,
    decision: Decision,
    state: UpgradeState,
    traffic: DesiredTraffic | None,
    now: datetime,
) -> int:
    """Returns how many pods are to be created with the image of the hold."""
    before, memory, standings = wanted.seen.workload.hold.replaced, wanted.memory, state.standings
    if decision.goal in (Goal.WAIT, Goal.KEEP):
        return before
    share = current_share(wanted, decision.target, standings) if state.in_steps else None
    if share is None or not share.replicas or rolling_in_steps.strays(wanted, decision.target):
        return 0
    if traffic and traffic.weight < 100 and not route_state.are_apart(wanted.seen, traffic):
        return before
    if wanted.seen.workload.replicas is None and before > share.pods:
        return before  # the pods of a DaemonSet were counted, and some are being replaced
    found = rolling_in_steps.obstacles(wanted, standings)
    return share.pods if before or any(is_reason(e, memory, False, now) for e in found) else 0


def _permits(
    wanted: Wanted, decision: Decision, state: UpgradeState, now: datetime
) -> list[SetPermit]:
    goes_on = decision.goal in MOVES_PODS and not state.is_rolling_update
    if decision.goal is Goal.UPGRADE and any(
        pod.recovery and where is Standing.FAILED for pod, where in state.standings
    ):
        goes_on = False  # the version is tried again there
    wave = wave_size(wanted.spec, len(wanted.pods)) if goes_on else 0
    target, standings = decision.target, state.standings
    if goes_on and decision.goal is Goal.UPGRADE:
        standings = pod_commands.without_displaced_pods(wanted, target, standings)
    return stop_first.permits(wanted, PlanSoFar(target, standings, ()), wave, now)


def _connect_agents(seen: Observation, standings: Standings) -> list[PodAction]:
    """These commands must come before others, because an agent obeys only its owner."""
    actions: list[PodAction] = []
    for pod, standing in standings:
        if pod.agent is None or standing is Standing.ABSENT:
            continue
        if pod.agent.hot_upgrade_uid != seen.uid:
            actions.append(Adopt(pod))
        if seen.trust and pod.agent.trust != seen.trust:
            actions.append(PushTrust(pod))
    return actions


def _publish_revisions(
    wanted: Wanted, standings: Standings, labels: Mapping[str, str], keep: Set[str]
) -> list[PodAction]:
    """Labels each pod with what it runs, except those in `keep`: a route selects by their label."""
    actions: list[PodAction] = []
    for pod, standing in standings:
        agent = pod.agent
        if agent is None or not pod.responds or standing is Standing.ABSENT or pod.name in keep:
            continue
        # With its permit to stop, a pod has got the next image.
        last = agent.revision if agent.revision and not pod.is_down else agent.committed_revision
        image = None if pod.is_stopping_first else wanted.image_to_publish(pod, last)
        has = (pod.revision_label, pod.version_annotation)
        named = named_version.version_to_publish(wanted, pod, last)
        if (image, named) != (None, None) or (labels[pod.name], agent.version) != has:
            actions.append(PublishRevision(pod, labels[pod.name], agent.version, image, named))
    return actions
