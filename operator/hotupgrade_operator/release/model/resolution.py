"""Defines whether the present spec is accepted, with its image's digest, or what it waits for.

Only a `Resolved` spec is carried out. With any other result, the last accepted spec stays in force,
so that a typing error or a registry that is down changes nothing that runs.
"""

from dataclasses import dataclass, field

from msgspec.structs import replace

from hotupgrade_api.artifact import ArtifactRequires
from hotupgrade_api.image_copy import AppContainer
from hotupgrade_api.image_status import ResolvedImage
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.release.model.causes import NO_CAUSE, Cause
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.image_source import (
    image_source,
    with_digest,
    with_image_source,
)
from hotupgrade_operator.release.model.observation import Observation


@dataclass(frozen=True)
class ImageCheck:
    """The container that resolves an image's tag, and checks that the path is in the image. With
    `whole`, it checks instead that the app's container could start with the image."""

    container: str
    ref: str
    path: str
    whole: bool = False


@dataclass(frozen=True)
class Comparison:
    """Two containers in a pod that was created with `first_image`: `lister` writes the list of that
    image's files to the store, and `container` compares the image `ref` with the list."""

    container: str
    ref: str
    first_image: str  # PodObservation.first_image_key
    lister: str
    listing: str  # the name of the list in the store
    wanted: AppContainer  # as far as the spec tells


@dataclass(frozen=True)
class Resolved:
    """The spec is accepted. Pods that were created later may still have to compare its image."""

    image: ResolvedImage = field(default_factory=ResolvedImage)
    comparisons: tuple[Comparison, ...] = ()
    cannot_start: bool = False  # such an image is rejected, and never rolled out


@dataclass(frozen=True)
class Unresolved:
    """The spec is valid, but the check of its image or its source has not passed."""

    message: str
    check: ImageCheck | None = None
    comparisons: tuple[Comparison, ...] = ()


class Pulling(Unresolved):
    """A node pulls the image, or the first pod will. This state ends without a user's help."""

    reason = Reason.RESOLVING_IMAGE


@dataclass(frozen=True)
class PullingForRollout(Pulling):
    """The workload's own rollout brings the image, as soon as a node has reported its command."""

    obstacle: Cause = NO_CAUSE  # why a hot upgrade is impossible, unless the template shows it


class PullingInNewPod(Pulling):
    """No pod has a launcher that could check the named image, so the operator replaces pods."""


class Unavailable(Unresolved):
    """The image cannot be pulled or used, until somebody repairs it or the spec."""

    reason = Reason.IMAGE_UNAVAILABLE


@dataclass(frozen=True)
class CheckingSource(Pulling):
    """An agent fetches a known digest from a new URL, or under a new name. If no pod is able to, a
    rolling update must first create one, and `token` identifies that rolling update."""

    token: str = ""
    reason = Reason.CHECKING_SOURCE


@dataclass(frozen=True, kw_only=True)
class BadSource(Unresolved):
    """The check of the source has failed, or no pod can run it. `reason` may be a FailureReason."""

    reason: str


@dataclass(frozen=True)
class Invalid:
    """The spec is wrong, or names an object that does not exist."""

    message: str  # what is wrong, where, and what it must be
    reason: Reason = Reason.INVALID_SPEC
    unwatched: bool = False  # the fix may be in an object that the operator does not watch


Resolution = Resolved | Pulling | Unavailable | BadSource | Invalid


def pulling(seen: Observation, what: str) -> Pulling:
    text = f"{'a pod' if seen.pods else 'the first pod'} pulls the image {what}"
    if error := next((p.image_container_error for p in seen.pods if p.image_container_error), ""):
        text += f"; the last try failed: {error}"
    return Pulling(text)


def unavailable(ref: str, why: str) -> Unavailable:
    return Unavailable(f"cannot use the image {ref}: {why}")


def spec_with_ref(spec: HotUpgradeSpec, image: str) -> HotUpgradeSpec:
    """Returns a spec that names the followed image. Without an image, it has no artifact."""
    is_image = image and image_source(spec.artifact)
    return replace(spec, artifact=with_image_source(spec.artifact, ref=image) if is_image else None)


def pinned_spec(spec: HotUpgradeSpec, image: ResolvedImage) -> HotUpgradeSpec:
    """Returns the spec with the image's digest. Revision IDs, status.history and
    status.acceptedSpec are made from the result, so it must stay the same in every release of
    hotupgrade. They store an image that only new pods can get with `requires: Restart`."""
    artifact = with_digest(spec.artifact, image)
    if artifact is not None and image.refused:
        artifact = replace(artifact, requires=ArtifactRequires.RESTART)
    return spec if artifact is spec.artifact else replace(spec, artifact=artifact)
