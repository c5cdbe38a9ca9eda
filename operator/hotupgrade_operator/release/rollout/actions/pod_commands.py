"""Decides which agents get a command to upgrade, to change a weight, to promote or to roll back.

No more pods get the version than the step allows, so that a bad one gets little traffic. The pauses
between two tries grow, so that a pod does not start a failing process over and over.

A container without room for the second process is enlarged first. The added CPU is removed when the
second process has started, and the added memory when only one process is left.
"""

import hashlib
from itertools import takewhile

from hotupgrade_api.agent_messages import Progress
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.restart import Configuration, Values
from hotupgrade_api.revision import program_of, restart_of
from hotupgrade_operator.objects.kube.timestamps import EPOCH
from hotupgrade_operator.objects.records.image_container import reader_name
from hotupgrade_operator.release.delivery.checks.image_process import awaits_stop_signal
from hotupgrade_operator.release.delivery.checks.table import pod_obstacles
from hotupgrade_operator.release.delivery.data import data_versions
from hotupgrade_operator.release.delivery.hot import stop_first, whole_image
from hotupgrade_operator.release.delivery.partial_plan import PartialPlan
from hotupgrade_operator.release.model.actions import (
    Action,
    AddImageContainer,
    Adopt,
    Enlarge,
    Promote,
    PushTrust,
    RestoreResources,
    RollBack,
    SetPermit,
    SetWeight,
    StartUpgrade,
)
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.delivery import FallbackReason, Obstacles
from hotupgrade_operator.release.model.observation import BEFORE_TRAFFIC, Observation
from hotupgrade_operator.release.model.revisions import STABLE, Target, entry
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted
from hotupgrade_operator.release.pods import room
from hotupgrade_operator.release.pods.rollout_state import (
    Attempt,
    RolloutState,
    RolloutStates,
    must_stop_first,
    stable_target,
    uses_own_program,
)
from hotupgrade_operator.release.pods.second_process import has_two_processes
from hotupgrade_operator.release.rollout.decision import MOVES_PODS, Decision, Goal
from hotupgrade_operator.release.rollout.pace import step_share, steps, surge, traffic

BUSY = (RolloutState.RUNNING, RolloutState.OTHER)
# An obstacle with such a reason may appear only after a pod has got the image hot.
LATE_OBSTACLES = (FallbackReason.REQUIRES_RESTART, FallbackReason.NOT_CAPABLE)
# These pods run the revision, or are on their way to it.
STARTED = (
    RolloutState.RUNNING,
    RolloutState.AWAITING_PROMOTION,
    RolloutState.BOOTED,
    RolloutState.DONE,
)
FIRST_PAUSE_SECONDS, MAX_PAUSE_SECONDS = 10.0, 300.0
STARTABLE = (RolloutState.WAITING, RolloutState.FAILED)


def connect(seen: Observation, rollout_states: RolloutStates) -> list[Action]:
    """These commands must come before others, because an agent obeys only its owner."""
    actions: list[Action] = []
    for pod in rollout_states.present:
        if pod.agent and pod.agent.hot_upgrade_uid != seen.uid:
            actions.append(Adopt(pod))
        if pod.agent and seen.trust not in ("", pod.agent.trust):
            actions.append(PushTrust(pod))
    return actions


