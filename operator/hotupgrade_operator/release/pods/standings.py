"""Decides where all pods are on their way to a revision, or back to the stable one.

A revision is made for one image, so a pod with another image goes back to its own program.
"""

from collections.abc import Collection, Iterable

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.revision import program_of, restart_of
from hotupgrade_api.stop_first import Permit
from hotupgrade_operator.objects.kube.timestamps import format_unix_time, is_before
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.revisions import IMAGE, Target, entry, stable
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted
from hotupgrade_operator.release.pods.standing import Attempt, Standing, Standings, standing_of

# An upgrade to the revision needs no artifact in these pods.
NEEDS_NO_ARTIFACT = (Standing.DONE, Standing.BOOTED, Standing.OTHER)


def find_standings(
    wanted: Wanted, target: Target, only: Iterable[AssessedPod] | None = None
) -> Standings:
    """On the way forward, every pod goes to the same target."""
    memory = wanted.memory
    this = attempt(wanted.seen, memory, target)
    pods = wanted.pods if only is None else only
    found = Standings((pod, _standing(pod, target, this)) for pod in pods)
    if wanted.spec.strategy.flips_in_waves:  # a pod that waits for its wave does not serve yet
        found = Standings((p, Standing.RUNNING if _awaits_wave(p, s) else s) for p, s in found)
    if target.revision != memory.stable_revision:
        return found
    # A pod that booted the stable revision is done, ready or not. One that an undone release has
    # stopped must serve again first, or the undo would succeed while that pod is down. An undo has
    # no hold if it is that of a named version, or has missed the webhook.
    is_unheld = memory.has_open_release and not wanted.release.holds_rollout
    is_undone = wanted.release is Release.UNDO or is_unheld

    def is_done(pod: AssessedPod) -> bool:
        if _is_unready_by_its_stop(pod):
            return False
        return not (is_undone and _may_be_unready_by_release(memory, pod))

    return Standings(
        (pod, Standing.DONE if s is Standing.BOOTED and is_done(pod) else s) for pod, s in found
    )


def find_rollback_standings(wanted: Wanted, replaced: Collection[str] = ()) -> Standings:
    """On the way back, each pod goes to the stable target for its image. `replaced` names the pods
    that were created with the rejected one."""
    memory = wanted.memory
    attempts = {t.revision: attempt(wanted.seen, memory, t) for t in (IMAGE, stable(memory))}
    targets = ((pod, stable_target(memory, pod)) for pod in wanted.pods)
    return Standings(
        (
            pod,
            Standing.REPLACED if pod.name in replaced else _standing(pod, t, attempts[t.revision]),
        )
        for pod, t in targets
    )


def stable_target(memory: Memory, pod: AssessedPod) -> Target:
    """Returns the stable revision, or the image's own if that one was made for another image."""
    target = stable(memory)
    image = pod.agent.base.image if pod.agent else ""
    # With a twin, the app's container may no longer have its first image.
    has_first = pod.twin is None or pod.twin.app.version.revision == IMAGE_REVISION
    if image and image == target.image and has_first:
        return target if restart_of(target.revision) else IMAGE
    if target.artifact and pod.agent and pod.agent.base.is_other_image(target.base):
        return IMAGE
    return target


def attempt(seen: Observation, memory: Memory, target: Target) -> Attempt:
    """Returns the present attempt at the target."""
    is_stable = target.revision == memory.stable_revision
    step = memory.current_step_index if target.revision == memory.update_revision else 0
    return Attempt(
        target.revision,
        seen.uid,
        memory.attempt,
        target.base if target.artifact else None,  # the revision `image` fits any image
        target.image,
        memory.in_flight,
        is_stable=is_stable,
        is_started=target.revision == memory.touched.revision,
        has_steps_left=not is_stable and step < len(seen.spec.strategy.steps),
        follows_rejection=target.revision in memory.once_rejected,
    )


def _standing(pod: AssessedPod, target: Target, this: Attempt) -> Standing:
    found = standing_of(pod, this)
    is_own = program_of(target.revision) == IMAGE_REVISION
    if target.artifact or is_own or found in NEEDS_NO_ARTIFACT:
        return found
    # Without its artifact, only pods that ran the revision before can go back to it.
    last = pod.progress
    ran_before = last is not None and target.revision in (last.previous_revision, last.revision)
    return found if ran_before else Standing.ABSENT


def _may_be_unready_by_release(memory: Memory, pod: AssessedPod) -> bool:
    """Returns whether a release after the stable one has stopped or withdrawn this unready pod. The
    end of its gap is not enough: it gets clients only when the kubelet has probed it again."""
    if pod.progress is None or pod.stop is None:
        return False
    began = format_unix_time(pod.progress.started_at)
    known = entry(memory, memory.stable_revision)
    if known and is_before(began, known.time):
        return False
    return pod.stop.permit is not Permit.STAGE or not is_before(pod.unready_since, began)


def _is_unready_by_its_stop(pod: AssessedPod) -> bool:
    """Returns whether it has not been back in its Services since its last stop. A pipeline must
    wait for that, even if the release has its result: a revision becomes stable without its young
    pods, and a rejection comes before the previous version has started again."""
    progress = pod.progress
    if progress is None or pod.stop is None:
        return False
    if pod.is_down or pod.recovery:
        return True
    began, ended = format_unix_time(progress.started_at), format_unix_time(progress.finished_at)
    return began <= pod.unready_since <= ended


def _awaits_wave(pod: AssessedPod, standing: Standing) -> bool:
    progress = pod.progress
    return standing is Standing.PROCESS_HELD and progress is not None and not progress.weight
