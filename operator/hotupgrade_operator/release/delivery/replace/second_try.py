"""Watches the rolling update of a version that has failed beside the old process.

The old process may be to blame, so new pods try the version alone. But the version may as well be
bad, and a rolling update succeeds as soon as its pods are ready. So this rolling update gets a
rollback window, and one crash rejects the version, as in a hot upgrade.

A version that has had traffic gets no second try. Without the old process, a memory leak takes
longer to reach the limit, so it could outlast that window, and then crash all pods.
"""

from hotupgrade_api.agent_messages import BESIDE_OLD_PROCESS, FailureReason, Progress
from hotupgrade_api.analysis_status import NO_SECOND_TRY, SecondTry
from hotupgrade_operator.objects.kube.timestamps import format_time, is_before, seconds_since
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import (
    IN_FLIGHT,
    RolloutStates,
    failed_hand_over,
    killed_for_memory,
)


def failed_beside_old_process(pod: AssessedPod) -> Progress | None:
    """Returns the pod's last upgrade if its new process has failed, and the old process may be to
    blame."""
    last = failed_hand_over(pod)
    may_blame_old_process = last is not None and last.message.startswith(BESIDE_OLD_PROCESS)
    return last if may_blame_old_process else killed_for_memory(pod)


def failed_under_traffic(pod: AssessedPod) -> tuple[str, str] | None:
    """Returns a reason and a message if the new process failed beside the old process after it had
    got traffic."""
    last = failed_beside_old_process(pod)
    if last is None or not (last.weighted_at or last.flipped_at):
        return None
    reason = FailureReason.OUT_OF_MEMORY if killed_for_memory(pod) else FailureReason.PROCESS_EXITED
    return reason.value, last.message


def with_second_try(wanted: Wanted) -> Wanted:
    """Remembers the failure until the release ends, because its pod is about to be replaced."""
    memory, revision = wanted.memory, wanted.target.revision
    version = wanted.app.image if wanted.follows_workload else revision
    if memory.has_open_release and memory.second_try.version == version != "":
        return wanted
    failures = filter(None, map(failed_beside_old_process, wanted.active_pods))
    rolls = wanted.is_under_way and wanted.spec.strategy.may_roll and wanted.delivery.may_overlap
    if rolls and any(each.revision == revision for each in failures):
        begun = SecondTry(version=version, since=format_time(wanted.now))
        return wanted.with_memory(second_try=begun)
    is_over = memory.second_try != NO_SECOND_TRY
    return wanted.with_memory(second_try=NO_SECOND_TRY) if is_over else wanted


def failure(wanted: Wanted) -> tuple[FailureReason, str] | None:
    """Returns a reason and a message if the version has failed in a new pod too."""
    tried, window = wanted.memory.second_try, wanted.memory.window_started_at
    new = (pod for pod in wanted.active_pods if tried.since <= pod.created)
    for pod in (each for each in new if tried.version in (each.origin, each.boot_revision)):
        again = "it had failed beside the old process before"
        if pod.restarts and pod.was_oom_killed:
            return FailureReason.OUT_OF_MEMORY, f"{pod.name}: it ran out of memory alone; {again}"
        if pod.restarts:
            how = pod.start_problem or "its container has restarted"
            return FailureReason.PROCESS_EXITED, f"{pod.name}: {how}; {again}"
        if tried.has_window and is_before(pod.created, window) and window < pod.unready_since:
            return FailureReason.PROBE_FAILED, f"{pod.name}: the pod turned unready; {again}"
    return None


def with_window(wanted: Wanted, rollout_states: RolloutStates, *, has_version: bool) -> Wanted:
    """Starts the window when the pods have the version. Until it is over, the verdict is open,
    except while other pods go hot: those must be promoted before the rolling update begins."""
    memory, tried = wanted.memory, wanted.memory.second_try
    if not rollout_states or rollout_states.has(*IN_FLIGHT):
        return wanted
    if not (tried.has_window and memory.window_started_at):
        if has_version:
            tried = SecondTry(version=tried.version, since=tried.since, has_window=True)
            wanted = wanted.with_memory(second_try=tried, window_started_at=format_time(wanted.now))
    elif seconds_since(memory.window_started_at, wanted.now) >= wanted.window_seconds:
        return wanted.with_memory(second_try=NO_SECOND_TRY)
    return wanted.with_memory(awaits_verdict=True)
