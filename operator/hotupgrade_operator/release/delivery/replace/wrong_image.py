"""Finds pods whose image differs from the template's, but which the controller considers up to
date.

The controller compares only a label. A pod that is restored in the middle of a release has the
label of one template and the image of another, and the hold may end before the pod runs. A pod that
is restored without the webhook after a hot restart has old `env` values, and is treated in the same
way. missed_injection.py replaces these pods.
"""

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.revision import program_of
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted

WATCH_SECONDS = 20.0  # around a rolling update, one watch may be ahead of the other


def pods(wanted: Wanted) -> list[tuple[AssessedPod, str]]:
    """Returns the pods with a wrong image or old variables, each with its problem."""
    return [(pod, why) for pod in wanted.pods if (why := problem(wanted, pod))]


def problem(wanted: Wanted, pod: AssessedPod) -> str:
    """Says how the pod differs from its template. There is no problem if a hot upgrade or the
    workload will deliver the image, or if a user keeps the pod."""
    workload = wanted.seen.workload
    if workload.rolling or wanted.release.holds_rollout or not pod.is_live:
        return ""
    if pod.has_old_env:
        return "it was restored without the webhook, and lacks the env values of a hot restart"
    if wanted.release is not Release.LEFT_TO_WORKLOAD or workload.unrollable:
        return ""
    if pod.record.container not in ("", wanted.app.name):
        return ""  # spec.container has changed, and the first image is that of the former one
    if pod.first_image not in wanted.other_images or not _runs_first_image(pod):
        return ""
    return f"it was created with {pod.first_image}, but the pod template has {wanted.app.image}"


def restored_in_hold(wanted: Wanted) -> tuple[AssessedPod, ...]:
    """Returns the pods that the controller would keep after an undo, although they have an image of
    the held release. They are marked while the hold lasts, as the HotUpgrade may be deleted later.
    A pod with data or with an unfinished restore is not marked, because its replacement could
    damage the data."""
    record = wanted.seen.workload.hold.record
    if record is None or wanted.delivery.keeps_data or not wanted.spec.strategy.may_roll:
        return ()
    restored = (pod for pod in wanted.live_pods if pod.record.has_restored_image)
    images = (wanted.overtaken_images | {record.image}) - {record.good_image}
    return tuple(pod for pod in restored if pod.origin in images and not pod.is_being_restored)


def have_template_image(wanted: Wanted) -> bool:
    """Returns whether these pods differ from the template only in their variables."""
    return {pod.running_image or pod.first_image for pod, _ in pods(wanted)} == {wanted.app.image}


def why_kept(wanted: Wanted) -> str:
    """Returns why only a person may replace such a pod; empty if the operator may."""
    if wanted.delivery.keeps_data and not have_template_image(wanted):
        return "the template's image may be older than its data"
    if not wanted.spec.strategy.may_roll:
        return "spec.strategy.type is HotOnly"
    why = wanted.seen.workload.unrollable
    return f"the workload replaces no pod: {why}" if why else ""


def may_replace(wanted: Wanted) -> bool:
    changes = (max(pod.created, pod.ready_since) for pod in wanted.pods)
    is_recent = any(time and seconds_since(time, wanted.now) < WATCH_SECONDS for time in changes)
    return not (is_recent or why_kept(wanted))


def _runs_first_image(pod: AssessedPod) -> bool:
    if not pod.injected:
        return True
    if pod.twin is not None and pod.twin.app.version.revision != IMAGE_REVISION:
        return False
    is_own = program_of(pod.committed_revision) == IMAGE_REVISION
    return is_own and pod.running_image in ("", pod.first_image)
