"""Decides which pods a step replaces, so that an image that cannot go hot keeps steps and analysis.

The rollout stays held, and the hold says how many pods get the image. The workload's controller
cannot stop half-way or go back, so the operator does the controller's work, within the workload's
own limits: it scales the ReplicaSets of a Deployment, and deletes pods of other workloads, whose
successors get their image from the webhook. The hold ends after the rollback window.
"""

from hotupgrade_api.analysis import has_metrics
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.revision import program_of
from hotupgrade_operator.release.delivery.checks.table import pod_obstacles
from hotupgrade_operator.release.delivery.replace.own_rollout import has_failed
from hotupgrade_operator.release.delivery.replace.rolling import Fallback, Replacement
from hotupgrade_operator.release.model.actions import ReplacePods
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.delivery import Obstacle
from hotupgrade_operator.release.model.revisions import STABLE, Target
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.budget import Budget
from hotupgrade_operator.release.pods.rollout_state import RolloutState, RolloutStates


def applies(wanted: Wanted, target: Target, rollout_states: RolloutStates) -> bool:
    """Returns whether the steps replace pods, which they do if no pod can get the image hot. Once
    they have begun to replace pods, they continue to."""
    if not (wanted.is_image_of_hold(target) and wanted.delivery.can_roll_in_steps):
        return False
    if wanted.memory.going_back or target.revision == wanted.memory.stable_revision:
        return False
    return wanted.seen.workload.hold.replaced > 0 or bool(obstacles(wanted, rollout_states))


def obstacles(wanted: Wanted, rollout_states: RolloutStates) -> list[Obstacle]:
    """Returns the obstacle of each old pod. The result is empty unless every old pod has an
    obstacle that a new pod would not have."""
    new = {pod.name for pod in _pods_with_image(wanted, wanted.image_of_hold)}
    old = rollout_states.without(RolloutState.ABSENT).where(lambda pod: pod.name not in new)
    found = [each for each in pod_obstacles(wanted, old).values() if not each.is_permanent]
    return found if len(found) == len(old) else []


def unproven_pods(wanted: Wanted) -> dict[str, str]:
    """Names the pods that were created with an unproven image, by a step or because the webhook was
    missed. Each name maps to the revision of the image, which is empty if no operator has pulled
    the image. Such a pod has a launcher if only the webhook call for its controller was missed. If
    the app keeps data, the operator itself gives new pods the started version."""
    record = wanted.seen.workload.hold.record
    if record is None or not wanted.delivery.can_replace_pods:
        return {}
    tried = dict.fromkeys(sorted(wanted.overtaken_images), "")
    if has_failed(wanted.memory, record.image):
        tried[record.image] = ""  # the history gets it only in the first plan of its hold
    tried |= {e.image: e.revision for e in wanted.memory.history if e.image and e.result != STABLE}
    tried.pop(record.good_image, None)
    return {
        pod.name: tried[image]
        for image in tried
        for pod in _pods_with_image(wanted, image)
        if wanted.delivery.can_roll_in_steps or not (pod.injected and wanted.delivery.keeps_data)
    }


def pods_to_roll_back(wanted: Wanted, target: Target) -> set[str]:
    """Names the pods that go back to the good image, because their image is outdated."""
    found = {
        name for name, revision in unproven_pods(wanted).items() if revision != target.revision
    }
    found -= {pod.name for pod in _pods_with_image(wanted, target.image)}
    if wanted.is_image_of_hold(target) or wanted.is_pulling:
        found -= _in_good_replica_set(wanted, found)  # they get the next image as their peers do
    return set() if found and wanted.delivery.keeps_data else found


def pods_without_launcher(wanted: Wanted, rollout_states: RolloutStates) -> list[AssessedPod]:
    """Returns the new pods that have missed the webhook. Each counts towards the step's number of
    pods. Its replacement might miss the webhook again, so the operator keeps the pod."""
    return [
        pod
        for pod in rollout_states.at(RolloutState.NOT_INJECTED)
        if pod.origin == wanted.image_of_hold
    ]


