"""Decides when a restart for new configuration begins and ends, and so writes status.restart.

A restart is a revision like every other. `_cause` lists what makes a new one, in any state.
`next_memory` also begins one if a change of the template is undone after every pod has got it.

          a cause              every pod has it
    NONE ---------> UNDER_WAY ------------------> STABLE
                     |     ^
            it fails |     | `retry`, an edit that may help, or only newer pods are left
                     v     |
                     REJECTED

Another version leads back to NONE, unless it has to bring a restart that is not finished. So does
an undo of the change that the rollout is held for.

status.restart is written before any pod gets a command. An agent reports a change until its pod has
the current values. So an operator that is killed neither loses a restart nor repeats one.
"""

from datetime import datetime
from enum import Enum, auto

from msgspec.structs import replace

from hotupgrade_api.request import Verb, parse
from hotupgrade_api.resource_status import HistoryEntry
from hotupgrade_api.restart import ObjectChanges, Restart
from hotupgrade_api.revision import restart_of, revision_of, with_restart
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.objects.template_settings import TemplateSettings
from hotupgrade_operator.release.model.condition import DELIBERATE_REJECTIONS
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.revisions import (
    STABLE,
    entry,
    is_rejected,
    version_name,
    wanted_revision,
    without_rejection,
)
from hotupgrade_operator.release.wanted.recovery import lost_restart

KUBELET_SECONDS = 180.0  # by then every kubelet has updated its volumes; its default is a minute
MAX_NAMES = 3


class RestartState(Enum):
    NONE = auto()  # the spec's program has had no restart
    UNDER_WAY = auto()
    STABLE = auto()
    REJECTED = auto()


def state_of(restart: Restart, memory: Memory) -> RestartState:
    if not (restart.program and restart.number):
        return RestartState.NONE
    revision = with_restart(restart.program, restart.number)
    if revision == memory.rejected_revision:
        return RestartState.REJECTED
    return RestartState.STABLE if revision == memory.stable_revision else RestartState.UNDER_WAY


def next_memory(seen: Observation, spec: HotUpgradeSpec, memory: Memory, now: datetime) -> Memory:
    """Returns the memory with the restart as it must be now."""
    program, hold = revision_of(spec.artifact), seen.workload.hold
    restart = _for_program(seen, program)
    has_values_of_hold = restart.template and state_of(restart, memory) is RestartState.STABLE
    is_undone = has_values_of_hold and hold.state.is_held and not hold.new_settings
    memory = replace(memory, restart=_after_hold(seen, program, restart))
    if cause := "an undo of the pod template" if is_undone else _cause(seen, spec, memory, now):
        return without_rejection(_begin(seen, program, memory, cause, now))
    if state_of(memory.restart, memory) is not RestartState.REJECTED:
        return memory
    if _pending_verb(seen) is Verb.RETRY or memory.rejected_generation != seen.generation:
        # Pods that were created since its rejection have values that differ from the current ones.
        return _begin(seen, program, memory, memory.restart.cause, now)
    return without_rejection(memory) if _has_only_newer_pods(seen, memory) else memory


def why_no_restart(seen: Observation, spec: HotUpgradeSpec, memory: Memory) -> str:
    """Says why no restart can begin. The result is empty if a restart can begin."""
    revision = wanted_revision(spec.artifact, memory)
    rejected, is_stable = (
        _rejected_entry(seen, memory, revision),
        memory.has_stable_program(revision),
    )
    if rejected and rejected.reason in DELIBERATE_REJECTIONS and not is_stable:
        name = version_name(revision, "", memory)
        return f"version {name} was rolled back; `retry` it, or put the stable one into the spec"
    return ""


def _cause(seen: Observation, spec: HotUpgradeSpec, memory: Memory, now: datetime) -> str:
    """Returns why a restart begins now; empty if none does."""
    settings = seen.workload.hold.new_settings
    if settings and settings.digest != memory.restart.template:
        return f"a change of {_summary([*settings.env, *settings.annotations])} in the pod template"
    if _pending_verb(seen) is Verb.RESTART:
        objects = seen.workload.objects_of_app(spec.container)
        cause = f"a request, with {_summary(list(objects))}" if objects else "a request"
    elif changed := _changed_objects(seen, memory, wanted_revision(spec.artifact, memory), now):
        cause = f"a change of {_summary(changed)}"
    else:
        return ""
    return "" if why_no_restart(seen, spec, memory) else cause


def _begin(seen: Observation, program: str, memory: Memory, cause: str, now: datetime) -> Memory:
    last, held_settings = memory.restart, seen.workload.hold.new_settings
    settings = held_settings or TemplateSettings()
    used = (restart_of(each.revision) for each in memory.history)
    restart = Restart(
        number=max(int(now.timestamp()), last.number + 1, max(used, default=0) + 1),
        program=program,
        cause=cause,
        template=held_settings.digest if held_settings else "",
        is_repeated=held_settings is not None and held_settings.digest == last.template,
        held_variables=sorted(settings.env),
        held_annotations=sorted(settings.annotations),
        variables=sorted({*last.variables, *settings.env}),
    )
    return replace(memory, restart=restart)


