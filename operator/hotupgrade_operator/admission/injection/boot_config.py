"""Decides which revision a new pod starts with. An older one could damage migrated data."""

import msgspec

from hotupgrade_api.artifact import Artifact
from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.launcher_status import Base
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.revision import program_of
from hotupgrade_api.spec import HotUpgradeSpec, NewPodsRevision, OnFetchFailure
from hotupgrade_api.stop_first import StartedVersion
from hotupgrade_operator.objects.kube.resource import Object
from hotupgrade_operator.objects.records.data_version import DataVersion
from hotupgrade_operator.objects.records.hold import NOT_STARTED
from hotupgrade_operator.release.model.image_source import (
    follows_workload,
    image_source,
    name_to_pull,
    with_digest,
)
from hotupgrade_operator.release.model.revisions import entry, is_rejected, wanted_revision


def started_in(pod: Object, status: HotUpgradeStatus) -> StartedVersion:
    """Returns the version that may have changed the data which this new pod gets."""
    return (
        status.started if status.started.includes(pod["metadata"].get("name", "")) else NOT_STARTED
    )


def boot_config(
    spec: HotUpgradeSpec,
    status: HotUpgradeStatus,
    generation: int,
    image: str,
    started: StartedVersion = NOT_STARTED,
) -> BootConfig:
    """Chooses the revision for a pod whose app has `image`. `started` is from `started_in`.

    A revision that was made for another image is not started, because the user has rolled out
    something newer. Nor is a revision that the operator does not accept.
    """
    # The image's program may be older than the data, so it is no substitute for a failed fetch.
    on_failure = OnFetchFailure.WAIT if status.data_revision else spec.new_pods.on_fetch_failure
    only_image = BootConfig(on_fetch_failure=on_failure.value)
    if follows_workload(spec.artifact):
        return only_image  # the template of a followed workload has the version's image
    revision, version, artifact = status.stable_revision, "", None
    wanted = with_digest(spec.artifact, status.image)
    latest = wanted_revision(wanted, status)
    accepted = status.accepted_generation == generation
    accepted = accepted and not is_rejected(status, latest, generation)
    if status.fallback_revision or started.revision:
        revision = status.fallback_revision or started.revision
    elif spec.new_pods.revision is NewPodsRevision.LATEST and accepted:
        revision, artifact = latest, wanted
    known = entry(status, revision)
    base = known.base if known and known.base else Base()
    if known is not None:
        version, artifact = known.version, known.artifact
    elif artifact is not None:
        version = artifact.version
    if (
        artifact is None
        or (base.image and base.image != image)
        or _starts_with_its_image(artifact, spec, status)
    ):
        return only_image
    return msgspec.structs.replace(
        only_image, revision=program_of(revision), version=version, artifact=artifact, base=base
    )


def unknown_to_status(
    noted: DataVersion | None, status: HotUpgradeStatus, pod: Object, image: str
) -> BootConfig | None:
    """Returns the named version that last used the pod's data, if only the workload knows it, as
    after a restore. `image` is that of the app's container, or "" if it is not known."""
    found = noted.of_pod(pod["metadata"].get("name", "")) if noted else None
    if found is None or found.artifact is None or entry(status, found.revision):
        return None
    return found if not image or found.base.image in ("", image) else None


def _starts_with_its_image(
    artifact: Artifact, spec: HotUpgradeSpec, status: HotUpgradeStatus
) -> bool:
    """Returns whether the pod starts with its own program, and gets the version's image later.

    An init container whose image cannot be pulled blocks the pod for ever, which BootImage rules
    out. But if running pods cannot be upgraded, only new ones can bring the version. And if the
    version may have changed the data, the pod's own program could damage it.
    """
    source = image_source(artifact)
    if source is None:
        return False
    only_new_pods = status.fallback_revision or status.image.refused
    must_wait = only_new_pods or status.started.revision or status.data_revision
    boots_image = spec.new_pods.on_fetch_failure is OnFetchFailure.BOOT_IMAGE
    # The pod's node may not be allowed to pull from the repository that has this digest.
    elsewhere = source.ref == status.image.image != name_to_pull(source.ref, status.image.ref)
    return ((boots_image or elsewhere) and not must_wait) or not image_digest(source.ref)
