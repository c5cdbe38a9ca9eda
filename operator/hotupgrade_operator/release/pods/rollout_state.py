"""Decides where each pod is on its way to a revision, and whether a failure counts against the
revision.

A pod is done only when it has proven the revision. A failure that lies in the pod, such as a lack
of memory, must not reject a good version.
"""

from collections.abc import Callable, Collection
from enum import Enum
from functools import cached_property

import msgspec
from msgspec.structs import replace

from hotupgrade_api.agent_messages import FailureReason, Progress
from hotupgrade_api.artifact import ARCHIVES, IMAGE_REVISION
from hotupgrade_api.command_order import command_id, is_older
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.revision import program_of, restart_of
from hotupgrade_api.stop_first import Permit
from hotupgrade_operator.objects.kube.timestamps import format_unix_time, is_before
from hotupgrade_operator.release.model.app_command import command_words
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.revisions import IMAGE, Target, entry, stable
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted

UNFETCHED = (PodState.IDLE, PodState.FETCHING)
SHORTAGES = (FailureReason.MEMORY_HEADROOM, FailureReason.RESOURCE_SHORTAGE)


class RolloutState(Enum):
    """Where a pod is on its way to a revision. The values are reasons of conditions, and the values
    of the metric label `standing`, so they stay when a member is renamed."""

    ABSENT = "Absent"  # the pod is starting, terminating or skipped; nothing is to be done
    NOT_INJECTED = "NotInjected"
    UNREACHABLE = "AgentUnreachable"
    NOT_CAPABLE = "NotHotCapable"
    # Only `reported_state` returns this: the pod waits, and has not started the revision that it
    # committed.
    SUPERSEDED = "Superseded"
    OTHER = "OtherUpgrade"  # an upgrade to another revision is under way
    WAITING = "Waiting"  # the pod's upgrade can start
    RUNNING = "Running"
    AWAITING_PROMOTION = "Held"  # the new process is healthy, and keeps its weight meanwhile
    # The pod started with the revision, but is not ready or does not run the revision's file.
    BOOTED = "Booted"
    # The pod was created with a rejected image, so it cannot be rolled back hot.
    REPLACED = "Replaced"
    FAILED = "Failed"
    DONE = "Done"


# See `reported_state`.
REPORTED = tuple(each for each in RolloutState if each is not RolloutState.REPLACED)
IN_FLIGHT = (RolloutState.RUNNING, RolloutState.AWAITING_PROMOTION, RolloutState.OTHER)
SERVING = (RolloutState.DONE, RolloutState.AWAITING_PROMOTION)
FINISHED = (RolloutState.ABSENT, RolloutState.DONE)
# An upgrade to the revision needs no artifact in these pods.
NEEDS_NO_ARTIFACT = (RolloutState.DONE, RolloutState.BOOTED, RolloutState.OTHER)


class RolloutStates(tuple[tuple[AssessedPod, RolloutState], ...]):
    """The pods, each with its state. Every selection keeps their order."""

    def at(self, *kinds: RolloutState) -> list[AssessedPod]:
        return [pod for pod, rollout_state in self if rollout_state in kinds]

    def without(self, *kinds: RolloutState) -> RolloutStates:
        return RolloutStates(each for each in self if each[1] not in kinds)

    def where(self, applies: Callable[[AssessedPod], object]) -> RolloutStates:
        return RolloutStates(each for each in self if applies(each[0]))

    def upgrades(self, *kinds: RolloutState) -> list[tuple[AssessedPod, Progress]]:
        """Returns these pods with their last upgrade, if they have one."""
        return [(pod, pod.progress) for pod in self.at(*kinds) if pod.progress]

    def number(self, *kinds: RolloutState) -> int:
        return sum(map(self._kinds.count, kinds))

    def has(self, *kinds: RolloutState) -> bool:
        return any(kind in self._kinds for kind in kinds)

    @cached_property
    def pods(self) -> list[AssessedPod]:
        return [pod for pod, _ in self]

    @cached_property
    def present(self) -> list[AssessedPod]:
        """The pods that are not starting, terminating or skipped."""
        return self.without(RolloutState.ABSENT).pods

    @cached_property  # a plan counts many times
    def _kinds(self) -> list[RolloutState]:
        return [rollout_state for _, rollout_state in self]


