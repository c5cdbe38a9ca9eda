"""Reports on single pods: what is wrong with each, and how many connections its processes have."""

from collections.abc import Iterator
from itertools import islice

from msgspec.structs import replace

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.launcher_status import ProcessState
from hotupgrade_api.pod_connections import PodConnections
from hotupgrade_api.resource_status import FailedPod, HotUpgradeStatus
from hotupgrade_api.source_status import SourceStatus
from hotupgrade_operator.release.model.revisions import version_name
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import RolloutState, reported_state
from hotupgrade_operator.release.pods.sources import pods_with_files
from hotupgrade_operator.release.rollout.decision import Goal
from hotupgrade_operator.release.rollout.plan import Plan
from hotupgrade_operator.release.status.versions import serves

MAX_PODS = 20  # in each list of the status
MAX_COUNT = 2**31 - 1  # a pod's numbers are untrusted, and must fit into the status
DEGRADED = (RolloutState.NOT_INJECTED, RolloutState.UNREACHABLE, RolloutState.FAILED)
PROBLEMS = (*DEGRADED, RolloutState.NOT_CAPABLE, RolloutState.SUPERSEDED)


def failed_pods(before: HotUpgradeStatus, plan: Plan, time: str) -> Iterator[FailedPod]:
    """Yields the entries of status.failedPods. Each keeps its time while its reason stays."""
    known = {(pod.name, pod.reason): pod.since for pod in before.failed_pods}
    for pod, reason, message in islice(_problems(plan), MAX_PODS):
        since, down = known.get((pod.name, reason)) or time, not serves(pod, plan)
        yield FailedPod(name=pod.name, reason=reason, message=message, since=since, down=down)


def _problems(plan: Plan) -> Iterator[tuple[AssessedPod, str, str]]:
    """Yields pods with a reason and a message. The states refer to the plan's target,
    so they miss a pod that is down because it keeps a failed version."""
    found = pods_in_state(plan, *PROBLEMS)
    for pod, where in found:
        failure = pod.progress.reason if where is RolloutState.FAILED and pod.progress else None
        yield pod, failure.value if failure else reason_of(pod, where), problem_of(pod, where)
    named = {pod.name for pod, _ in found}
    for pod in plan.rollout_states.pods:
        if pod.serves or pod.is_shutting_down or pod.name in named:
            continue
        if pod.is_down and pod.progress and pod.progress.reason:
            yield pod, pod.progress.reason.value, pod.progress.message
        elif plan.goal is Goal.HALT and pod.keeps_crashing:
            yield pod, FailureReason.PROCESS_EXITED.value, pod.start_problem


def pods_in_state(
    plan: Plan, *rollout_states: RolloutState
) -> list[tuple[AssessedPod, RolloutState]]:
    """Returns the pods in one of these states, as the status reports them."""
    found = ((pod, reported_state(pod, where)) for pod, where in plan.rollout_states)
    return [(pod, where) for pod, where in found if where in rollout_states]


def reason_of(pod: AssessedPod, where: RolloutState) -> str:
    return FailureReason.PROCESS_EXITED.value if _has_crashed(pod, where) else where.value


def problem_of(pod: AssessedPod, where: RolloutState) -> str:
    if where is RolloutState.NOT_INJECTED:
        return (
            pod.no_launcher_reason
            or pod.refused
            or "the pod has no launcher: it was created before the HotUpgrade, or while the "
            "operator's webhook did not respond; replace the pod (kubectl rollout restart)"
        )
    if _has_crashed(pod, where):
        return pod.start_problem
    if pod.agent is None:
        return pod.agent_error
    if where is RolloutState.FAILED and pod.progress:
        return pod.progress.message
    return pod.agent.superseded or pod.reason


def _has_crashed(pod: AssessedPod, where: RolloutState) -> bool:
    """Returns whether the pod's app has crashed. A launcher exits with its app, so the missing
    response is then only a symptom."""
    has_run = pod.runs and bool(pod.start_problem) and not pod.lacks_image
    return where is RolloutState.UNREACHABLE and has_run and pod.keeps_crashing


def summarize_pods(count: int, pod: AssessedPod, message: str) -> str:
    """Returns the first pod's message, with the number of pods that have the same problem."""
    return f"{count} pods, {pod.name}: {message}" if count > 1 else f"{pod.name}: {message}"


def failed_sources(wanted: Wanted) -> Iterator[SourceStatus]:
    """Yields the sources that new pods could not use, each with a message for a condition."""
    for each in wanted.memory.sources:
        if not each.generation:
            name = version_name(each.revision, "", wanted.memory)
            text = f"new pods cannot fetch {name} from its source: {each.pod}: {each.message}"
            yield replace(each, message=text + _waiting_pods(wanted, each.revision))


def _waiting_pods(wanted: Wanted, revision: str) -> str:
    pods = [p for p in wanted.live_pods if p.boot_failure and p.awaited_revision == revision]
    if not pods:
        return ""
    count = f"{len(pods)} pods wait" if len(pods) > 1 else "the pod waits"
    waits = [pod.waiting.boot for pod in pods if pod.waiting and pod.waiting.boot]
    if not waits:
        return f"; {count}, and the operator has no connection there yet"
    if any(pods_with_files(wanted.pods, needs) for needs in {tuple(each.needs) for each in waits}):
        return f"; {count} for the file from a running pod"
    return f"; {count}, and no running pod can pass on the file: restore it, or correct the URL"


def connections(wanted: Wanted, revision: str) -> list[PodConnections]:
    """Lists the pods whose last upgrade was to the revision, and that have something to report."""
    found = filter(None, (_connections_of(pod, revision) for pod in wanted.pods))
    return sorted(found, key=lambda e: (not e.cut, not e.probation, not e.old, e.pod))[:MAX_PODS]


def _connections_of(pod: AssessedPod, revision: str) -> PodConnections | None:
    progress, launcher = pod.upgrade_to(revision), pod.launcher
    if not (progress and launcher and launcher.upgrade and launcher.upgrade.id == progress.id):
        return None
    by_number = {each.number: each for each in launcher.generations}
    old, new = by_number.get(launcher.upgrade.replaces), by_number.get(launcher.upgrade.generation)
    # Nothing counts the connections of a pod that runs only one process.
    both = old is not None and old.state is not ProcessState.EXITED and progress.reason is None
    entry = PodConnections(
        pod=pod.name,
        old=_clamp(old.connections) if both and old else 0,
        new=_clamp(new.connections) if both and new else 0,
        cut=_clamp(old.cut) if old else 0,
        probation=pod.in_probation,
        no_users=progress.no_users,
    )
    return None if entry == PodConnections(pod=pod.name) else entry


def _clamp(count: int) -> int:
    return min(max(count, 0), MAX_COUNT)
