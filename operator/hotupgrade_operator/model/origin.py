"""Which of the workload's images a pod was created with.

Other webhooks may change the name in a pod: they choose a mirror, add a digest, or replace the tag
with one. So the name alone does not always tell. But two releases may also differ only in their
repository, so a similar name is no proof. To take an old pod for one with a failed version would
end a halt, and stop the last healthy replica.

A pod with an agent counts as upgraded only by the exact name: `runs_its_image` in standing.py.
"""

from itertools import takewhile

from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.resource import IMAGE_REVISION
from hotupgrade_api.revision import program_of
from hotupgrade_operator.model.image_source import TAG, tag_of
from hotupgrade_operator.model.observation import Observation, PodObservation
from hotupgrade_operator.model.revisions import STABLE


def origin(seen: Observation, pod: PodObservation, own: str) -> str:
    """The image as the pod template named it. own: as the pod names it; that is also the result if
    nothing else is known."""
    hold = seen.workload.hold.record
    got_one_hot = pod.running_image or program_of(pod.revision_label) not in ("", IMAGE_REVISION)
    if hold is None or got_one_hot:
        return own  # it may be from any earlier template
    releases = list(takewhile(lambda each: each.result != STABLE, reversed(seen.status.upgrades)))
    names = [hold.good_image, hold.image, *(each.image for each in releases if each.image)]
    if own in names:
        return own
    similar = [name for name in names if _may_become(name, own)]
    # The newest first. An image that was set after the pod's creation is the last choice.
    earlier = [each.image for each in releases if "" < each.started_at <= pod.created]
    # The hold gives a new pod the good image, unless a later one may have changed its data.
    has_later = seen.status.started.includes(pod.name)
    likely = [*earlier, hold.good_image] if has_later else [hold.good_image, *earlier]
    choice = [name for name in likely if name in similar] or similar
    return max(choice, key=lambda name: _likeness(name, own), default=own)


def is_other_release(name: str, own: str) -> bool:
    """Whether the digests or the tags prove it. A mirror may have any repository."""
    if image_digest(name) and image_digest(own):
        return image_digest(name) != image_digest(own)
    return bool(tag_of(name) and tag_of(own)) and tag_of(name) != tag_of(own)


def _may_become(name: str, own: str) -> bool:
    """Whether a webhook can have made `own` from it. own: empty if the pod has no record."""
    if not own:
        return True
    has_tag = tag_of(own) == tag_of(name) or (not tag_of(own) and "@" in own)
    has_digest = image_digest(name) in ("", image_digest(own))
    return has_tag and has_digest and _path(name)[-1] == _path(own)[-1]


def _likeness(name: str, own: str) -> tuple[bool, int]:
    """Whether it names the digest, and how many parts at the end of the repositories are equal."""
    pairs = zip(reversed(_path(name)), reversed(_path(own)), strict=False)
    equal = list(takewhile(lambda pair: pair[0] == pair[1], pairs))
    return "" != image_digest(name) == image_digest(own), len(equal)


def _path(ref: str) -> list[str]:
    return TAG.sub("", ref.partition("@")[0]).split("/")