def upgrade(wanted: Wanted, target: Target, rollout_states: RolloutStates) -> list[Action]:
    """Upgrades as many pods as the step asks for.

    maxConcurrent limits how many pods start at a time, or with earlyStart how many switch. A
    rollback has no limit. A pod that must stop before others keeps its slot until it can start,
    because the others could not continue without it. For the same reason, a pod that is down comes
    first, and may use the slot of a pod that only waits for its permit.
    """
    share = step_share.current_share(wanted, target, rollout_states)
    is_stepwise = step_share.is_stepwise(wanted, target, rollout_states)
    promotes = steps.window_is_over(wanted) or not is_stepwise
    obstacles = pod_obstacles(wanted, rollout_states)
    free, reserved = _free_slots(wanted, share, rollout_states, obstacles), 0
    awaiting_wave = [
        pod for pod in rollout_states.at(RolloutState.RUNNING) if pod.state is PodState.HOLDING
    ]
    wave = awaiting_wave if promotes else steps.next_wave(wanted, rollout_states, awaiting_wave)
    if wanted.memory.window_started_at == EPOCH:
        wave = [*wave, *steps.in_own_window(wanted, target)]
    switching = {pod.name for pod in (*wave, *rollout_states.at(RolloutState.AWAITING_PROMOTION))}
    # A probation may follow a window that ran out, but not one that a person ended.
    prove = wanted.memory.window_started_at not in ("", EPOCH)
    proven = traffic.proven_ports(target, rollout_states) if promotes else ()
    actions: list[Action] = []
    unused = sum(pod.awaits_permit and not pod.is_down for pod in wanted.pods)
    in_turn = sorted(
        stop_first.in_stop_order(wanted, rollout_states), key=lambda each: not each[0].is_down
    )
    for pod, rollout_state in in_turn:
        slots = free + unused if pod.is_down else free - (reserved if pod.ready else 0)
        if pod.name in switching and (progress := pod.progress):
            promote = Promote(pod, progress.id, target.revision, prove, proven)
            actions += [promote] if promotes else _set_weight(wanted, pod, progress, share)
        elif not _may_start(wanted, pod, rollout_state, target):
            is_late = rollout_state in stop_first.NOT_BEGUN and pod.name not in obstacles
            if is_late and _stop_in_order(wanted):
                reserved += 1
        elif rollout_state is RolloutState.FAILED:  # a retry, which needs no free slot
            if wanted.delivery.may_overlap or pod.name not in obstacles:
                actions += _start(wanted, pod, target, awaits_promotion=is_stepwise)
        elif slots > 0 and pod.name not in obstacles:
            free -= 1
            actions += _start(wanted, pod, target, awaits_promotion=is_stepwise)
    return actions


def roll_back(wanted: Wanted, rollout_states: RolloutStates) -> list[Action]:
    """Rolls all pods back at once; those that stop first then wait for a permit. A blocked pod that
    is not ready is still rolled back hot: it serves no traffic, and a StatefulSet would wait for it
    before it replaces others. That does not apply where a second process could damage data."""
    obstacles = pod_obstacles(wanted, rollout_states)
    stops_first = not wanted.delivery.may_overlap
    # No rolling update removes the rejected image while the rollout is held.
    if wanted.release.holds_rollout and not stops_first:
        obstacles = {name: o for name, o in obstacles.items() if o.reason not in LATE_OBSTACLES}
    actions: list[Action] = []
    for pod, rollout_state in rollout_states:
        target = stable_target(wanted.memory, pod)
        is_blocked = pod.name in obstacles and (pod.ready or stops_first)
        if rollout_state is RolloutState.AWAITING_PROMOTION:
            actions += _complete_stable(pod)
        elif _may_start(wanted, pod, rollout_state, target) and not is_blocked:
            actions += _start(wanted, pod, target, awaits_promotion=False, rolls_back=True)
    return actions


def stop_other_upgrades(wanted: Wanted, decision: Decision) -> list[Action]:
    """Rolls back upgrades to another revision. Upgrades to the stable revision are completed
    instead. An upgrade whose app is leaving its twin continues, because its old process has
    exited."""
    message = f"replaced by version {decision.target.version or decision.target.revision}"
    actions: list[Action] = []
    for pod, progress in decision.rollout_states.upgrades(RolloutState.OTHER):
        if progress.state is PodState.RETURNING or not _may_end_upgrade(decision, pod):
            continue
        if progress.revision == stable_target(wanted.memory, pod).revision:
            actions += _complete_stable(pod)
        elif surge.goes_back_side_by_side(wanted, pod):
            actions.append(Promote(pod, progress.id, progress.revision))
        else:
            actions.append(RollBack(pod, progress.id, progress.revision, message))
    return actions


def permits(wanted: Wanted, decision: Decision) -> list[SetPermit]:
    """No further pod stops while another one tries the version again after a failure."""
    is_upgrade, rollout_states = decision.goal is Goal.UPGRADE, decision.rollout_states
    tries_again = is_upgrade and any(pod.recovery for pod in rollout_states.at(RolloutState.FAILED))
    continues = decision.goal in MOVES_PODS and not (decision.is_rolling_update or tries_again)
    wave = step_share.wave_size(wanted.spec, len(wanted.pods)) if continues else 0
    if continues and is_upgrade and _stop_in_order(wanted):
        rollout_states = _without_displaced_pods(wanted, decision.target, rollout_states)
    return stop_first.permits(wanted, PartialPlan(decision.target, rollout_states, ()), wave)