class Attempt(msgspec.Struct, frozen=True, dict=True):
    """The present attempt at a target. This is a struct for speed, because a plan makes one for
    each pod that starts."""

    wanted: Wanted
    target: Target

    @property
    def is_stable(self) -> bool:
        return self.target.revision == self.wanted.memory.stable_revision

    @cached_property
    def in_flight(self) -> frozenset[str]:
        """The UIDs of the pods whose upgrade has not ended yet."""
        return frozenset(self.wanted.memory.in_flight)

    def is_committed_in(self, pod: AssessedPod) -> bool:
        """Returns whether the pod's next container starts the target, and no upgrade is open."""
        return pod.committed_revision == self.target.revision and pod.uid not in self.in_flight

    def command_id(self, tries: int = 0) -> str:
        """Returns the ID of the upgrade command. A restarted operator sends the same ID, so the
        agent acts only once. The ID contains the UID of the HotUpgrade, because a re-created
        HotUpgrade counts its attempts from 1 again."""
        owner, number = self.wanted.seen.uid, self.wanted.memory.attempt
        return command_id(self.target.revision, owner, number, tries)

    def has_failed(self, pod: AssessedPod) -> bool:
        """Returns whether the pod's last upgrade counts as a failure of the target.

        A failure counts even if an earlier attempt started the upgrade. An upgrade that the
        operator stopped, or that lacked resources, has not failed. After a restart of its
        container, the pod gets one more try, because the node or a user may have caused the
        restart.
        """
        last, revision = pod.upgrade_in(PodState.FAILED), self.target.revision
        if last is None or lacked_resources(pod) or must_stop_first(pod):
            return False
        tries, is_kept = self.tries_of(pod), _keeps_version(pod, revision)
        if last.interrupted and tries <= 1 and not (is_kept or killed_for_memory(pod)):
            return False
        # A try of a rejected attempt may fail before its rollback arrives. That try lacks the fix,
        # so it must not reject a retry. A pod that keeps the failed version would get no new try.
        was_rejected = revision in self.wanted.memory.once_rejected
        was_abandoned = was_rejected and is_older(last.id, self.command_id()) and not is_kept
        failed_now = pod.uid in self.in_flight and last.revision == revision
        is_requested = last.reason is FailureReason.REQUESTED
        if tries > 0 or (failed_now and not (is_requested or was_abandoned)):
            return True
        return is_kept and self._has_failed_again(pod)

    def _has_failed_again(self, pod: AssessedPod) -> bool:
        """A pod that keeps a failed version gets no command in a later attempt. Its agent's own
        tries count instead, or the release would not halt again before its deadline."""
        again, began = pod.recovery, self.wanted.memory.upgrade_started_at
        is_present = self.wanted.memory.update_revision == self.target.revision
        if not (again and again.failures and is_present):
            return False
        return is_before(began, format_unix_time(again.started_at))

    def tries_of(self, pod: AssessedPod) -> int:
        """Counts this attempt's failed tries in the pod, from its agent's last command."""
        if (last := pod.upgrade_in(PodState.FAILED)) is None:
            return 0
        prefix, _, tries = last.id.rpartition(".")
        return int(tries) + 1 if f"{prefix}.0" == self.command_id() and tries.isdecimal() else 0


def find_rollout_states(wanted: Wanted, target: Target) -> RolloutStates:
    """Returns the states of the pods in an upgrade, where every pod has the same target."""
    attempt = Attempt(wanted, target)
    return RolloutStates((pod, _forward_state(pod, attempt)) for pod in wanted.pods)


def find_rollback_states(wanted: Wanted, replaced: Collection[str] = ()) -> RolloutStates:
    """Returns the states of the pods in a rollback, where each pod returns to the stable target for
    its image. `replaced` names the pods that were created with the rejected image."""
    attempts = {each.revision: Attempt(wanted, each) for each in (IMAGE, stable(wanted.memory))}

    def rollout_state(pod: AssessedPod) -> RolloutState:
        attempt = attempts[stable_target(wanted.memory, pod).revision]
        return RolloutState.REPLACED if pod.name in replaced else _rollout_state(pod, attempt)

    return RolloutStates((pod, rollout_state(pod)) for pod in wanted.pods)


