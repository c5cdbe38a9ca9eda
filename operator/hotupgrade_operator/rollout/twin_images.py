"""Gives the twin, and then the app's container, the image that the pod's agent waits for.

hotupgrade_api/twin.py has the order. To the rest of the plan, this is one upgrade of the pod.
"""

from dataclasses import dataclass
from datetime import datetime

from hotupgrade_api.agent_messages import Progress
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.resource import IMAGE_REVISION
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.revision import program_of
from hotupgrade_api.twin import ContainerVersion, Role
from hotupgrade_operator.kube.image_container import ImageContainer
from hotupgrade_operator.kube.timestamps import seconds_since
from hotupgrade_operator.kube.twin_pod import CANNOT_START, ImageChange, TwinPod
from hotupgrade_operator.model.actions import (
    ChangeImage,
    CheckImage,
    TwinAction,
)
from hotupgrade_operator.model.image_checks import add_check, check_name, checks_of, unique_name
from hotupgrade_operator.model.image_source import (
    image_source,
    is_of_repository,
    with_image_digest,
)
from hotupgrade_operator.model.observation import Observation, PodObservation
from hotupgrade_operator.model.revisions import Target, entry
from hotupgrade_operator.model.standing import Standing, Standings
from hotupgrade_operator.model.standings import stable_target
from hotupgrade_operator.rollout.idle_twin import split_cpu
from hotupgrade_operator.rollout.image_copies import digests_are_of_one_platform

FRESH_SECONDS = 120.0  # a node removes no image that it pulled more recently (imageMinimumGCAge)
MOST_CHECKS = 3  # before the return: an image that has passed once fails only by accident
FIRST_CHANGE_SECONDS = 30.0  # the other pods wait no longer for the first one: its node may be gone


@dataclass(frozen=True)
class _Image:
    """ref: as a workload named it. digest: empty if each node resolves the tag itself."""

    ref: str
    digest: str

    @property
    def to_pull(self) -> str:
        return with_image_digest(self.ref, self.digest) if self.digest else self.ref


def check_image(seen: Observation) -> list[CheckImage]:
    """Resolves the tag: in one pod, or with earlyStart in all, which then need no other check."""
    check = seen.image_check
    if check is None or not check.whole:
        return []
    pods = [pod for pod in seen.pods if pod.twin and pod.started and not pod.is_ending]
    able = [p for p in pods if not (p.image_container(check.container) or p.image_container_error)]
    if seen.spec.strategy.early_start is None:
        is_begun = any(pod.image_container(check.container) for pod in pods)
        able = [] if is_begun else sorted(able, key=lambda pod: not pod.responds)[:1]
    return [CheckImage(pod, check.container, check.ref) for pod in able]


def change_images(
    seen: Observation, status: HotUpgradeStatus, target: Target, standings: Standings, now: datetime
) -> list[TwinAction]:
    """For each pod whose agent waits for an image."""
    pods = [pod for pod, where in standings if pod.twin and where is not Standing.ABSENT]
    waiting = [(pod, progress) for pod in pods if (progress := _awaited(pod))]
    if not waiting:
        return []
    actions, free = list[TwinAction](), _free_changes(pods, now)
    by_tag = digests_are_of_one_platform(seen)
    for pod, progress in waiting:
        if progress.awaits is Role.APP:
            actions += _to_app(pod, progress, now)
            continue
        is_stable = progress.revision == stable_target(status, pod).revision
        image = _image_of(pod, progress.revision, status, target, by_tag)
        if image and (is_stable or progress.revision == target.revision):  # else it is stopped
            planned = _to_twin(pod, progress, image, now)
            changes = any(isinstance(each, ChangeImage) for each in planned)
            actions += planned if free > 0 or not changes else []
            free -= changes
    return actions


def start_problem(pod: PodObservation, target: Target, now: datetime) -> str:
    """Why no container of the pod can start with the target's image; empty if one still may."""
    progress = pod.agent.progress if pod.agent else None
    if pod.twin is None or progress is None or progress.awaits is not Role.TWIN:
        return ""
    twin = pod.twin.twin
    if twin.version.upgrade == progress.id:
        is_down = twin.status.reason in CANNOT_START
        return f"container {twin.name} cannot start: {twin.status.reason}" if is_down else ""
    source = image_source(target.artifact)
    check = _check(
        pod, _Image(target.image, image_digest(source.ref) if source else ""), progress.id, now
    )
    return f"the image cannot start: {check.problem}" if check and check.cannot_start else ""


