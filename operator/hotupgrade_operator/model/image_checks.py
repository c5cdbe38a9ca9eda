"""The containers that try a whole image in a pod, before the twin or the app's container gets it.

A container that cannot start makes its pod unready. An ephemeral one does not.
"""

import hashlib

from hotupgrade_operator.kube.image_container import PREFIX, ImageContainer
from hotupgrade_operator.model.actions import CheckImage, TwinAction
from hotupgrade_operator.model.image_source import TAG
from hotupgrade_operator.model.observation import PodObservation


def check_name(ref: str, occasion: str) -> str:
    """ref: the image as the workload names it. Another occasion gets another container."""
    return f"{PREFIX}fits-{_short_digest(ref)}-{_short_digest(occasion) if occasion else ''}"


def checks_of(pod: PodObservation, ref: str) -> list[ImageContainer]:
    """The oldest first."""
    begins = check_name(ref, "")
    return [each for each in pod.image_containers if each.name.startswith(begins)]


def add_check(pod: PodObservation, name: str, image: str) -> list[TwinAction]:
    return [] if pod.image_container_error else [CheckImage(pod, name, image)]


def unique_name(ref: str, digest: str, occasion: str) -> str:
    """The kubelet's back-off is by the image's name, and it ignores the tag beside a digest."""
    return f"{TAG.sub('', ref.partition('@')[0])}:hotupgrade-{_short_digest(occasion)}@{digest}"


def _short_digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:10]
