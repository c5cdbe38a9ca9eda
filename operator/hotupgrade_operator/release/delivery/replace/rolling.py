"""Decides when the workload replaces its pods, because some cannot be upgraded hot.

The rolling update comes last: after the steps, when no pod can be upgraded hot any longer. The
operator starts it with an annotation on the pod template. What the new pods run is decided by
status.fallbackRevision. The annotation's value, the token, names the attempt: each attempt starts
one rolling update, and a restarted operator sees that it was started.

Another controller may write the pod template, too, and remove the annotation. That undoes the
rolling update. status.rollout counts the starts, so that this does not repeat forever.
"""

from dataclasses import dataclass
from datetime import datetime
from enum import Enum, auto

from msgspec.structs import replace

from hotupgrade_api.artifact import IMAGE_REVISION, OciSource
from hotupgrade_api.image_status import ResolvedImage
from hotupgrade_api.resource import ANNOTATION_ROLLED
from hotupgrade_api.resource_status import RememberedStatus, Rollout
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.kube.timestamps import format_time, seconds_since
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.delivery.checks.image_process import token_for_moved_tag
from hotupgrade_operator.release.delivery.checks.table import pod_obstacles
from hotupgrade_operator.release.model.actions import ReplaceUninjectedPods, StartRollingUpdate
from hotupgrade_operator.release.model.app_command import replaced_path
from hotupgrade_operator.release.model.causes import Cause, CauseId
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.delivery import FallbackReason, Finding, Obstacle
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.resolution import Resolved
from hotupgrade_operator.release.model.revisions import STABLE, Target, entry
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted
from hotupgrade_operator.release.pods.rollout_state import (
    FINISHED,
    IN_FLIGHT,
    Attempt,
    RolloutState,
    RolloutStates,
    is_permanently_blocked,
    lacked_resources,
    stable_target,
)

# A pod may have memory or kernel resources again a moment later.
MEMORY_TIMEOUT_SECONDS = 60.0
MAX_TRIES = 3
# The pauses after the first and the second rolling update that were undone. The third rolling
# update is the last.
PAUSES_SECONDS = (60.0, 600.0)
RETRY_SECONDS = 10.0  # after the API server refused the annotation
WITH_EDIT = Obstacle(
    FallbackReason.REQUIRES_RESTART,
    Finding("", "the pod template changes together with the version", id=CauseId.TEMPLATE_CHANGED),
)


class Replacement(Enum):
    """The state of a rolling update that some pods need."""

    DUE = auto()
    BACKING_OFF = auto()  # it starts after a pause, such as after it was undone
    RUNNING = auto()
    IN_STEPS = auto()  # the rollout stays held: rolling_in_steps.py
    NEEDS_USER = auto()  # the workload replaces no pod by itself
    IMPOSSIBLE = auto()
    FAILED = auto()  # it has run, and did not help


BY_CONTROLLER = (Replacement.DUE, Replacement.BACKING_OFF, Replacement.RUNNING)
BEGUN = (Replacement.RUNNING, Replacement.FAILED)
STUCK = (Replacement.NEEDS_USER, Replacement.IMPOSSIBLE, Replacement.FAILED)


@dataclass(frozen=True)
class Fallback:
    state: Replacement
    reason: str  # of the condition Fallback: a Cause, ROLLOUT_UNDER_WAY or ROLLOUT_UNDONE
    message: str
    token: str = ""  # the value of the annotation
    why_stuck: str = ""
    single: ReplaceUninjectedPods | None = None  # single pods to replace instead of all
    what: str = "a rolling update replaces the pods"
    cause_id: str = ""  # empty once the rolling update runs

    @property
    def text(self) -> str:
        return f"{self.what}: {self.message}"


def resolve(seen: Observation, spec: HotUpgradeSpec, source: OciSource, why: Cause) -> Resolved:
    """Accepts an image that only new pods can get. Their nodes resolve its tag."""
    path = source.path or replaced_path(spec, seen.workload)
    return Resolved(why.written_to(ResolvedImage(ref=source.ref, image=source.ref, path=path)))


def find_fallback(
    wanted: Wanted, target: Target, rollout_states: RolloutStates, rollback: bool
) -> Fallback | None:
    """Returns the rolling update that some pods need. Returns None while hot upgrades continue, and
    when every pod is finished."""
    workload, left = wanted.seen.workload, rollout_states.without(*FINISHED)
    if not left or not wanted.spec.strategy.may_roll:
        return None
    if rollback and wanted.release.holds_rollout:
        return None  # a rolling update would bring the rejected image
    token = token_of(wanted.seen.uid, wanted.memory, target)
    rollout = current_rollout(workload, wanted.memory.rollout, token)
    rolled = workload.token == token or rollout.ended
    if rolled and (workload.rolling or not left.without(RolloutState.BOOTED)):
        pod = min(left.pods, key=lambda pod: pod.ready)
        message = f"{len(left)} pods are not replaced or not ready yet; one is {pod.name}"
        return Fallback(Replacement.RUNNING, Reason.ROLLOUT_UNDER_WAY, message, token)
    if (obstacle := _remaining_obstacle(wanted, target, left, rollback)) is None:
        return None
    return _fallback_for_obstacle(obstacle, wanted, rollout, rolled, left.pods[0].name)


