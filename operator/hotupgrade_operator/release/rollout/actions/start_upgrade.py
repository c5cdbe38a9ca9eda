"""Decides the command that starts one pod's upgrade, what the pod needs first, and when it is tried
again. The pauses grow, so that a pod does not start a process that fails without end.

With spec.handoff.resources Resize, a container gets memory for the second process first, and loses
it when one process is left. If it cannot be enlarged, the upgrade starts only if there is room.
"""

import hashlib

from hotupgrade_api.restart import Configuration, Values
from hotupgrade_api.revision import program_of, restart_of
from hotupgrade_operator.objects.records.image_container import reader_name
from hotupgrade_operator.release.delivery.checks.image_process import awaits_stop_signal
from hotupgrade_operator.release.delivery.data import data_versions
from hotupgrade_operator.release.delivery.hot import stop_first, whole_image
from hotupgrade_operator.release.model.actions import (
    Action,
    AddImageContainer,
    Enlarge,
    GiveBack,
    StartUpgrade,
)
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.revisions import STABLE, Target, entry
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.second_process import can_enlarge, has_two_processes
from hotupgrade_operator.release.pods.standing import (
    Attempt,
    Standing,
    Standings,
    must_stop_first,
    stable_target,
    uses_own_program,
)

FIRST_PAUSE_SECONDS, MOST_PAUSE_SECONDS = 10.0, 300.0
STARTABLE = (Standing.WAITING, Standing.FAILED)


def may_start(wanted: Wanted, pod: AssessedPod, standing: Standing, target: Target) -> bool:
    """A pod tries again, after longer and longer pauses, if its launcher lacked resources, or if it
    failed to get the stable revision. Any other failure rejects the revision."""
    if standing not in STARTABLE or awaits_stop_signal(wanted.image_facts, pod):
        return False
    if data_versions.is_outdated(wanted, pod, target):
        return False
    tries = Attempt(wanted, target).tries_of(pod)
    if standing is Standing.WAITING:
        return not tries or must_stop_first(pod) or _has_paused(wanted, pod, tries)
    to_stable = stable_target(wanted.memory, pod).revision == target.revision
    return to_stable and _has_paused(wanted, pod, tries)


def start(wanted: Wanted, pod: AssessedPod, target: Target, *, holds_process: bool) -> list[Action]:
    """Starts the upgrade of a pod, or enlarges its container first, or lets it wait."""
    if can_enlarge(pod, wanted.spec.handoff) and not pod.is_enlarged:
        if pod.enlargement is not None:
            return [Enlarge(pod, target, pod.enlargement.limit_bytes)]
        if pod.resizing:  # after the last upgrade: the launcher may report an outdated limit
            return []
        if pod.headroom is not None and pod.headroom.enough > pod.headroom.limit:
            return [Enlarge(pod, target, pod.headroom.enough)]
    this = Attempt(wanted, target)
    command_id = this.command_id(this.tries_of(pod))
    given, stop = _configuration(wanted, pod, target), stop_first.options(wanted, pod, target)
    return [StartUpgrade(pod, command_id, target, holds_process, given, stop)]


def give_back(actions: list[Action], standings: Standings) -> list[GiveBack]:
    """Shrinks each enlarged container that has one process, and gets no second one in this plan."""
    begins = {each.pod.name for each in actions if isinstance(each, StartUpgrade | Enlarge)}
    return [
        GiveBack(pod, pod.not_enlarged if standing is Standing.WAITING else "")
        for pod, standing in standings
        if pod.enlargement is not None and pod.name not in begins
        if pod.responds and not pod.is_ending and not has_two_processes(pod)
    ]


def with_readers(commands: list[Action]) -> list[Action]:
    """A pod gets its command when a container has read today's values for it."""
    actions = list[Action]()
    for each in commands:
        if not (
            isinstance(each, StartUpgrade) and each.configuration and each.configuration.settings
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


def _configuration(wanted: Wanted, pod: AssessedPod, target: Target) -> Configuration | None:
    """Returns the configuration for an upgrade's command, or None before the first restart."""
    memory, workload, app = wanted.memory, wanted.seen.workload, wanted.app
    restart, revision, hold = memory.restart, target.revision, workload.hold.record
    if not restart.number:
        return None
    today = {name: app.environment.values.get(name) for name in restart.variables}
    variables = {name: value for name, value in today.items() if value is not None}
    written = hold.good_settings.env if hold and hold.good_settings else {}
    good = variables | {n: v.replace("$$", "$") for n, v in written.items() if n in variables}
    own = uses_own_program(pod, revision, target.image)
    if (restart_of(revision), program_of(revision)) == (restart.number, restart.program):
        others = workload.objects_of_others(wanted.spec.container)
        # A workload of a custom kind has no template that tells.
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
    if _runs_failed_restart(wanted, pod):
        return Configuration(values=Values.RESTORE, own_program=own, variables=good)
    return Configuration(own_program=own, variables=good, expected=good)


def _has_paused(wanted: Wanted, pod: AssessedPod, tries: int) -> bool:
    if pod.agent is None or pod.progress is None:
        return False
    pause = min(FIRST_PAUSE_SECONDS * 2 ** min(max(tries - 1, 0), 10), MOST_PAUSE_SECONDS)
    return bool((pod.agent.clock or wanted.now.timestamp()) - pod.progress.finished_at >= pause)


def _runs_failed_restart(wanted: Wanted, pod: AssessedPod) -> bool:
    running = pod.committed_revision
    known = entry(wanted.memory, running)
    # `undo` is about the version. Going back to its values could bring back an old password.
    is_good = known is not None and (known.result == STABLE or known.reason == Reason.UNDONE)
    return bool(restart_of(running)) and running != wanted.memory.stable_revision and not is_good
