"""Phase 5 of a plan: decides the actions on the workload and its pods.

The actions on one pod run in the order of this list, and so do those on the workload.
"""

from collections.abc import Sequence

from hotupgrade_operator.release.delivery.data import failed_start
from hotupgrade_operator.release.delivery.hot import (
    image_check,
    image_copy,
    init_runs,
    stop_first,
    whole_image,
)
from hotupgrade_operator.release.delivery.partial_plan import PartialPlan
from hotupgrade_operator.release.delivery.replace import (
    missed_injection,
    own_rollout,
    rolling,
    rolling_in_steps,
)
from hotupgrade_operator.release.model.actions import Action, SetPermit, StartRollingUpdate
from hotupgrade_operator.release.model.features import DesiredTraffic
from hotupgrade_operator.release.model.revisions import Target, stable
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.rollout_state import RolloutStates, find_rollout_states
from hotupgrade_operator.release.rollout.actions import (
    end_of_hold,
    pod_commands,
    source_actions,
    tracks,
)
from hotupgrade_operator.release.rollout.decision import (
    AFTER_REJECTION,
    MOVES_PODS,
    Decision,
    Goal,
    needs_new_pods,
)
from hotupgrade_operator.release.rollout.pace import starts, surge, turns
from hotupgrade_operator.release.rollout.pace.step_share import current_share
from hotupgrade_operator.release.wanted import injection


def list_actions(
    wanted: Wanted, decision: Decision, traffic: DesiredTraffic | None
) -> tuple[Action, ...]:
    goal, target, rollout_states = decision.goal, decision.target, decision.rollout_states
    # 1. Agents learn their owner, and end upgrades to another revision.
    actions = pod_commands.connect(wanted.seen, rollout_states)
    actions += pod_commands.stop_other_upgrades(wanted, decision)
    # 2. The workload replaces pods.
    actions += _rolling_update(wanted, decision)
    actions += missed_injection.attachments(wanted)
    # 3. Pods are upgraded hot or rolled back, as far as the route is ready for that.
    if goal is Goal.UPGRADE and not decision.in_steps:
        actions += _upgrade(wanted, target, rollout_states)
    elif goal is Goal.ROLL_BACK:
        commands = pod_commands.with_readers(pod_commands.roll_back(wanted, rollout_states))
        actions += surge.limit_surge(wanted, rollout_states, commands)
    actions += pod_commands.permits(wanted, decision)
    actions += stop_first.peer_reports(wanted)
    actions, leaving = tracks.withhold(wanted, traffic, actions)
    actions += turns.grant_turns(wanted, actions)
    # 4. The rollout's hold begins, ends or reports, and a step replaces pods.
    actions += own_rollout.actions(wanted)
    replaced = _replaced_pods(wanted, decision, traffic)
    actions += end_of_hold.actions(wanted, decision, replaced)
    if decision.in_steps and goal in MOVES_PODS and replaced == wanted.seen.workload.hold.replaced:
        actions += rolling_in_steps.actions(wanted, target)
    # 5. Pods get the containers, files and labels that their upgrades need.
    actions += image_check.actions(wanted)
    actions += image_copy.actions(wanted, rollout_states)
    actions += whole_image.actions(wanted, PartialPlan(target, rollout_states, (*actions,)))
    actions += init_runs.actions(wanted, rollout_states)
    actions += pod_commands.restore_resources(wanted, actions, rollout_states)
    actions += injection.stuck_pod_deletions(wanted)
    actions += source_actions.for_pods(wanted, goal)
    actions += tracks.publish_revisions(wanted, rollout_states, traffic, leaving)
    if not wanted.delivery.may_overlap or wanted.seen.workload.hold.touched.revision:
        return _for_stop_first(wanted, goal, PartialPlan(target, rollout_states, (*actions,)))
    return tuple(actions)


def _rolling_update(wanted: Wanted, decision: Decision) -> Sequence[Action]:
    goal, fallback = decision.goal, decision.fallback
    if fallback is None:
        for_tag = [] if goal in AFTER_REJECTION else rolling.after_moved_tag(wanted)
        return [*for_tag, *source_actions.for_workload(wanted)]
    may_replace = goal in MOVES_PODS or needs_new_pods(wanted, goal)
    is_due = may_replace and fallback.state is rolling.Replacement.DUE
    return [fallback.single or StartRollingUpdate(fallback.token)] if is_due else []


def _upgrade(wanted: Wanted, target: Target, rollout_states: RolloutStates) -> list[Action]:
    """Pods with a third revision go back to the stable one first: no route selects them."""
    if tracks.has_third_revision(wanted, target, rollout_states):
        before = stable(wanted.memory)
        commands = pod_commands.upgrade(wanted, before, find_rollout_states(wanted, before))
    else:
        commands = pod_commands.upgrade(wanted, target, rollout_states)
    commands = pod_commands.with_readers(
        init_runs.limit_to_first_pod(wanted, rollout_states, commands)
    )
    commands = image_copy.with_copiers(wanted, target, commands)
    commands = [
        action for each in commands for action in whole_image.order_after_check(wanted, each)
    ]
    weight = current_share(wanted, target, rollout_states).weight if commands else 100
    return starts.pace_starts(wanted, surge.limit_surge(wanted, rollout_states, commands, weight))


def _replaced_pods(wanted: Wanted, decision: Decision, traffic: DesiredTraffic | None) -> int:
    """Returns how many pods are to be created with the image of the hold."""
    before, rollout_states = wanted.seen.workload.hold.replaced, decision.rollout_states
    if decision.goal in (Goal.WAIT, Goal.KEEP):
        return before
    share = current_share(wanted, decision.target, rollout_states) if decision.in_steps else None
    if (
        share is None
        or not share.replicas
        or rolling_in_steps.pods_to_roll_back(wanted, decision.target)
    ):
        return 0
    if traffic and traffic.weight < 100 and not tracks.are_tracks_separated(wanted.seen, traffic):
        return before
    if wanted.seen.workload.replicas is None and before > share.pods:
        return before  # the pods of a DaemonSet were counted, and some are being replaced
    found = rolling_in_steps.obstacles(wanted, rollout_states)
    is_due = any(rolling.justifies_rolling_update(wanted, each) for each in found)
    return share.pods if before or is_due else 0


def _for_stop_first(wanted: Wanted, goal: Goal, partial_plan: PartialPlan) -> tuple[Action, ...]:
    """Failed pods are deleted before the hold ends, and after the version is stored."""
    rolls = partial_plan.starts_rolling_update
    failed = failed_start.replacements(wanted, goes_back=goal is Goal.ROLL_BACK, rolls=rolls)
    # No pod stops for a hot upgrade if the workload replaces it anyway.
    kept = (each for each in partial_plan.actions if not (rolls and isinstance(each, SetPermit)))
    return *failed, *(init_runs.with_app_image(wanted, each) for each in kept)