def return_change(twin: TwinPod, progress: Progress, now: datetime) -> ImageChange | None:
    """The image of the app's container, once the app runs in the twin. None: not now."""
    image = twin.changes.next_image
    if not image or twin.app.version.upgrade == progress.id or twin.back_off_left(image, now):
        return None
    return twin.change(Role.APP, image, twin.twin.version, now)


def _awaited(pod: PodObservation) -> Progress | None:
    progress = pod.agent.progress if pod.agent else None
    if progress is None or progress.awaits is None or pod.twin is None:
        return None
    return None if pod.twin.of(progress.awaits).version.upgrade == progress.id else progress


def _free_changes(pods: list[PodObservation], now: datetime) -> int:
    """How many twins may restart now. One goes first until a pod has shown that it stays ready:
    Kubernetes does not promise that."""
    twins = [pod.twin for pod in pods if pod.twin]
    if any(each.stayed_ready for each in twins):
        return len(twins)
    pending = (each.changes.at for each in twins if each.changes.at and not each.has_restarted)
    return 0 if any(seconds_since(at, now) < FIRST_CHANGE_SECONDS for at in pending) else 1


def _image_of(
    pod: PodObservation, revision: str, status: HotUpgradeStatus, target: Target, by_tag: bool
) -> _Image | None:
    if program_of(revision) == IMAGE_REVISION:
        return _Image(pod.first_image, image_digest(pod.first_image) or pod.image_digest)
    known = target if revision == target.revision else entry(status, revision)
    source = image_source(known.artifact) if known else None
    if known is None or source is None or not known.image:
        return None
    return _Image(known.image, image_digest(known.image if by_tag else source.ref))


def _to_twin(
    pod: PodObservation, progress: Progress, image: _Image, now: datetime
) -> list[TwinAction]:
    check, twin = _check(pod, image, progress.id, now), pod.twin
    if check is None:
        return add_check(pod, check_name(image.ref, progress.id), image.to_pull)
    digest = image.digest or image_digest(check.image)
    if twin is None or not (check.passed and digest):
        return []
    unique = unique_name(image.ref, digest, progress.id)
    final = with_image_digest(image.ref, digest)
    version = ContainerVersion(revision=program_of(progress.revision), upgrade=progress.id)
    # With its present name, the app's container would not restart.
    next_image = unique if final == twin.app.image else final
    change = twin.change(Role.TWIN, unique, version, now, next_image)
    return [ChangeImage(pod, change), *split_cpu(pod, twin)]


def _to_app(pod: PodObservation, progress: Progress, now: datetime) -> list[TwinAction]:
    change = return_change(pod.twin, progress, now) if pod.twin else None
    if change is None:
        return []
    if change.container.pulls_always:  # so it needs the registry, although the node has the image
        for number in range(MOST_CHECKS):
            name = check_name(change.image, f"{progress.id} {Role.APP} {number}")
            if (check := pod.image_container(name)) is None:
                return add_check(pod, name, change.image)
            if check.passed or not check.finished_at:
                return [ChangeImage(pod, change)] if check.passed else []
        return []  # the agent gives up
    return [ChangeImage(pod, change)]


def _check(
    pod: PodObservation, image: _Image, upgrade: str, now: datetime
) -> ImageContainer | None:
    """The upgrade's own check, or else a recent one of the same image; None: it needs one."""
    if own := pod.image_container(check_name(image.ref, upgrade)):
        return own
    last = next(reversed(checks_of(pod, image.ref)), None)
    if last is None or not last.finished_at:
        return last if last and (last.cannot_start or not last.problem) else None
    is_same = image.digest in ("", image_digest(last.image))
    is_known = is_same and is_of_repository(last.image, image.ref)
    return last if is_known and seconds_since(last.finished_at, now) < FRESH_SECONDS else None
