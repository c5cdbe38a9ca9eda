"""What a restart means for each pod: whether it has it already, whether it can get it hot, and
which variables its new process gets."""

import hashlib
from dataclasses import replace

import msgspec

from hotupgrade_api.agent_messages import AgentStatus
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.restart import Configuration, Values
from hotupgrade_api.revision import program_of, restart_of
from hotupgrade_operator.admission.watched_objects import watched_kinds
from hotupgrade_operator.delivery.table import delivery, facts_of
from hotupgrade_operator.kube.image_container import PREFIX
from hotupgrade_operator.model.actions import Action, AddImageContainer, StartUpgrade
from hotupgrade_operator.model.condition import Reason
from hotupgrade_operator.model.observation import Observation, PodObservation
from hotupgrade_operator.model.revisions import STABLE, Target, entry, is_rejected, wanted_revision
from hotupgrade_operator.model.standing import has_restart
from hotupgrade_operator.validation.image_source import NO_PERMISSION

READER = f"{PREFIX}settings-"  # begins the name of the container that reads the values
# Kubernetes never removes one, and their results share 12 KiB.
MOST_CONTAINERS = 100
UNWATCHED = "it was created before spec.restartOn, and would miss the next change"


def mark(seen: Observation) -> Observation:
    """A pod that was created after a restart runs its revision. One that cannot get the restart hot
    is not hot capable, so that a rolling update replaces it."""
    status = seen.status
    if not status.restart.number:
        return seen
    wanted = wanted_revision(seen.spec.artifact, status)
    if seen.refusal is not None:
        wanted = status.update_revision
    if is_rejected(status, wanted, seen.generation):
        wanted = status.stable_revision
    restarts = [each for each in (wanted, status.stable_revision) if restart_of(each)]
    if not restarts:
        return seen
    obstacle = delivery(facts_of(seen, restarts=True)).why_not_hot
    used = {name.partition(" ")[0] for name in seen.app.objects}
    kinds = used.intersection(watched_kinds(seen.spec.restart_on))
    pods = (
        _marked(pod, restarts, wanted, obstacle or ("" if kinds <= {*pod.watches} else UNWATCHED))
        for pod in seen.pods
    )
    return replace(seen, pods=tuple(pods))


def configuration(
    seen: Observation, status: HotUpgradeStatus, pod: PodObservation, target: Target
) -> Configuration | None:
    """For the command that upgrades the pod. None before the first restart."""
    restart, revision = status.restart, target.revision
    if not restart.number or not _is_configurable(pod.agent):
        return None
    app, hold = seen.app, seen.workload.hold.record
    today = {name: app.environment.values.get(name) for name in restart.variables}
    variables = {name: value for name, value in today.items() if value is not None}
    written = hold.good_settings.env if hold and hold.good_settings else {}
    good = variables | {n: v.replace("$$", "$") for n, v in written.items() if n in variables}
    own = uses_own_program(pod, revision, target.image)
    if (restart_of(revision), program_of(revision)) == (restart.number, restart.program):
        # A workload of a custom kind has no template that tells.
        name = _settings_name(seen, status, revision) if app.objects or not app.name else ""
        return Configuration(
            values=Values.READ, settings=name, own_program=own, variables=variables, expected=good
        )
    if _runs_failed_restart(pod, status):
        return Configuration(values=Values.RESTORE, own_program=own, variables=good)
    return Configuration(own_program=own, variables=good, expected=good)


def uses_own_program(pod: PodObservation, revision: str, image: str) -> bool:
    """Whether a restart of this followed image needs no copy of it in the pod."""
    return bool(restart_of(revision) and image and pod.agent and pod.agent.base.image == image)


def needs_no_copy(pod: PodObservation, revision: str, image: str) -> bool:
    """The same, also if the pod runs a copy of it already."""
    running = pod.committed_revision
    is_restart = running != revision and program_of(running) == program_of(revision)
    return is_restart or uses_own_program(pod, revision, image)


def with_readers(commands: list[Action]) -> list[Action]:
    """A pod gets its command when a container has read today's values for it."""
    actions = list[Action]()
    for action in commands:
        given = action.configuration if isinstance(action, StartUpgrade) else None
        if not isinstance(action, StartUpgrade) or given is None or not given.settings:
            actions.append(action)
            continue
        pod, name = action.pod, _reader_name(action.target.revision) + given.settings
        reader = pod.image_container(name)
        if reader is None and not pod.image_container_error:
            actions.append(
                AddImageContainer(pod, name, pod.first_image, "", settings=given.settings)
            )
        elif reader is not None and reader.passed:
            actions.append(action)
    return actions


def _marked(pod: PodObservation, restarts: list[str], wanted: str, obstacle: str) -> PodObservation:
    def named(revision: str) -> str:
        had = (r for r in restarts if program_of(r) == revision and restart_of(r) <= pod.restart)
        return next(had, revision)

    agent, boot = pod.agent, named(pod.boot_revision)
    if agent is not None:
        serving, committed = named(agent.revision), named(agent.committed_revision)
        agent = msgspec.structs.replace(agent, revision=serving, committed_revision=committed)
        is_due = agent.hot_capable and agent.launcher and not has_restart(pod, wanted)
        if is_due and (why := obstacle or _of_pod(pod, wanted)):
            reason = f"it cannot restart hot: {why}"
            agent = msgspec.structs.replace(agent, hot_capable=False, reason=reason)
    has_program = pod.twin is not None and pod.twin.app.version.revision == program_of(wanted)
    in_place = has_program and not has_restart(pod, wanted)
    return msgspec.structs.replace(pod, agent=agent, boot_revision=boot, restarts_in_place=in_place)


def _of_pod(pod: PodObservation, revision: str) -> str:
    if not _is_configurable(pod.agent):
        return "its agent or launcher is of an earlier release"
    if pod.image_container_forbidden:
        advice = "; install the chart with images.enabled: true"
        error = pod.image_container_error
        return f"the operator may not add a container that reads the values: {error}" + (
            advice if NO_PERMISSION in error else ""
        )
    own = [each for each in pod.image_containers if each.name.startswith(_reader_name(revision))]
    if not own and len(pod.image_containers) >= MOST_CONTAINERS:
        return f"it has {MOST_CONTAINERS} ephemeral containers, which Kubernetes never removes"
    return own[-1].problem if own else ""


def _is_configurable(agent: AgentStatus | None) -> bool:
    return agent is not None and agent.launcher is not None and agent.launcher.configurable


def _runs_failed_restart(pod: PodObservation, status: HotUpgradeStatus) -> bool:
    running = pod.committed_revision
    known = entry(status, running)
    # `undo` is about the version. Going back to its values could bring back an old password.
    is_good = known is not None and (known.result == STABLE or known.reason == Reason.UNDONE)
    return bool(restart_of(running)) and running != status.stable_revision and not is_good


def _reader_name(revision: str) -> str:
    return f"{READER}{restart_of(revision)}-"


def _settings_name(seen: Observation, status: HotUpgradeStatus, revision: str) -> str:
    """Each attempt reads the values again."""
    return hashlib.sha256(f"{seen.uid} {revision} {status.attempt}".encode()).hexdigest()[:16]