def needs_launcher(wanted: Wanted) -> bool:
    """Returns whether a step cannot use such a pod, as neither a route nor an analysis finds it."""
    return has_metrics(wanted.spec.analysis) or wanted.spec.traffic_routing is not None


def find_fallback(wanted: Wanted, target: Target, rollout_states: RolloutStates) -> Fallback | None:
    """Returns None if no pod is replaced while the rollout is held."""
    reason, message, cause_id = str(Reason.ROLLOUT_UNDER_WAY), "step by step", ""
    if to_roll_back := pods_to_roll_back(wanted, target):
        message = f"{len(to_roll_back)} go back to the last good image"
        if not wanted.delivery.rules.unavailable and (
            kept := _in_good_replica_set(wanted, to_roll_back)
        ):
            message += f"; maxUnavailable lets no pod stop, so {min(kept)} stays: delete it"
    elif not applies(wanted, target, rollout_states):
        return None
    elif needs_launcher(wanted) and (missed := pods_without_launcher(wanted, rollout_states)):
        message = f"{missed[0].name} has no launcher, so the steps wait until you delete it"
    elif found := obstacles(wanted, rollout_states):
        reason, message, cause_id = found[0].reason.value, found[0].message, found[0].finding.id
    return Fallback(Replacement.IN_STEPS, reason, message, cause_id=cause_id)


def actions(wanted: Wanted, target: Target) -> list[ReplacePods]:
    """Replaces only as many pods as the stored hold allows, because the webhook reads the hold to
    choose the image of each new pod."""
    hold, to_roll_back = wanted.seen.workload.hold, pods_to_roll_back(wanted, target)
    new = _pods_with_image(wanted, target.image) if target.image == wanted.image_of_hold else []
    needs_deletion = bool(to_roll_back) and to_roll_back == _in_good_replica_set(
        wanted, to_roll_back
    )
    if wanted.kind.has_replica_sets and not needs_deletion:
        present = len(wanted.active_pods)
        is_scaled = len(new) == hold.replaced and present == wanted.delivery.rules.replicas
        return [] if is_scaled and not to_roll_back else [ReplacePods()]
    rules, pods = wanted.delivery.rules, _next_pods(wanted, {pod.name for pod in new}, to_roll_back)
    budget = Budget.of(wanted.pods, rules.replicas, rules.unavailable)
    chosen = budget.take(pods[: rules.unavailable])
    # A rollback may interrupt the workload's own rollout, whose controller deletes pods until the
    # hold begins. The watch may not show the last deletion yet, and another could cost a quorum.
    counted = budget.available if to_roll_back else frozenset()
    return [ReplacePods(chosen, counted)] if chosen else []


def _in_good_replica_set(wanted: Wanted, names: set[str]) -> set[str]:
    """Returns those of these pods that no scaling replaces. A restore creates a pod with the image
    that it has got hot, but leaves it in the ReplicaSet of its first image."""
    if not (names and wanted.kind.has_replica_sets):
        return set()
    return names & {pod.name for pod in wanted.pods if pod.record.has_restored_image}


def _pods_with_image(wanted: Wanted, image: str) -> list[AssessedPod]:
    """Returns the pods that were created with the image, and run its own program."""
    created = (pod for pod in wanted.active_pods if pod.origin == image)
    return [pod for pod in created if program_of(pod.committed_revision) == IMAGE_REVISION]


def _next_pods(wanted: Wanted, new: set[str], to_roll_back: set[str]) -> list[AssessedPod]:
    """Chooses the pods to delete, those of a StatefulSet from its highest ordinal."""
    count, rules = wanted.seen.workload.hold.replaced, wanted.delivery.rules
    pods = sorted(wanted.active_pods, key=lambda pod: rules.replacement_order(pod.name, pod.ready))
    missing = max(0, rules.replicas - len(pods))
    if to_roll_back:
        return sorted((pod for pod in pods if pod.name in to_roll_back), key=lambda pod: pod.ready)
    if rules.is_ordered:
        return [] if missing else [pod for pod in pods[:count] if pod.name not in new]
    old = [pod for pod in pods if pod.name not in new]
    return old[: max(0, count - len(new) - missing)]