def _has_only_newer_pods(seen: Observation, memory: Memory) -> bool:
    """Returns whether all pods are ready and newer than the rejected restart. That shows that the
    new configuration works."""
    rejected = _rejected_entry(seen, memory, memory.rejected_revision)
    if seen.workload.held or seen.workload.rolling or not rejected:
        return False
    pods = [pod for pod in seen.pods if not pod.is_shutting_down]
    are_new = bool(pods) and all(pod.ready and pod.restart >= memory.restart.number for pod in pods)
    return are_new and memory.has_stable_program(memory.rejected_revision)


def _pending_verb(seen: Observation) -> Verb | None:
    """Returns the verb of a request that is not handled yet."""
    request = parse(seen.request) if seen.request != seen.memory.handled_request else None
    return request.verb if request else None


def _for_program(seen: Observation, program: str) -> Restart:
    """An unfinished restart carries over to the next version. A finished restart ends with its
    version."""
    memory, restart = seen.memory, seen.memory.restart
    if restart.program == program:
        return restart
    if number := lost_restart(seen, program):
        return Restart(number=number, program=program)
    known = entry(memory, with_restart(restart.program, restart.number))
    has_ended = known is not None and (
        known.result == STABLE or known.reason in DELIBERATE_REJECTIONS
    )
    if restart.program and not has_ended and not restart.template:
        return replace(restart, program=program)
    # The restart of a held rollout begins again, if the template still asks for it.
    return _without_restart(memory, program, restart)


def _after_hold(seen: Observation, program: str, restart: Restart) -> Restart:
    """Ends the restart of a held rollout once its change was delivered hot, undone, or left to a
    rolling update."""
    if not restart.template or seen.workload.hold.new_settings:
        return restart
    revision, memory = with_restart(restart.program, restart.number), seen.memory
    if not seen.workload.held and revision in (memory.stable_revision, memory.fallback_revision):
        return replace(restart, template="", held_variables=[], held_annotations=[])
    return _without_restart(memory, program, restart)


def _without_restart(memory: Memory, program: str, last: Restart) -> Restart:
    """Returns the program as it was before: with the restart that is stable, if it has one."""
    if (number := restart_of(memory.stable_revision)) and memory.has_stable_program(program):
        return Restart(number=number, program=program, variables=last.variables)
    return Restart(number=last.number, variables=last.variables)


def _changed_objects(seen: Observation, memory: Memory, revision: str, now: datetime) -> list[str]:
    """Names the changed objects of spec.restartOn that agents report. `revision` is the spec's. In
    a held rollout, an object of any kind counts once, because the new process may have read the
    object's old files."""
    if not seen.spec.restart_on or seen.workload.rolling:
        return []
    kinds = tuple(f"{kind.value} " for kind in seen.spec.restart_on)
    rejected = _rejected_entry(seen, memory, revision)
    reports = _new_reports(seen, revision, rejected, now)
    names = {name for report in reports for name in report.changed}
    is_first = memory.restart.template and not memory.restart.is_repeated
    is_late = is_first and not rejected
    return sorted(name for name in names if is_late or name.startswith(kinds))


def _new_reports(
    seen: Observation, revision: str, rejected: HistoryEntry | None, now: datetime
) -> list[ObjectChanges]:
    """Kubelets notice one change at different times. So only a pod that has had the last restart
    can report a further change."""
    number = restart_of(revision)
    if not (number or rejected or revision == seen.memory.stable_revision):
        return []  # an upgrade is finished first
    agents = [(pod, pod.agent) for pod in seen.pods if pod.agent and not pod.is_shutting_down]
    reports = [(pod, agent.objects) for pod, agent in agents if agent.objects]
    current = [each for pod, each in reports if max(pod.restart, each.restart) >= number]
    if current or rejected is None:
        return current
    # If the pod that tried the restart is gone, another pod tries it. If that pod is still there
    # and reports nothing, no pod got as far as reading the values.
    tried = any(agent.progress and agent.progress.revision == revision for _, agent in agents)
    since = 0.0
    if tried or rejected.reason in DELIBERATE_REJECTIONS:
        since = now.timestamp() - seconds_since(rejected.time, now) + KUBELET_SECONDS
    return [each for _, each in reports if each.changed_at >= since]


def _rejected_entry(seen: Observation, memory: Memory, revision: str) -> HistoryEntry | None:
    return entry(memory, revision) if is_rejected(memory, revision, seen.generation) else None


def _summary(names: list[str]) -> str:
    more = f" and {len(names) - MAX_NAMES} more" if len(names) > MAX_NAMES else ""
    return ", ".join(names[:MAX_NAMES]) + more
