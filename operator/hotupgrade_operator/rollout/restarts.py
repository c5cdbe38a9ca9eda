"""When a restart for new configuration begins. From then on it is a revision like every other.

status.restart is written before any pod gets a command. An agent reports a change until its pod has
got today's values. So an operator that is killed neither loses a restart nor repeats one.
"""

from dataclasses import replace
from datetime import datetime

import msgspec

from hotupgrade_api.request import Verb, parse
from hotupgrade_api.resource_status import HistoryEntry, HotUpgradeStatus
from hotupgrade_api.restart import ObjectChanges, Restart
from hotupgrade_api.revision import program_of, restart_of, revision_of, with_restart
from hotupgrade_operator.kube.template_settings import TemplateSettings
from hotupgrade_operator.kube.timestamps import seconds_since
from hotupgrade_operator.model.condition import Reason
from hotupgrade_operator.model.observation import Observation
from hotupgrade_operator.model.revisions import STABLE, entry, is_rejected, stable, wanted_revision
from hotupgrade_operator.model.version_name import version_name
from hotupgrade_operator.rollout import restarted_pods

# A person or a measurement has rejected the version. New configuration does not mend that.
DECIDED = (Reason.ABORTED, Reason.UNDONE, Reason.ANALYSIS_FAILED)
KUBELET_SECONDS = 180.0  # by then every kubelet has updated its volumes; its default is a minute
MOST_NAMES = 3


def mark(seen: Observation, now: datetime) -> Observation:
    """The observation with status.restart as it must be now, and its pods as that makes them."""
    if seen.refusal is None:
        restart = _for_program(seen, seen.status.restart)
        is_undone = _is_undone_too_late(seen, restart)
        seen = _with(seen, _after_hold(seen, restart))
        if cause := "an undo of the pod template" if is_undone else _cause(seen, now):
            seen = _without_rejection(_with(seen, _begun(seen, cause, now)))
        elif _is_tried_again(seen):
            # Pods that were created since its rejection have other values than today's.
            seen = _with(seen, _begun(seen, seen.status.restart.cause, now))
        elif _was_replaced(seen):
            seen = _without_rejection(seen)
    return restarted_pods.mark(seen)


def refusal(seen: Observation) -> str:
    """Why no restart can begin; empty if one can."""
    status, rejected = seen.status, _rejected(seen)
    wanted = wanted_revision(seen.spec.artifact, status)
    if rejected and rejected.reason in DECIDED and not _is_stable_program(wanted, status):
        name = version_name(wanted, "", status)
        return f"version {name} was rolled back; `retry` it, or put the stable one into the spec"
    made_for = stable(status).base_image if seen.spec.artifact else ""
    images = {pod.agent.base.image for pod in seen.pods if pod.agent}
    if made_for and images and made_for not in images and _is_stable_program(wanted, status):
        return f"spec.artifact was made for the image {made_for}, which no pod has; remove it"
    return ""


def _with(seen: Observation, restart: Restart) -> Observation:
    if restart == seen.status.restart:
        return seen
    return replace(seen, status=msgspec.structs.replace(seen.status, restart=restart))


def _without_rejection(seen: Observation) -> Observation:
    status = msgspec.structs.replace(seen.status, rejected_revision="", rejected_generation=0)
    return replace(seen, status=status)


def _is_undone_too_late(seen: Observation, restart: Restart) -> bool:
    """Every pod has the held values of the template, and the template has the old ones again."""
    is_stable = with_restart(restart.program, restart.number) == seen.status.stable_revision
    workload = seen.workload
    return bool(restart.template) and is_stable and workload.held and not workload.hold.new_settings


def _is_tried_again(seen: Observation) -> bool:
    """A rejected restart, after `retry` or an edit of the spec."""
    wanted = wanted_revision(seen.spec.artifact, seen.status)
    if not restart_of(wanted) or wanted != seen.status.rejected_revision:
        return False
    return _verb(seen) is Verb.RETRY or seen.status.rejected_generation != seen.generation


def _was_replaced(seen: Observation) -> bool:
    """A restart was rejected, and all pods are newer than it. They show that it works now."""
    rejected, workload = _rejected(seen), seen.workload
    number = restart_of(rejected.revision) if rejected else 0
    if not (rejected and number) or workload.held or workload.rolling:
        return False
    pods = [pod for pod in seen.pods if not pod.is_ending]
    are_new = bool(pods) and all(pod.ready and pod.restart >= number for pod in pods)
    return are_new and _is_stable_program(rejected.revision, seen.status)


def _verb(seen: Observation) -> Verb | None:
    """Of the request that is not handled yet."""
    request = parse(seen.request) if seen.request != seen.status.handled_request else None
    return request.verb if request else None