def stable_target(memory: Memory, pod: AssessedPod) -> Target:
    """Returns the stable target, or the target `image` for a pod that was created with the stable
    image."""
    target = stable(memory)
    # With a twin, the app's container may no longer have its first image.
    has_first = pod.twin is None or pod.twin.app.version.revision == IMAGE_REVISION
    if target.image and pod.base_image == target.image and has_first:
        return target if restart_of(target.revision) else IMAGE
    return target


def _forward_state(pod: AssessedPod, attempt: Attempt) -> RolloutState:
    """A pod that booted the stable revision is done, ready or not, unless a stop took it down."""
    found, wanted = _rollout_state(pod, attempt), attempt.wanted
    if (
        found is RolloutState.AWAITING_PROMOTION
        and wanted.spec.strategy.switches_in_waves
        and not pod.weight
    ):
        return RolloutState.RUNNING  # it waits for its wave, and does not serve yet
    has_booted = found is RolloutState.BOOTED or (
        found is RolloutState.UNREACHABLE and _restarts_between_releases(pod, attempt)
    )
    if has_booted and attempt.is_stable and not _is_unready_by_stop(wanted, pod):
        return RolloutState.DONE
    return found


def _restarts_between_releases(pod: AssessedPod, attempt: Attempt) -> bool:
    """Returns whether only the pod's launcher does not respond, and the agent reports that the next
    launcher will start the revision. The status would otherwise report each restart of a container
    as an upgrade."""
    is_idle = not (attempt.wanted.memory.has_open_release or pod.open_upgrade)
    has_agent = pod.agent is not None
    return has_agent and is_idle and attempt.is_committed_in(pod) and not pod.lacks_image


def _is_unready_by_stop(wanted: Wanted, pod: AssessedPod) -> bool:
    """Returns whether the pod has not returned to its Services since its last stop. A pipeline must
    wait for the return, even if the release already has a result: a revision can become stable
    without its young pods, and a rejection comes before the previous version has started again."""
    progress, memory = pod.progress, wanted.memory
    if progress is None or pod.stop is None:
        return False
    began, ended = format_unix_time(progress.started_at), format_unix_time(progress.finished_at)
    if pod.is_down or pod.recovery or began <= pod.unready_since <= ended:
        return True
    # A pod that an undone release has stopped or withdrawn must serve again first, or the undo
    # would succeed while the pod is down. The end of the gap is not enough: the pod gets clients
    # only when the kubelet has probed it again. An undo has no hold if it undoes a named version,
    # or if it has missed the webhook.
    is_unheld = memory.has_open_release and not wanted.release.holds_rollout
    known = entry(memory, memory.stable_revision)
    if not (wanted.release is Release.UNDO or is_unheld) or (
        known and is_before(began, known.time)
    ):
        return False
    return pod.stop.permit is not Permit.STAGE or not is_before(pod.unready_since, began)


def _rollout_state(pod: AssessedPod, attempt: Attempt) -> RolloutState:
    """If the target's artifact is unknown, only pods that ran the revision before can go back to
    it."""
    found, target = _observed_state(pod, attempt), attempt.target
    is_own = program_of(target.revision) == IMAGE_REVISION
    if target.artifact or is_own or found in NEEDS_NO_ARTIFACT:
        return found
    last = pod.progress
    ran_before = last is not None and target.revision in (last.previous_revision, last.revision)
    return found if ran_before else RolloutState.ABSENT