def with_readers(commands: list[Action]) -> list[Action]:
    """Delays each command until an ephemeral container has read the current values of the
    ConfigMaps and Secrets for it, and adds that container."""
    actions = list[Action]()
    for each in commands:
        if not (
            isinstance(each, StartUpgrade | Enlarge)
            and each.configuration
            and each.configuration.settings
        ):
            actions.append(each)
            continue
        pod, settings = each.pod, each.configuration.settings
        name = reader_name(each.target.revision) + settings
        reader = pod.image_container(name)
        if reader is None and not pod.image_container_error:
            actions.append(AddImageContainer(pod, name, pod.first_image, "", settings=settings))
        elif reader is not None and reader.passed:
            actions.append(each)
    return actions


def restore_resources(
    wanted: Wanted, actions: list[Action], rollout_states: RolloutStates
) -> list[RestoreResources]:
    """Shrinks each enlarged container that gets no second process in this plan."""
    begins = {each.pod.name for each in actions if isinstance(each, StartUpgrade | Enlarge)}
    found = list[RestoreResources]()
    for pod, rollout_state in rollout_states:
        if pod.enlargement is None or pod.name in begins or room.stays_enlarged(pod, wanted.spec):
            continue
        if not pod.responds or pod.is_shutting_down:
            continue
        refused = pod.not_enlarged_reason if rollout_state is RolloutState.WAITING else ""
        if not (has_two_processes(pod) or room.needs_added_memory(pod)):
            found.append(RestoreResources(pod, refused))
        elif pod.enlargement.cpu and pod.state not in BEFORE_TRAFFIC:
            found.append(RestoreResources(pod, refused, keeps_memory=True))
    return found


def _without_displaced_pods(
    wanted: Wanted, target: Target, rollout_states: RolloutStates
) -> RolloutStates:
    """Leaves out pods whose turn has come, but whose slot a later pod took before they were
    created. The later pod must not wait for them, because they wait for its slot."""
    share = step_share.current_share(wanted, target, rollout_states)
    if _free_slots(wanted, share, rollout_states, pod_obstacles(wanted, rollout_states)) > 0:
        return rollout_states
    first = takewhile(
        lambda each: each[1] not in BUSY, stop_first.in_stop_order(wanted, rollout_states)
    )
    without_slot = {
        pod.name for pod, rollout_state in first if rollout_state is RolloutState.WAITING
    }
    return rollout_states.where(lambda pod: pod.name not in without_slot)


def _may_end_upgrade(decision: Decision, pod: AssessedPod) -> bool:
    """In a halt, a version that still starts may yet become healthy. A StatefulSet's rollout would
    wait forever for a pod that has withdrawn for its stop, if the hold has ended meanwhile."""
    if decision.goal is Goal.WAIT:
        return decision.waits_for_rollout and pod.is_withdrawn_but_running
    return not (decision.goal is Goal.HALT and pod.is_starting)


def _complete_stable(pod: AssessedPod) -> list[Promote]:
    """A revision can become stable while a pod that has begun its upgrade is absent, as during a
    reboot. That pod would wait forever for a promotion, and get no other version."""
    held = pod.upgrade_in(PodState.HOLDING)
    return [Promote(pod, held.id, held.revision)] if held else []


def _stop_in_order(wanted: Wanted) -> bool:
    return wanted.delivery.rules.is_ordered and not wanted.delivery.may_overlap


def _free_slots(
    wanted: Wanted, share: step_share.StepShare, rollout_states: RolloutStates, obstacles: Obstacles
) -> int:
    """Returns how many more pods may start now. A pod that stopped responding during its upgrade
    counts as started: the upgrade may still go on."""
    maximum = len(rollout_states.without(RolloutState.ABSENT)) - len(obstacles)
    at_once = wanted.memory.going_back or wanted.spec.strategy.early_start is not None
    if not (at_once or stop_first.stop_together(wanted)):
        maximum = step_share.wave_size(wanted.spec, maximum)
    lost = len(step_share.lost_in_flight(wanted.memory, rollout_states))
    return (
        min(maximum - rollout_states.number(*BUSY), share.pods - rollout_states.number(*STARTED))
        - lost
    )


def _set_weight(
    wanted: Wanted, pod: AssessedPod, progress: Progress, share: step_share.StepShare
) -> list[SetWeight]:
    """A pod whose old process was drained stays at weight 100."""
    drains = not progress.turn and traffic.must_drain(wanted, pod, progress, share)
    if progress.retired or (progress.weight == share.weight and not drains):
        return []
    return [SetWeight(pod, progress.id, progress.revision, share.weight, retire=drains)]


