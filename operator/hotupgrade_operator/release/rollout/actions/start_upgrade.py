"""Decides the command that starts one pod's upgrade, and when it is tried again.

The pauses grow, so that a pod does not start a process that fails without end.
"""

import hashlib
from datetime import datetime

from hotupgrade_api.restart import Configuration, Values
from hotupgrade_api.revision import program_of, restart_of
from hotupgrade_operator.objects.records.image_container import reader_name
from hotupgrade_operator.release.delivery.checks.image_process import awaits_stop_signal
from hotupgrade_operator.release.delivery.data import data_versions
from hotupgrade_operator.release.delivery.hot import keeper, stop_first
from hotupgrade_operator.release.model.actions import Action, AddImageContainer, StartUpgrade
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.revisions import STABLE, Target, entry
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.standing import (
    Standing,
    attempt,
    must_stop_first,
    stable_target,
    uses_own_program,
)

FIRST_PAUSE_SECONDS, MOST_PAUSE_SECONDS = 10.0, 300.0
STARTABLE = (Standing.WAITING, Standing.FAILED)


def start(wanted: Wanted, pod: AssessedPod, target: Target, holds_process: bool) -> StartUpgrade:
    this = attempt(wanted.seen, wanted.memory, target)
    given = configuration(wanted, pod, target)
    stop = stop_first.options(wanted, pod, target)
    return StartUpgrade(
        pod, this.command_id(this.tries_of(pod)), target, holds_process, given, stop
    )


def may_start(
    wanted: Wanted, pod: AssessedPod, standing: Standing, target: Target, now: datetime
) -> bool:
    """A pod tries again, after longer and longer pauses, if its launcher lacked resources, or if it
    failed to get the stable revision. Any other failure rejects the revision."""
    if standing not in STARTABLE or awaits_stop_signal(wanted.image_facts, pod):
        return False
    if data_versions.is_outdated(wanted, pod, target):
        return False
    tries = attempt(wanted.seen, wanted.memory, target).tries_of(pod)
    if standing is Standing.WAITING:
        return not tries or must_stop_first(pod) or _has_paused(pod, tries, now)
    to_stable = stable_target(wanted.memory, pod).revision == target.revision
    return to_stable and _has_paused(pod, tries, now)


def configuration(wanted: Wanted, pod: AssessedPod, target: Target) -> Configuration | None:
    """Returns the configuration for an upgrade's command, or None before the first restart."""
    memory = wanted.memory
    restart, revision = memory.restart, target.revision
    if not restart.number:
        return None
    app, hold = wanted.app, wanted.seen.workload.hold.record
    values = app.environment.values
    today = {name: values.get(name) for name in restart.variables}
    variables = {name: value for name, value in today.items() if value is not None}
    written = hold.good_settings.env if hold and hold.good_settings else {}
    good = variables | {n: v.replace("$$", "$") for n, v in written.items() if n in variables}
    own = uses_own_program(pod, revision, target.image)
    if (restart_of(revision), program_of(revision)) == (restart.number, restart.program):
        others = wanted.seen.workload.objects_of_others(wanted.spec.container)
        # A workload of a custom kind has no template that tells.
        reads = wanted.seen.workload.objects.get(app.name) or others or not app.name
        reads = reads and not keeper.reads_settings_itself(wanted, pod, target)
        return Configuration(
            values=Values.READ,
            settings=_settings_name(wanted.seen, memory, revision) if reads else "",
            own_program=own,
            variables=variables,
            expected=good,
            unchanged=others,
        )
    if _runs_failed_restart(pod, memory):
        return Configuration(values=Values.RESTORE, own_program=own, variables=good)
    return Configuration(own_program=own, variables=good, expected=good)


def with_readers(commands: list[Action]) -> list[Action]:
    """A pod gets its command when a container has read today's values for it."""
    actions = list[Action]()
    for action in commands:
        given = action.configuration if isinstance(action, StartUpgrade) else None
        if not isinstance(action, StartUpgrade) or given is None or not given.settings:
            actions.append(action)
            continue
        pod, name = action.pod, reader_name(action.target.revision) + given.settings
        reader = pod.image_container(name)
        if reader is None and not pod.image_container_error:
            actions.append(
                AddImageContainer(pod, name, pod.first_image, "", settings=given.settings)
            )
        elif reader is not None and reader.passed:
            actions.append(action)
    return actions


def _has_paused(pod: AssessedPod, tries: int, now: datetime) -> bool:
    agent, progress = pod.agent, pod.progress
    if agent is None or progress is None:
        return False
    pause = min(FIRST_PAUSE_SECONDS * 2 ** min(max(tries - 1, 0), 10), MOST_PAUSE_SECONDS)
    return bool((agent.clock or now.timestamp()) - progress.finished_at >= pause)


def _runs_failed_restart(pod: AssessedPod, memory: Memory) -> bool:
    running = pod.committed_revision
    known = entry(memory, running)
    # `undo` is about the version. Going back to its values could bring back an old password.
    is_good = known is not None and (known.result == STABLE or known.reason == Reason.UNDONE)
    return bool(restart_of(running)) and running != memory.stable_revision and not is_good


def _settings_name(seen: Observation, memory: Memory, revision: str) -> str:
    """Each attempt reads the values again."""
    return hashlib.sha256(f"{seen.uid} {revision} {memory.attempt}".encode()).hexdigest()[:16]
