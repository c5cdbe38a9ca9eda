"""Describes a failure for the user: what has happened, what serves now, and what to run next.

The conditions begin with the first of these three parts, and the plugin prints all of them. So
everything here follows from the status alone.
"""

import shlex
from collections import Counter
from dataclasses import dataclass

from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.resource_status import HistoryEntry, HotUpgradeStatus, Phase
from hotupgrade_api.revision import program_of, restart_of
from hotupgrade_operator.objects.crash_line import crash_line
from hotupgrade_operator.objects.kube.resource import ObjectKey
from hotupgrade_operator.release.model.condition import ConditionType, Reason
from hotupgrade_operator.release.model.metric_results import is_rejected_for_errors
from hotupgrade_operator.release.model.revisions import last_rejected, version_name
from hotupgrade_operator.release.rollout.pace.stable_versions import StableVersion, stable_revisions
from hotupgrade_operator.release.status.upgrade_records import (
    failed_undo,
    open_record,
    stable_record,
)

# With these reasons, the old process may have been the cause.
NOT_STARTED = (FailureReason.PROCESS_EXITED, FailureReason.NOT_READY, FailureReason.OUT_OF_MEMORY)


@dataclass(frozen=True)
class Failure:
    happened: str
    serving: str
    next_step: str  # ends with a command

    @property
    def lines(self) -> list[str]:
        return [self.happened, f"Serving: {self.serving}", f"Next: {self.next_step}"]


def ready_reason(status: HotUpgradeStatus) -> str:
    return status.condition(ConditionType.READY).reason


def stable_name(status: HotUpgradeStatus) -> str:
    if status.stable_revision == IMAGE_REVISION and status.stable_name:
        return status.stable_name  # the pods' own image may be one that is not ready
    return version_name(status.stable_revision, status.stable_version, status)


def serving(status: HotUpgradeStatus) -> str:
    """Names each version that gets traffic, with its pods."""
    pods = Counter[str]()
    for each in status.versions:
        pods[each.version] += each.pods
    counts = ((name, min(count, status.ready_pods)) for name, count in pods.items())
    found = ", ".join(f"{name} in {count} of {status.pods} pods" for name, count in counts if count)
    if found or (status.version_serving and _is_down(status, is_halted=False)):
        return found or "nothing"
    return f"{status.ready_pods} of {status.pods} pods are ready; stable is {stable_name(status)}"


def outage(name: str, status: HotUpgradeStatus, is_halted: bool) -> str:
    """Returns the words that begin a failure while pods are down, or else ""."""
    if _is_down(status, is_halted):
        return f"{name} is down: "
    if is_halted and (count := status.pods - status.ready_pods) > 0:
        return f"{count} of {status.pods} pods of {name} {'is' if count == 1 else 'are'} down: "
    return ""


def outcome(rejected: HistoryEntry, status: HotUpgradeStatus, is_halted: bool) -> str:
    result = "has failed" if is_halted else "was rolled back"
    if is_restart(rejected.revision, status) and rejected.reason != Reason.UNDONE:
        name = version_name(program_of(rejected.revision), rejected.version, status)
        return f"the restart of version {name} {result}"
    return f"version {version_name(rejected.revision, rejected.version, status)} {result}"


def is_restart(revision: str, status: HotUpgradeStatus) -> bool:
    """Returns whether the revision is the stable version again, with new configuration."""
    stable = status.stable_revision
    is_same = revision != stable and program_of(revision) == program_of(stable)
    return is_same and bool(restart_of(revision))


def before_undo(status: HotUpgradeStatus) -> StableVersion | None:
    """Returns the version that an unfinished undo is replacing, if another undo can return to it.
    For the spec's own version, the user needs `retry` instead."""
    undo, before = open_record(status.upgrades), stable_record(status.upgrades)
    if not (undo and before) or undo.revision != status.stable_revision:
        return None
    program = program_of(before.revision)
    if program in map(program_of, (undo.revision, status.rejected_revision)):
        return None
    return next(
        (each for each in stable_revisions(status) if program_of(each.key) == program), None
    )


def describe_failed_undo(key: ObjectKey, status: HotUpgradeStatus) -> Failure | None:
    if (undo := failed_undo(status.upgrades)) is None:
        return None
    before, rejected = stable_record(status.upgrades), status.rejected_revision
    if back := before_undo(status):
        is_unique = sum(back.names[0] in each.names for each in stable_revisions(status)) == 1
        option = f"--to {shlex.quote(back.names[0] if is_unique else back.key)}"
        step = f"to go back to {back.names[0]}, run: {command('undo', key)} {option}"
    elif before and program_of(before.revision) == program_of(rejected):
        step = f"to go back to {before.name}, run: {command('retry', key)}"
    else:
        step = f"put a version that works into the spec; for details, run: {command('status', key)}"
    return Failure(
        f"the undo to version {undo.name} has failed: {undo.failure}",
        serving(status),
        f"the pods keep trying {undo.name}, and new pods start it; {step}",
    )


