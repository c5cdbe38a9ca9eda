"""Decides which of the workload's images a pod was created with, and which it certainly was not.

Other webhooks may rewrite the image's name in a pod: they choose a mirror, add a digest, or replace
the tag with a digest. So the name alone does not always identify the image. But two releases may
also differ only in their repository, so a similar name is no proof. If the operator mistook an old
pod for one with a failed version, it would end a halt and stop the last healthy replica.

A pod with an agent counts as upgraded only by the exact name: `runs_its_image` in
pods/rollout_state.py.
"""

from collections.abc import Collection, Mapping, Sequence
from itertools import takewhile

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.revision import program_of
from hotupgrade_operator.release.model.image_source import repository_of, tag_of
from hotupgrade_operator.release.model.observation import Observation, PodObservation


def origin(seen: Observation, pod: PodObservation, pod_image: str) -> str:
    """Returns the pod's image as the pod template named it. `pod_image` is the name in the pod, and
    also the result if nothing else is known."""
    hold = seen.workload.hold.record
    was_upgraded_hot = pod.running_image or program_of(pod.revision_label) not in (
        "",
        IMAGE_REVISION,
    )
    if hold is None or was_upgraded_hot:
        return pod_image  # the pod may be from any earlier template
    releases = seen.memory.images_since_stable
    known = [hold.good_image, hold.image, *(image for image, _ in releases)]
    unseen = [image for image in hold.overtaken_images if image not in known]
    names = [*known, *unseen]
    if pod_image in names:
        return pod_image
    similar = [name for name in names if _may_be_rewritten_to(name, pod_image)]
    # The newest first. An image that was set after the pod's creation is the last choice.
    earlier = [image for image, started in releases if started and started <= pod.created]
    # During a hold, a new pod gets the good image, unless a later image may have changed the pod's
    # data.
    has_later = seen.memory.touched.includes(pod.name)
    likely = [*earlier, hold.good_image] if has_later else [hold.good_image, *earlier]
    choice = [name for name in (*likely, *unseen) if name in similar] or similar
    return max(choice, key=lambda name: _similarity(name, pod_image), default=pod_image)


def overtaken_images(seen: Observation) -> frozenset[str]:
    """Returns the images that were set after the good image and before the held image, and never
    became stable. The result includes images that no operator has seen."""
    hold, memory = seen.workload.hold.record, seen.memory
    if hold is None:
        return frozenset()
    in_hold = frozenset(hold.overtaken_images) - {memory.last_stable_image}
    in_status = {image for image, _ in memory.images_since_stable}
    return (in_hold | in_status) - {hold.good_image, hold.image}


def other_images(seen: Observation, pods: Sequence[PodObservation], name: str) -> frozenset[str]:
    """Returns those first images of the pods that certainly differ from the template's image
    `name`. A webhook may rewrite the name, so a different name alone proves nothing. A dry run
    shows what a new pod would get. Without a dry run, the result is empty unless some pod has the
    template's image."""
    digests = {pod.first_image: pod.image_digest for pod in pods if pod.first_image}
    if digests.keys() <= {name}:
        return frozenset()
    if seen.digests_are_of_one_platform:
        digests = dict.fromkeys(digests, "")
    # A restore drops the releases in the status.
    restored = {pod.first_image for pod in pods if pod.record.is_restored_release}
    releases = seen.memory.released_images | restored
    others = frozenset(
        pod_image for pod_image in digests if _is_other_image(name, pod_image, digests, releases)
    )
    if fresh := seen.admission.image:
        return frozenset(
            pod_image
            for pod_image in others
            if _is_other_image(fresh, pod_image, digests, releases)
        )
    return others if len(others) < len(digests) else frozenset()


def _is_other_image(
    name: str, pod_image: str, digests: Mapping[str, str], releases: Collection[str]
) -> bool:
    """Returns whether the pod's image certainly differs from `name`. A different repository proves
    that only together with the digests that the nodes report, or with a known release from that
    repository."""
    if is_other_release(name, pod_image):
        return True
    if _path(name) == _path(pod_image) or _name_same_digest(name, pod_image):
        return False
    if digests.get(name) and digests[pod_image]:
        return digests[name] != digests[pod_image]
    similar = (each for each in releases if _may_be_rewritten_to(each, pod_image))
    return any(
        _count_equal_parts(each, pod_image) > _count_equal_parts(name, pod_image)
        for each in similar
    )


def is_other_release(name: str, pod_image: str) -> bool:
    """Only digests or tags prove that images differ: a mirror may have any repository."""
    if image_digest(name) and image_digest(pod_image):
        return image_digest(name) != image_digest(pod_image)
    return bool(tag_of(name) and tag_of(pod_image)) and tag_of(name) != tag_of(pod_image)


def _may_be_rewritten_to(name: str, pod_image: str) -> bool:
    """Returns whether a webhook can have made `pod_image` from the name. An unknown image matches
    every name."""
    if not pod_image:
        return True
    has_tag = tag_of(pod_image) == tag_of(name) or (not tag_of(pod_image) and "@" in pod_image)
    has_digest = image_digest(name) in ("", image_digest(pod_image))
    return has_tag and has_digest and _path(name)[-1] == _path(pod_image)[-1]


def _similarity(name: str, pod_image: str) -> tuple[bool, int]:
    """The same digest counts more than any part of the repository."""
    return _name_same_digest(name, pod_image), _count_equal_parts(name, pod_image)


def _name_same_digest(name: str, pod_image: str) -> bool:
    return bool(image_digest(name)) and image_digest(name) == image_digest(pod_image)


def _count_equal_parts(name: str, pod_image: str) -> int:
    """Counts the equal parts at the end of the two repositories."""
    pairs = zip(reversed(_path(name)), reversed(_path(pod_image)), strict=False)
    return len(list(takewhile(lambda pair: pair[0] == pair[1], pairs)))


def _path(ref: str) -> list[str]:
    return repository_of(ref).split("/")