def token_of(uid: str, memory: Memory, target: Target) -> str:
    """Each attempt has one token. A HotUpgrade that is created again counts its attempts from 1, so
    the token has a part of the UID."""
    return f"{target.revision}.{uid.partition('-')[0]}.{memory.attempt}"


def token_of_fallback(memory: RememberedStatus) -> str:
    """Returns the token of the template whose pods start status.fallbackRevision. It is empty if no
    rolling update was started for that, as in a workload without pods: then all new pods do."""
    token, revision = memory.rollout.token, memory.fallback_revision
    return token if memory.rollout.count and revision and token.startswith(f"{revision}.") else ""


def is_under_way(wanted: Wanted) -> bool:
    """Returns whether the workload replaces its pods for the operator's last request."""
    workload, last = wanted.seen.workload, wanted.memory.rollout
    return workload.token == last.token != "" and workload.rolling and not last.ended


def is_unfinished(wanted: Wanted) -> bool:
    """Returns whether the operator's rolling update for a named version goes on. It may wait for a
    pod whose version is no longer wanted. Only a deletion frees a StatefulSet, as with an image."""
    if wanted.release is not Release.NAMED or wanted.kind.is_ordered:
        return False
    revision = wanted.memory.rollout.token.partition(".")[0]
    if (revision == IMAGE_REVISION or entry(wanted.memory, revision)) and is_under_way(wanted):
        return True
    # A workload shows no rolling update once its old pods are gone, even if none is ready.
    unproven = {e.revision for e in wanted.memory.history if e.artifact and e.result != STABLE}
    created = (pod for pod in wanted.live_pods if pod.boot_revision in unproven)
    return any(not pod.ready and pod.committed_revision == pod.boot_revision for pod in created)


def after_moved_tag(wanted: Wanted) -> list[StartRollingUpdate]:
    """Replaces pods that got the command of the tag's former image. The webhook could not know that
    the tag had moved."""
    workload, spec = wanted.seen.workload, wanted.spec
    stays = spec.paused or not spec.strategy.may_roll
    if stays or wanted.release.holds_rollout or workload.unrollable or wanted.images.open:
        return []
    token = token_for_moved_tag(wanted.image_facts)
    return [] if token in ("", workload.token) else [StartRollingUpdate(token)]


def lacks_former_image(wanted: Wanted, pod: AssessedPod) -> bool:
    """Returns whether the pod's container cannot restart, and a new pod would have another
    image."""
    is_delivered_hot = wanted.release is Release.DELIVERED_HOT
    return is_delivered_hot and pod.lacks_image and pod.origin != wanted.followed_image


def current_rollout(workload: Workload, recorded: Rollout, token: str) -> Rollout:
    """Returns the rolling update with this token, as far as it got."""
    if recorded.token != token:
        return Rollout(token=token)
    ended = recorded.ended or (workload.token == token and not workload.rolling)
    return replace(recorded, ended=ended)


def record_start(workload: Workload, recorded: Rollout, token: str, now: datetime) -> Rollout:
    """Returns status.rollout for a rolling update with this token that starts now."""
    before = current_rollout(workload, recorded, token)
    return Rollout(
        token=token,
        count=before.count if had_no_effect(workload, before) else before.count + 1,
        time=format_time(now),
        workload_generation=workload.generation,
    )


def _remaining_obstacle(
    wanted: Wanted, target: Target, left: RolloutStates, rollback: bool
) -> Obstacle | None:
    """Says why the unfinished pods are replaced; None if they go hot, or new pods would not
    help."""
    memory = wanted.memory
    is_return = wanted.release is Release.NAMED and target.revision == memory.stable_revision
    if not (rollback or is_return) and wanted.step is not None:
        return None
    if not rollback and any(pod.is_outgoing for pod in left.pods):
        return WITH_EDIT
    if wanted.delivery.obstacles:
        left = RolloutStates(
            (p, RolloutState.WAITING if is_permanently_blocked(p, at) else at) for p, at in left
        )
    if _hot_upgrades_continue(wanted, left):
        return None
    targets = {pod.name: stable_target(memory, pod) if rollback else target for pod in left.pods}
    # These pods do not respond, but have the revision that a new pod would get.
    unresponsive = (pod for pod in left.at(RolloutState.UNREACHABLE) if not pod.node_is_lost)
    have_target = {
        pod.name for pod in unresponsive if pod.committed_revision == targets[pod.name].revision
    }
    lacking = left.where(lambda pod: pod.name not in have_target or lacks_former_image(wanted, pod))
    waiting = lacking.at(RolloutState.WAITING)
    short = {
        p.name: why for p in waiting if (why := _persistent_shortage(wanted, p, targets[p.name]))
    }
    obstacles = {**short, **pod_obstacles(wanted, lacking)}
    if any(pod.name not in obstacles for pod in waiting):
        return None
    reasons = [
        each for each in obstacles.values() if justifies_rolling_update(wanted, each, rollback)
    ]
    return min(reasons, key=lambda obstacle: obstacle.is_permanent, default=None)