def _may_start(
    wanted: Wanted, pod: AssessedPod, rollout_state: RolloutState, target: Target
) -> bool:
    """A pod tries again, after longer and longer pauses, if its launcher lacked resources, or if it
    failed to get the stable revision. Any other failure rejects the revision."""
    if rollout_state not in STARTABLE or awaits_stop_signal(wanted.image_facts, pod):
        return False
    if data_versions.is_outdated(wanted, pod, target):
        return False
    tries = Attempt(wanted, target).tries_of(pod)
    if rollout_state is RolloutState.WAITING:
        return not tries or must_stop_first(pod) or _has_backed_off(wanted, pod, tries)
    to_stable = stable_target(wanted.memory, pod).revision == target.revision
    return to_stable and _has_backed_off(wanted, pod, tries)


def _start(
    wanted: Wanted,
    pod: AssessedPod,
    target: Target,
    *,
    awaits_promotion: bool,
    rolls_back: bool = False,
) -> list[Action]:
    """Starts the upgrade of a pod, or enlarges its container first, or lets it wait."""
    config, asked = _configuration(wanted, pod, target, rolls_back=rolls_back), pod.enlargement
    if room.can_enlarge(pod, wanted.spec):
        if asked is not None and not pod.is_enlarged:
            return [Enlarge(pod, target, asked.limit_bytes, asked.millicores, config)]
        if asked is None and pod.resizing:  # the launcher may still report the last upgrade's limit
            return []
        if any(limits := room.limits_to_add(pod, wanted.spec)):
            return [Enlarge(pod, target, *limits, config)]
    attempt = Attempt(wanted, target)
    command_id = attempt.command_id(attempt.tries_of(pod))
    stop = stop_first.options(wanted, pod, target)
    return [StartUpgrade(pod, command_id, target, awaits_promotion, config, stop)]


def _configuration(
    wanted: Wanted, pod: AssessedPod, target: Target, *, rolls_back: bool
) -> Configuration | None:
    """Returns the configuration for an upgrade's command, or None if the new process needs no other
    variables than its container has."""
    memory, workload, app = wanted.memory, wanted.seen.workload, wanted.app
    restart, revision, hold = memory.restart, target.revision, workload.hold.record
    reads_volumes = wanted.release is Release.NAMED and pod.record.mounts_objects
    if not (restart.number or reads_volumes):
        return None
    current = {name: app.environment.values.get(name) for name in restart.variables}
    variables = {name: value for name, value in current.items() if value is not None}
    written = hold.good_settings.env if hold and hold.good_settings else {}
    good = variables | {n: v.replace("$$", "$") for n, v in written.items() if n in variables}
    own = uses_own_program(pod, revision, target.image)
    is_restart = (restart_of(revision), program_of(revision)) == (restart.number, restart.program)
    if restart.number and is_restart:
        others = workload.objects_of_others(wanted.spec.container)
        # A workload of a custom kind has no template that shows which objects it uses.
        reads = workload.objects.get(app.name) or others or not app.name
        reads = reads and not whole_image.reads_settings_itself(wanted, pod, target)
        # Each attempt reads the values again.
        name = hashlib.sha256(f"{wanted.seen.uid} {revision} {memory.attempt}".encode())
        return Configuration(
            values=Values.READ,
            settings=name.hexdigest()[:16] if reads else "",
            own_program=own,
            variables=variables,
            expected=good,
            unchanged=others,
        )
    # The new values may have caused the failure. In a rolling update, the old pods would keep their
    # values too.
    restores = rolls_back if reads_volumes else restart_of(pod.committed_revision)
    if restores and _runs_failed_revision(wanted, pod):
        return Configuration(values=Values.RESTORE, own_program=own, variables=good)
    values = Values.MOUNTED if reads_volumes else Values.KEEP
    return Configuration(values=values, own_program=own, variables=good, expected=good)


def _has_backed_off(wanted: Wanted, pod: AssessedPod, tries: int) -> bool:
    if pod.agent is None or pod.progress is None:
        return False
    pause = min(FIRST_PAUSE_SECONDS * 2 ** min(max(tries - 1, 0), 10), MAX_PAUSE_SECONDS)
    return bool((pod.agent.clock or wanted.now.timestamp()) - pod.progress.finished_at >= pause)


def _runs_failed_revision(wanted: Wanted, pod: AssessedPod) -> bool:
    running = pod.committed_revision
    known = entry(wanted.memory, running)
    # `undo` is about the version. Going back to its values could bring back an old password.
    is_good = known is not None and (known.result == STABLE or known.reason == Reason.UNDONE)
    return running != wanted.memory.stable_revision and not is_good