def _observed_state(pod: AssessedPod, attempt: Attempt) -> RolloutState:
    revision, image, agent = attempt.target.revision, attempt.target.image, pod.agent
    if pod.is_shutting_down or pod.is_skipped:
        return RolloutState.ABSENT
    if not (pod.runs or pod.needs_replacement):
        return (
            RolloutState.NOT_CAPABLE
            if _init_runs_other_version(pod, attempt)
            else RolloutState.ABSENT
        )
    if not pod.injected:
        return _state_without_launcher(pod, attempt)
    if agent is None or agent.launcher is None:
        return _state_without_response(pod, attempt)
    if progress := pod.open_upgrade:
        if progress.revision != revision:
            return RolloutState.OTHER
        return (
            RolloutState.AWAITING_PROMOTION
            if progress.state is PodState.HOLDING
            else RolloutState.RUNNING
        )
    if _keeps_version(pod, revision) and not attempt.is_stable and attempt.has_failed(pod):
        return RolloutState.FAILED
    is_proven = pod.ready and pod.recovery is None
    if image and runs_its_image(pod, image) and has_restart(pod, revision):
        return RolloutState.DONE if is_proven else RolloutState.BOOTED
    if pod.revision == revision and pod.committed_revision == revision:
        is_done = is_proven or (pod.upgrade_to(revision) and not pod.stop)
        return (
            RolloutState.DONE
            if is_done and not agent.launcher.version_unused
            else RolloutState.BOOTED
        )
    if not pod.hot_capable:
        return RolloutState.NOT_CAPABLE
    return RolloutState.FAILED if attempt.has_failed(pod) else RolloutState.WAITING


def _init_runs_other_version(pod: AssessedPod, attempt: Attempt) -> bool:
    """Returns whether a starting pod's init containers run another version than the named one. If
    such an init container fails or hangs, the pod never starts, and only a rolling update brings
    the fix."""
    if attempt.wanted.release is not Release.NAMED or pod.waiting or pod.boot_failure:
        return False
    has_other = pod.boot_revision != program_of(attempt.target.revision)
    return has_other and bool(pod.record.init_containers)


def _state_without_response(pod: AssessedPod, attempt: Attempt) -> RolloutState:
    target = attempt.target
    is_new = pod.runs_own_program and pod.origin == target.image and not attempt.is_stable
    if is_new and not (pod.may_overlap or pod.node_is_lost):
        return RolloutState.BOOTED  # a replacement would fail in the same way
    # A pod commits a version that touches data before its start, and is ready while clients wait.
    is_proven = pod.ready and target.revision != attempt.wanted.memory.touched.revision
    is_done = is_proven and attempt.is_committed_in(pod) and not _may_be_unused(pod, attempt)
    return RolloutState.DONE if is_done else RolloutState.UNREACHABLE


def _may_be_unused(pod: AssessedPod, attempt: Attempt) -> bool:
    """Returns whether the app might not run the version's file. Only the launcher can tell whether
    the app runs a file that the command does not name."""
    artifact = attempt.target.artifact
    if artifact is None or attempt.is_stable or attempt.wanted.follows_workload:
        return False
    is_file = artifact.replaces.startswith("/") and artifact.format not in ARCHIVES
    words = command_words(attempt.wanted.spec, attempt.wanted.app) or pod.command
    return is_file and not any(artifact.replaces in word for word in words)


def _state_without_launcher(pod: AssessedPod, attempt: Attempt) -> RolloutState:
    """A pod that was created with a followed image has the target. Such a pod cannot serve as a
    canary, because neither routes nor an analysis can find it. Otherwise a pod may lack the
    launcher only if the image's command was not known, if injection was suspended, or if no release
    waits for its launcher."""
    target, memory = attempt.target, attempt.wanted.memory
    step = memory.current_step_index if target.revision == memory.update_revision else 0
    has_steps_left = not attempt.is_stable and step < len(attempt.wanted.seen.spec.strategy.steps)
    has_image = bool(target.image) and pod.origin == target.image
    is_own = has_image or program_of(target.revision) == IMAGE_REVISION
    is_expected = pod.command_of_image or pod.record.suspended or pod.needs_no_launcher
    has_target = (has_image and not has_steps_left) or (is_own and is_expected)
    if has_target and has_restart(pod, target.revision):
        return RolloutState.DONE if pod.ready else RolloutState.BOOTED
    return RolloutState.NOT_INJECTED


def runs_its_image(pod: AssessedPod, image: str) -> bool:
    """Returns whether the pod has this image, and runs the program in it."""
    if pod.agent is None or pod.base_image != image:
        return False
    return pod.revision == pod.committed_revision and program_of(pod.revision) == IMAGE_REVISION


