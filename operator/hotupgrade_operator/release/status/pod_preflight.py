"""Reports what could block a hot upgrade in the pods, or make it fail, before one starts."""

from collections.abc import Callable, Iterator, Sequence

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.artifact import OciScope
from hotupgrade_api.handoff import HandoffResources
from hotupgrade_api.resource_status import PreflightFinding, PreflightLevel
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.release.delivery.checks.lifecycle_checks import unhonoured_in_pod
from hotupgrade_operator.release.delivery.checks.pod_checks import (
    MORE_MEMORY,
    missing_twin,
    no_cpu,
    no_room_beside_sidecars,
    old_version_may_answer,
)
from hotupgrade_operator.release.model.condition import PreflightCheck
from hotupgrade_operator.release.model.memory_headroom import mebibytes
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods import second_process
from hotupgrade_operator.release.pods.standing import Standing, failed_hand_over, lacked_resources
from hotupgrade_operator.release.rollout.plan import Plan

PASSED, WARN, BLOCK = PreflightLevel.PASSED, PreflightLevel.WARN, PreflightLevel.BLOCK

Problem = tuple[AssessedPod, PreflightLevel, str]


def pod_findings(wanted: Wanted, plan: Plan) -> Iterator[PreflightFinding]:
    present = [(pod, where) for pod, where in plan.standings if where is not Standing.ABSENT]
    if not present:
        return
    pods = [pod for pod, _ in present]
    waiting = [pod for pod, where in present if where is Standing.WAITING]
    yield from _findings(
        PreflightCheck.PODS_CAPABLE, "every pod can be upgraded hot", _incapable(pods, wanted.spec)
    )
    if wanted.scope is OciScope.IMAGE:
        missing = ((pod, BLOCK, why) for pod in pods if (why := missing_twin(pod)))
        yield from _findings(PreflightCheck.TWIN, "every pod has a twin", missing)
    handoff = wanted.spec.handoff
    if handoff.resources is HandoffResources.RESIZE and any(map(_keeps_memory, pods)):
        yield from _findings(PreflightCheck.MEMORY_RETURNED, "", _warnings(pods, _keeps_memory))
    if handoff.resources is not HandoffResources.IGNORE:
        text = "every memory limit leaves room for a second process"
        short = _short_of_memory(pods, wanted.spec)
        yield from _findings(PreflightCheck.MEMORY_HEADROOM, text, short)
    if limited := [pod for pod in pods if second_process.shared_cpus(pod, handoff)]:
        text = "every CPU limit leaves room for the start of a second process"
        yield from _findings(PreflightCheck.CPU_HEADROOM, text, _short_of_cpu(limited, wanted.spec))
    if plan.target.artifact is not None and waiting and wanted.scope is not OciScope.IMAGE:
        limit = plan.target.artifact.size_limit_bytes
        text = "every store has room for the artifact"
        yield from _findings(PreflightCheck.STORE_ROOM, text, _short_of_store_room(waiting, limit))
    if not wanted.spec.health.kind:
        text = "the agent can send the readiness probe to the new process"
        yield from _findings(
            PreflightCheck.DARK_PROBE, text, _warnings(pods, lambda pod: pod.probe_note)
        )
    text = "the agent can send the liveness probe to the new process"
    yield from _findings(
        PreflightCheck.LIVENESS_PROBE, text, _warnings(pods, lambda pod: pod.liveness_note)
    )
    if any(pod.startup_note for pod in pods):  # never passes: older pods have no such note
        notes = _warnings(pods, lambda pod: pod.startup_note)
        yield from _findings(PreflightCheck.STARTUP_PROBE, "", notes)
    text = "a probe of the new version reaches no server of the old version"
    answers = ((p, old_version_may_answer(handoff, p)) for p in pods)
    yield from _findings(PreflightCheck.OWN_SERVERS, text, ((p, *a) for p, a in answers if a))
    text = "every launcher has the current values of spec.handoff"
    yield from _findings(
        PreflightCheck.LAUNCHER_SETTINGS, text, _warnings(pods, lambda pod: pod.outdated_settings)
    )


