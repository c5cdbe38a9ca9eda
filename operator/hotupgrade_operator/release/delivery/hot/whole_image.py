"""Chooses the name of an image for a running pod, and the container that tries it first.

That one is ephemeral, or in a pod of its own. So the pod stays ready if it cannot start.
"""

import hashlib
from dataclasses import dataclass
from datetime import datetime

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.revision import program_of
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.objects.records.image_container import PREFIX, ImageContainer
from hotupgrade_operator.release.delivery.plan_so_far import PlanSoFar
from hotupgrade_operator.release.model.actions import CheckImage, TwinAction
from hotupgrade_operator.release.model.image_source import (
    image_source,
    is_of_repository,
    repository_of,
    with_image_digest,
)
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.observation import PodObservation
from hotupgrade_operator.release.model.revisions import Target, entry
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.standing import stable_target

FRESH_SECONDS = 120.0  # a node removes no image that it pulled more recently (imageMinimumGCAge)


@dataclass(frozen=True)
class Image:
    """`ref` is the name in a workload. `digest` is empty if each node resolves the tag itself."""

    ref: str
    digest: str

    @property
    def to_pull(self) -> str:
        return with_image_digest(self.ref, self.digest) if self.digest else self.ref


def image_of(
    pod: PodObservation, revision: str, memory: Memory, target: Target, by_tag: bool
) -> Image | None:
    if program_of(revision) == IMAGE_REVISION:
        return Image(pod.first_image, image_digest(pod.first_image) or pod.image_digest)
    known = target if revision == target.revision else entry(memory, revision)
    source = image_source(known.artifact) if known else None
    if known is None or source is None or not known.image:
        return None
    return Image(known.image, image_digest(known.image if by_tag else source.ref))


def is_wanted(wanted: Wanted, so_far: PlanSoFar, pod: AssessedPod, revision: str) -> bool:
    """Returns whether the pod may get the image of this revision. The target stays until the
    template's next image is resolved. But the chart's policy refuses an image that nothing names
    any longer, and that refusal would make the next release roll."""
    target, present = so_far.target, wanted.seen.workload.app(pod.record.container).image
    is_target = revision == target.revision and target.image in ("", present)
    return is_target or revision == stable_target(wanted.memory, pod).revision


def last_check(
    pod: PodObservation, image: Image, upgrade: str, now: datetime
) -> ImageContainer | None:
    """Returns the upgrade's own check, or a recent one of the same image; None if it needs one."""
    if own := pod.image_container(check_name(image.ref, upgrade)):
        return own
    last = next(reversed(checks_of(pod, image.ref)), None)
    if last is None or not last.finished_at:
        return last if last and (last.cannot_start or not last.problem) else None
    is_same = image.digest in ("", image_digest(last.image))
    is_known = is_same and is_of_repository(last.image, image.ref)
    return last if is_known and seconds_since(last.finished_at, now) < FRESH_SECONDS else None


def check_name(ref: str, occasion: str) -> str:
    """`ref` is the image as the workload names it. Another occasion gets another container."""
    return f"{PREFIX}fits-{_short_digest(ref)}-{_short_digest(occasion) if occasion else ''}"


def check_for(pod: PodObservation, upgrade: str) -> ImageContainer | None:
    """Returns the check that was added for this upgrade."""
    begins, ends = f"{PREFIX}fits-", f"-{_short_digest(upgrade)}"
    found = (each for each in pod.image_containers if each.name.startswith(begins))
    return next((each for each in found if each.name.endswith(ends)), None)


def checks_of(pod: PodObservation, ref: str) -> list[ImageContainer]:
    """Returns the pod's checks of this image, the oldest first."""
    begins = check_name(ref, "")
    return [each for each in pod.image_containers if each.name.startswith(begins)]


def add_check(pod: PodObservation, name: str, image: str) -> list[TwinAction]:
    return [] if pod.image_container_error else [CheckImage(pod, name, image)]


def unique_name(ref: str, digest: str, occasion: str) -> str:
    """The kubelet's back-off is by the image's name, and it ignores the tag beside a digest."""
    return f"{repository_of(ref)}:hotupgrade-{_short_digest(occasion)}@{digest}"


def _short_digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:10]