def has_restart(pod: AssessedPod, revision: str) -> bool:
    """Returns whether the pod's configuration is at least that of the revision's restart."""
    return restart_of(revision) <= max(pod.restart, restart_of(pod.committed_revision))


def reported_state(pod: AssessedPod, rollout_state: RolloutState) -> RolloutState:
    """Returns the state that the status and the metrics show. They call a pod unreachable if it is
    done but does not respond."""
    if rollout_state is RolloutState.REPLACED:
        return RolloutState.BOOTED
    if rollout_state is RolloutState.WAITING and pod.agent and pod.agent.superseded:
        return RolloutState.SUPERSEDED
    unresponsive = not pod.responds and (rollout_state is RolloutState.DONE or pod.is_skipped)
    if unresponsive and not pod.injected:
        return RolloutState.NOT_INJECTED
    return RolloutState.UNREACHABLE if unresponsive else rollout_state


def failed_hand_over(pod: AssessedPod) -> Progress | None:
    """Returns the pod's last upgrade if the old process could not hand over. That says nothing
    about the new version."""
    return _failed_with(pod, FailureReason.NOT_HOT_CAPABLE) or killed_for_memory(pod)


def killed_for_memory(pod: AssessedPod) -> Progress | None:
    """Returns the pod's last upgrade if the kernel killed the container while both processes
    ran."""
    last = pod.upgrade_in(PodState.FAILED) if pod.was_oom_killed and pod.stop is None else None
    if last is None or last.retired or not last.interrupted:
        return None
    why = "the kernel killed the container while two processes shared its memory limit"
    return replace(last, message=f"{why}; raise the limit")


def must_stop_first(pod: AssessedPod) -> bool:
    """Returns whether the pod's last upgrade only showed that no second process may run."""
    return not pod.may_overlap and pod.stop is None and failed_hand_over(pod) is not None


def is_permanently_blocked(pod: AssessedPod, rollout_state: RolloutState) -> bool:
    """Returns whether the pod's agent waits for a container that the kubelet never starts, or for a
    change of the pod that the API server refuses."""
    if rollout_state not in IN_FLIGHT or (progress := pod.progress) is None:
        return False
    if any(each.abandoned and each.name in progress.awaits_init for each in pod.image_containers):
        return True
    may_stop = pod.has_permit(Permit.STOP)
    awaits_container = progress.awaits is not None or bool(progress.awaits_init)
    is_refused = bool(pod.image_change_refused) or pod.image_container_forbidden
    return is_refused and (awaits_container or (pod.is_stopping_first and not may_stop))


def _keeps_version(pod: AssessedPod, revision: str) -> bool:
    """Returns whether the revision has started after a stop, and the pod still has it."""
    return pod.started_after_stop and pod.committed_revision == revision


def found_other_libraries(pod: AssessedPod) -> Progress | None:
    """Returns the pod's last upgrade if the program needs libraries that only its image has."""
    return _failed_with(pod, FailureReason.OTHER_LIBRARIES)


def fetch_failed(pod: AssessedPod) -> Progress | None:
    """Returns the pod's last upgrade if the agent could not fetch the program."""
    return _failed_with(pod, FailureReason.FETCH_FAILED, FailureReason.STORE_FULL)


def lacked_resources(pod: AssessedPod) -> Progress | None:
    """Returns the pod's last upgrade if the launcher had no memory or kernel resources for a second
    process. That says nothing about the new version."""
    return None if pod.started_after_stop else _failed_with(pod, *SHORTAGES)


def uses_own_program(pod: AssessedPod, revision: str, image: str) -> bool:
    """Returns whether a restart of this followed image needs no copy of it in the pod."""
    return bool(restart_of(revision) and image and pod.base_image == image)


def needs_no_copy(pod: AssessedPod, revision: str, image: str) -> bool:
    """Returns whether a restart finds its program in the pod: the image's own program, or the copy
    that runs."""
    running = pod.committed_revision
    is_restart = running != revision and program_of(running) == program_of(revision)
    return is_restart or uses_own_program(pod, revision, image)


def _failed_with(pod: AssessedPod, *reasons: FailureReason) -> Progress | None:
    last = pod.upgrade_in(PodState.FAILED)
    return last if last and last.reason in reasons else None