def _findings(check: str, passed: str, problems: Iterator[Problem]) -> Iterator[PreflightFinding]:
    """Yields one finding for each level. It names the first pod, and counts the others."""
    by_level: dict[PreflightLevel, list[tuple[AssessedPod, str]]] = {}
    for pod, level, why in problems:
        by_level.setdefault(level, []).append((pod, why))
    for level, pods in by_level.items():
        pod, why = pods[0]
        yield PreflightFinding(
            check=check, level=level.value, pod=pod.name, pods=len(pods), message=why
        )
    if not by_level:
        yield PreflightFinding(check=check, level=PASSED.value, message=passed)


def _incapable(pods: Sequence[AssessedPod], spec: HotUpgradeSpec) -> Iterator[Problem]:
    for pod in pods:
        if not pod.injected:
            text = "it has no launcher: replace the pod (kubectl rollout restart)"
            yield pod, BLOCK, pod.outdated or pod.refused or text
        elif pod.agent is None:
            yield pod, WARN, pod.agent_error or "the operator has not called its agent yet"
        elif pod.agent.launcher is None:
            yield pod, WARN, pod.reason or "its launcher does not respond"
        elif not pod.hot_capable:
            yield pod, BLOCK, pod.reason
        elif why := unhonoured_in_pod(spec, pod):
            yield pod, BLOCK, why.removeprefix(f"{pod.name}: ")
        elif (last := failed_hand_over(pod)) is not None:
            yield pod, WARN, f"the hand-over of the last upgrade failed: {last.message}"
        elif (last := lacked_resources(pod)) and last.reason is FailureReason.RESOURCE_SHORTAGE:
            yield pod, WARN, f"the last upgrade did not start: {last.message}"


def _short_of_memory(pods: Sequence[AssessedPod], spec: HotUpgradeSpec) -> Iterator[Problem]:
    handoff = spec.handoff
    for pod in pods:
        room = pod.headroom
        if why := no_room_beside_sidecars(spec, pod):
            yield pod, BLOCK, why.removeprefix(f"{pod.name}: ")
        elif room is not None and (room.lacks or room.tight):
            if second_process.can_enlarge(pod, handoff):
                extra = mebibytes(room.enough - room.limit)
                yield pod, PASSED, f"{room}; during an upgrade, the container gets {extra} more"
                continue
            why = second_process.why_not_enlarged(pod, handoff) or MORE_MEMORY
            blocks = room.lacks or second_process.is_short(pod, spec)
            more = "" if room.lacks else ", and a new version may need 50 % more"
            yield pod, BLOCK if blocks else WARN, f"{room}{more}; {why}"
        elif (last := lacked_resources(pod)) and last.reason is FailureReason.MEMORY_HEADROOM:
            yield pod, WARN, f"the last upgrade did not start: {last.message}"


def _short_of_cpu(pods: Sequence[AssessedPod], spec: HotUpgradeSpec) -> Iterator[Problem]:
    for pod in pods:
        if why := second_process.why_throttled(pod, spec.handoff):
            yield pod, BLOCK if no_cpu(spec, pod) else WARN, why
        elif pod.hot_capable and None in second_process.start_costs(pod.launcher):
            why = "the CPU time of the app's start is unknown, and two processes share its limit"
            yield pod, WARN, f"{why}; a new pod measures it"


def _keeps_memory(pod: AssessedPod) -> str:
    if pod.enlargement is not None or not pod.resize_error:
        return ""
    return (
        "the node keeps the memory of an upgrade reserved until the kubelet lowers the limit, or "
        f"until you replace the pod: {pod.resize_error}"
    )


def _short_of_store_room(pods: Sequence[AssessedPod], limit: int) -> Iterator[Problem]:
    for pod in pods:
        room = pod.agent.store_room_bytes if pod.agent else None
        if room is not None and room < limit:
            yield (
                pod,
                WARN,
                f"spec.artifact.sizeLimitBytes is {limit}: must be {room} or less, the room in the "
                "pod's store; or raise agent.storeLimitBytes of the chart and replace the pod",
            )


def _warnings(
    pods: Sequence[AssessedPod], warning_of: Callable[[AssessedPod], str]
) -> Iterator[Problem]:
    return ((pod, WARN, text) for pod in pods if pod.injected and (text := warning_of(pod)))