def with_last_line(message: str, line: str) -> str:
    return f"{message}; its last line: {line}"


def cause(rejected: HistoryEntry, status: HotUpgradeStatus) -> str:
    # A version that crashes in a rolling update is rejected at the deadline.
    may_have_crashed = rejected.reason in (*NOT_STARTED, Reason.PROGRESS_DEADLINE_EXCEEDED)
    if may_have_crashed and (line := crash_line(status.failure_log.lines)) not in rejected.message:
        return with_last_line(rejected.message, line)
    if is_rejected_for_errors(status) and status.errors.after_rollback:
        return f"{rejected.message}; {status.errors.after_rollback}"
    return rejected.message


def despite_errors(key: ObjectKey, status: HotUpgradeStatus) -> str:
    """Returns the words that begin the advice in a halt, if `promote` would end the halt."""
    if not is_rejected_for_errors(status):
        return ""
    return f"if the errors are acceptable, `{command('promote', key)}` goes on; otherwise "


def command(verb: str, key: ObjectKey) -> str:
    namespace, name = key
    return f"kubectl hotupgrade {verb} {name} --namespace {namespace}"


def describe(key: ObjectKey, status: HotUpgradeStatus, *, follows: bool) -> Failure:
    """`follows` means that the workload's image is followed."""
    is_halted, stable = status.is_true(ConditionType.HALTED), stable_name(status)
    ready, down = status.condition(ConditionType.READY), outage(key[1], status, is_halted)
    if ready.reason == Reason.UNDO_FAILED and (found := describe_failed_undo(key, status)):
        return Failure(down + found.happened, found.serving, found.next_step)
    rejected = last_rejected(status)
    # If the spec was refused after the rejection, only Ready's message has both facts.
    is_accepted = status.accepted_generation == status.observed_generation
    is_last = is_accepted and status.phase in (Phase.ABORTED, Phase.ROLLING_BACK)
    if not (rejected and is_last and rejected.reason == ready.reason):
        happened = ready.message.removeprefix(down) or status.phase
        happened += f" ({ready.reason})" if ready.reason else ""
        return Failure(down + happened, serving(status), _after_stall(key, ready.reason, follows))
    result = outcome(rejected, status, is_halted)
    happened = f"{down}{result} ({rejected.reason}): {cause(rejected, status)}"
    name, served = version_name(rejected.revision, rejected.version, status), serving(status)
    if not is_halted:
        served += "; the rollback is under way" if status.phase == Phase.ROLLING_BACK else ""
        return Failure(happened, served, _after_rollback(key, rejected, name, follows))
    if status.lacks_failed_pod:
        retry = f"deploy a fix, or to try {name} again, run: {command('retry', key)}"
        return Failure(happened, f"{served}; no pod that started {name} is left", retry)
    if _is_down(status, is_halted):
        served = f"nothing; {stable} is not started again"
    else:
        served += f"; pods that started {name} keep it"
    served += f", because {name} may have migrated the data"
    undo = f"deploy a fix, or if {stable} can read the data, run: {command('undo', key)}"
    return Failure(happened, served, despite_errors(key, status) + undo)


def _is_down(status: HotUpgradeStatus, is_halted: bool) -> bool:
    if not status.ready_pods:
        others_serve = status.condition(ConditionType.AVAILABLE).reason == Reason.OTHER_PODS_READY
        return (is_halted or status.pods > 0) and not others_serve
    # A pod whose process does not start stays ready for as long as its clients wait.
    return not status.versions and any(pod.down for pod in status.failed_pods)


def _after_rollback(key: ObjectKey, rejected: HistoryEntry, name: str, follows: bool) -> str:
    if restart_of(rejected.revision) and rejected.reason != Reason.UNDONE:
        advice = "correct or revert the configuration, because new pods may get it"
        return f"{advice}; for details, run: {command('status', key)}"
    if follows:
        return f"deploy a fix, or run: {command('undo', key)}"
    return (
        f"put another version into the spec, or to try {name} again, run: {command('retry', key)}"
    )


def _after_stall(key: ObjectKey, reason: str, follows: bool) -> str:
    if reason == Reason.IMAGE_IGNORED:
        return f"remove spec.artifact, or to keep its version, run: {command('retry', key)}"
    if reason in (Reason.INVALID_SPEC, Reason.SUPERSEDED):
        edit = f"kubectl edit hotupgrade {key[1]} --namespace {key[0]}"
        return f"correct the manifest, or run: {edit}"
    if reason == Reason.IMAGE_UNAVAILABLE and follows:
        return f"set an image that can be pulled, or run: {command('undo', key)}"
    return f"for the pods and Events, run: {command('status', key)}"
