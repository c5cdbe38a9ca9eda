"""Pins an artifact's image to a digest, so that a tag that moves gives no pod another version."""

import re

from msgspec.structs import replace

from hotupgrade_api.artifact import Artifact, OciScope, OciSource, Source, is_whole_image
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.image_status import ResolvedImage
from hotupgrade_api.spec import WorkloadRef

TAG = re.compile(r":[^:/@]+\Z")  # a colon before the last slash belongs to the registry's port
DOCKER_HUB = re.compile(r"\A((index\.)?docker\.io/)?(library/)?")


def image_source(artifact: Artifact | None) -> OciSource | None:
    return artifact.source.oci if artifact and artifact.source else None


def copied_source(artifact: Artifact | None) -> OciSource | None:
    """Returns the image from which files are copied. Nothing is copied from a whole image."""
    return None if is_whole_image(artifact) else image_source(artifact)


def follows_workload(artifact: Artifact | None) -> bool:
    """Returns whether the artifact is the image in the workload's pod template."""
    return followed_scope(artifact) is not None


def with_image_source(artifact: Artifact | None, **changes: object) -> Artifact | None:
    """Changes these fields of source.oci. An artifact that comes from no image stays as it is."""
    if artifact is None or (source := image_source(artifact)) is None:
        return artifact
    return replace(artifact, source=Source(oci=replace(source, **changes)))


def with_digest(artifact: Artifact | None, image: ResolvedImage) -> Artifact | None:
    """Puts the image's digest in place of its tag, which names the version if nothing else does. An
    artifact that comes from no image, or from another ref or path, stays as it is."""
    source = image_source(artifact)
    if artifact is None or source is None or not is_resolved(source, image):
        return artifact
    version, replaces = version_of(artifact), artifact.replaces or image.replaces
    named = replace(artifact, version=version, replaces=replaces)
    return with_image_source(named, ref=image.image, path=image.path)


def version_of(artifact: Artifact | None) -> str:
    """Returns the artifact's version, or else the tag of its image. It may have neither."""
    source = image_source(artifact)
    return (artifact.version if artifact else "") or (tag_of(source.ref) if source else "")


def tag_of(ref: str) -> str:
    """Returns an empty text if the image's name has no tag."""
    tag = TAG.search(ref.partition("@")[0])
    return tag.group()[1:] if tag else ""


def is_resolved(source: OciSource, image: ResolvedImage) -> bool:
    return source.ref != "" and image.ref == source.ref and source.path in ("", image.path)


def name_with_digest(ref: str, image_id: str) -> str:
    """Returns NAME@sha256:DIGEST, with the name as the user wrote it. `image_id` is the ID that a
    node reports. The result is empty if that ID has no digest that a registry knows.

    containerd may report any repository from which the node has the image. Only the reported
    repository is sure to know the digest, so its name is used if it differs from the user's.
    """
    if image_digest(ref):
        return ref
    digest = image_digest(image_id)
    if digest and not is_of_repository(image_id, ref):
        return image_id.rpartition("://")[2]
    return f"{repository_of(ref)}@{digest}" if digest else ""


def is_of_repository(image_id: str, ref: str) -> bool:
    """Returns whether the image ID that a node reports names the repository of `ref`."""
    return _normalized(image_id.rpartition("://")[2]) == _normalized(ref)


def with_image_digest(ref: str, digest: str) -> str:
    """Returns NAME:TAG@DIGEST. The tag stays, for people."""
    return f"{ref.partition('@')[0]}@{digest}"


def name_to_pull(pinned: str, ref: str) -> str:
    """Returns `pinned`, the result of `name_with_digest` for `ref`, unless it names another
    repository. A pod may not be allowed to pull from there, so then it uses the tag."""
    return pinned if _normalized(pinned) == _normalized(ref) else ref


def exact_name(ref: str, image_id: str) -> str:
    """Returns a name that pulls exactly the image that a node reports for `ref`, or `ref` if there
    is no such name."""
    return name_to_pull(name_with_digest(ref, image_id) or ref, ref)


def repository_of(ref: str) -> str:
    """Returns the image's name as it is written, without tag and digest."""
    return TAG.sub("", ref.partition("@")[0])


def _normalized(ref: str) -> str:
    """Returns the repository with Docker's defaults, which the kubelet applies."""
    return DOCKER_HUB.sub("", repository_of(ref))


def followed_scope(artifact: Artifact | None) -> OciScope | None:
    """Returns None if the artifact does not follow the workload's image."""
    source = image_source(artifact)
    return (source.scope or OciScope.PATH) if source and not source.ref else None


def scope_image_command(ref: WorkloadRef) -> str:
    """Returns the command that enables scope Image. The workload's name is empty if the webhook
    checks a pod without its workload."""
    workload = f"{ref.kind.lower()}/{ref.name}" if ref.name else "KIND/NAME"
    return f"kubectl hotupgrade enable {workload} --scope Image"