def _for_program(seen: Observation, restart: Restart) -> Restart:
    """A restart that is not finished goes on with the next version. Else it ends with its own."""
    status, program = seen.status, revision_of(seen.spec.artifact)
    if restart.program == program:
        return restart
    if not restart.number and not status.observed_generation:  # only the pods still know
        own = [p.committed_revision for p in seen.pods]
        number = max((restart_of(r) for r in own if program_of(r) == program), default=0)
        return Restart(number=number, program=program) if number else restart
    known = entry(status, with_restart(restart.program, restart.number))
    has_ended = known is not None and (known.result == STABLE or known.reason in DECIDED)
    if restart.program and not has_ended and not restart.template:
        return msgspec.structs.replace(restart, program=program)
    # That of a held template begins again, if the template still asks for it.
    return _without_restart(seen, restart)


def _after_hold(seen: Observation, restart: Restart) -> Restart:
    """A held change of the template was brought, undone, or is rolled out."""
    if not restart.template or seen.workload.hold.new_settings:
        return restart
    revision, status = with_restart(restart.program, restart.number), seen.status
    if not seen.workload.held and revision in (status.stable_revision, status.fallback_revision):
        return msgspec.structs.replace(restart, template="", held_variables=[], held_annotations=[])
    return _without_restart(seen, restart)


def _without_restart(seen: Observation, last: Restart) -> Restart:
    """The spec's program as it was before: with the restart that is stable, if it has one."""
    revision = seen.status.stable_revision
    if restart_of(revision) and program_of(revision) == revision_of(seen.spec.artifact):
        number, program = restart_of(revision), program_of(revision)
        return Restart(number=number, program=program, variables=last.variables)
    return Restart(number=last.number, variables=last.variables)


def _cause(seen: Observation, now: datetime) -> str:
    """Why a restart begins now; empty if none does."""
    status, settings = seen.status, seen.workload.hold.new_settings
    if settings and settings.digest != status.restart.template:
        return (
            "a change of "
            + _listed([*settings.env, *settings.annotations])
            + " in the pod template"
        )
    if _verb(seen) is Verb.RESTART and status.observed_generation:
        objects = seen.app.objects
        cause = f"a request, with {_listed(list(objects))}" if objects else "a request"
    elif changed := _changed_objects(seen, now):
        cause = f"a change of {_listed(changed)}"
    else:
        return ""
    return "" if refusal(seen) else cause


def _begun(seen: Observation, cause: str, now: datetime) -> Restart:
    last, settings = seen.status.restart, seen.workload.hold.new_settings or TemplateSettings()
    used = (restart_of(each.revision) for each in seen.status.history)
    return Restart(
        number=max(int(now.timestamp()), last.number + 1, max(used, default=0) + 1),
        program=revision_of(seen.spec.artifact),
        cause=cause,
        template=settings.digest if seen.workload.hold.new_settings else "",
        held_variables=sorted(settings.env),
        held_annotations=sorted(settings.annotations),
        variables=sorted({*last.variables, *settings.env}),
    )


def _changed_objects(seen: Observation, now: datetime) -> list[str]:
    if not seen.spec.restart_on or seen.workload.rolling:
        return []
    kinds = tuple(f"{kind.value} " for kind in seen.spec.restart_on)
    names = {name for report in _new_reports(seen, now) for name in report.changed}
    return sorted(name for name in names if name.startswith(kinds))


def _new_reports(seen: Observation, now: datetime) -> list[ObjectChanges]:
    """Kubelets notice one change at different times. So only a pod that has had the last restart
    can tell a further change."""
    wanted, rejected = wanted_revision(seen.spec.artifact, seen.status), _rejected(seen)
    number = restart_of(wanted)
    if not (number or rejected or wanted == seen.status.stable_revision):
        return []  # an upgrade is finished first
    agents = [(pod, pod.agent) for pod in seen.pods if pod.agent and not pod.is_ending]
    reports = [(pod, agent.objects) for pod, agent in agents if agent.objects]
    current = [each for pod, each in reports if max(pod.restart, each.restart) >= number]
    if current or rejected is None:
        return current
    # If the pod that tried it is gone, another one tries. Else no pod got as far as the values.
    tried = any(agent.progress and agent.progress.revision == wanted for _, agent in agents)
    since = 0.0
    if tried or rejected.reason in DECIDED:
        since = now.timestamp() - seconds_since(rejected.time, now) + KUBELET_SECONDS
    return [each for _, each in reports if each.changed_at >= since]


def _rejected(seen: Observation) -> HistoryEntry | None:
    wanted = wanted_revision(seen.spec.artifact, seen.status)
    return entry(seen.status, wanted) if is_rejected(seen.status, wanted, seen.generation) else None


def _is_stable_program(revision: str, status: HotUpgradeStatus) -> bool:
    return program_of(revision) == program_of(status.stable_revision)


def _listed(names: list[str]) -> str:
    more = f" and {len(names) - MOST_NAMES} more" if len(names) > MOST_NAMES else ""
    return ", ".join(names[:MOST_NAMES]) + more