def _hot_upgrades_continue(wanted: Wanted, left: RolloutStates) -> bool:
    """Recognizes the usual case without checking thousands of pods for obstacles: an upgrade is
    under way, or no pod has failed and the first pod can start."""
    if not wanted.delivery.may_overlap:  # a pod that only waits for its permit can be replaced
        return any(not pod.awaits_permit for pod in left.at(*IN_FLIGHT))
    if left.has(*IN_FLIGHT):
        return True
    pod, rollout_state = left[0]
    may_start = rollout_state is RolloutState.WAITING and not left.has(RolloutState.FAILED)
    return may_start and not (
        lacked_resources(pod) or pod_obstacles(wanted, RolloutStates(left[:1]))
    )


def _fallback_for_obstacle(
    obstacle: Obstacle, wanted: Wanted, rollout: Rollout, rolled: bool, pod: str
) -> Fallback:
    reason, message = obstacle.reason.value, obstacle.message
    workload, ref, why = wanted.seen.workload, wanted.spec.workload_ref, ""
    state = (
        Replacement.BACKING_OFF
        if is_backing_off(workload, rollout, wanted.now)
        else Replacement.DUE
    )
    if obstacle.is_permanent:
        state = Replacement.FAILED if rolled else Replacement.IMPOSSIBLE
        why = f"a new pod would have the same problem: {message}"
    elif rolled:
        state, why = Replacement.FAILED, f"the rolling update did not help {pod}: {message}"
    elif workload.unrollable:
        state = Replacement.NEEDS_USER
        why = f"cannot start a rolling update of {ref.kind} {ref.name}: {workload.unrollable}"
    elif rollout.count and not had_no_effect(workload, rollout):  # the annotation was removed
        reason, message = Reason.ROLLOUT_UNDONE, _undone_message(wanted, rollout)
        if rollout.count > len(PAUSES_SECONDS):
            state, why = Replacement.IMPOSSIBLE, f"{message}; edit the spec to try again"
    return Fallback(state, reason, message, rollout.token, why, cause_id=obstacle.finding.id)


def _persistent_shortage(wanted: Wanted, pod: AssessedPod, target: Target) -> Obstacle | None:
    """Says what the launcher still lacks for a second process after the last try."""
    failed = lacked_resources(pod)
    if not failed or Attempt(wanted, target).tries_of(pod) < MAX_TRIES:
        return None
    finding = Finding("", f"{pod.name}: {failed.message}", id=CauseId.RESOURCE_SHORTAGE)
    return Obstacle(FallbackReason.RESOURCE_SHORTAGE, finding)


def justifies_rolling_update(wanted: Wanted, obstacle: Obstacle, rollback: bool = False) -> bool:
    """Returns whether the obstacle is a reason for a rolling update now."""
    if rollback and obstacle.reason is FallbackReason.NOT_INJECTED:
        return False  # the pod never had the rejected revision
    has_lasted = seconds_since(wanted.memory.progressed_at, wanted.now) >= MEMORY_TIMEOUT_SECONDS
    return has_lasted or not obstacle.may_be_temporary


def is_backing_off(workload: Workload, rollout: Rollout, now: datetime) -> bool:
    """Returns whether it is too early for the next start."""
    if not rollout.count:
        return False
    pause = RETRY_SECONDS
    if not had_no_effect(workload, rollout):
        pause = PAUSES_SECONDS[min(rollout.count, len(PAUSES_SECONDS)) - 1]
    return seconds_since(rollout.time, now) < pause


def _undone_message(wanted: Wanted, rollout: Rollout) -> str:
    ref, writers = wanted.spec.workload_ref, wanted.seen.workload.template_writers
    text = f"{ANNOTATION_ROLLED} was removed from the pod template of {ref.kind} {ref.name}"
    times = f", {rollout.count} times" if rollout.count > 1 else ""
    who = f" (written by {', '.join(writers)})" if writers else ""
    return f"{text}{who}{times}: this undid the rolling update; the annotation must stay"


def had_no_effect(workload: Workload, rollout: Rollout) -> bool:
    """Returns whether the last start had no effect: the API server refused the annotation, or the
    operator was stopped before it wrote it."""
    return bool(rollout.count) and rollout.workload_generation == workload.generation
