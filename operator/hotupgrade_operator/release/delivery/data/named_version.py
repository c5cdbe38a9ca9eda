"""Decides which named version a new or restored pod must start in the place of its image's program.

A named version runs on any image. data_versions.py says which version has touched the data.
"""

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.revision import program_of
from hotupgrade_api.spec import OnFetchFailure
from hotupgrade_operator.objects.kube.workload_kind import can_be_held
from hotupgrade_operator.objects.records import running
from hotupgrade_operator.release.model.image_source import follows_workload
from hotupgrade_operator.release.model.revisions import Target, from_history
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted


def needed_revision(wanted: Wanted) -> str:
    """Returns the newest named version that new pods start; empty if they start their image's."""
    memory = wanted.memory
    if follows_workload(wanted.seen.spec.artifact):
        return ""
    newest_first = memory.fallback_revision, memory.touched.revision, memory.stable_revision
    named = (each for each in newest_first if program_of(each) not in ("", IMAGE_REVISION))
    found = (from_history(memory, each) for each in named)
    return next((e.revision for e in found if not e.image), "")


def data_revision(wanted: Wanted) -> str:
    """Returns the named version that a new pod must get, because its image's program may be older
    than the data. The chart's admission-data.yaml refuses a pod that the webhook has missed."""
    return needed_revision(wanted) if wanted.delivery.keeps_data else ""


def unrecorded_revision(wanted: Wanted) -> str:
    """Returns the named version that only the status has. admission-data.yaml guards this version
    too."""
    revision, record = needed_revision(wanted), wanted.seen.workload.data_version
    is_known = from_history(wanted.memory, revision).artifact is not None
    return revision if is_known and not (record and record.has(program_of(revision))) else ""


def can_record(wanted: Wanted) -> bool:
    return wanted.seen.workload.found and can_be_held(wanted.seen.spec.workload_ref)


def boot_config(wanted: Wanted, version: Target) -> BootConfig | None:
    """Returns what a pod starts with if the status does not know the version; None if its image
    decides. An app with data waits for its artifact, whatever spec.newPods says."""
    if not version.is_named:
        return None
    chosen = wanted.spec.new_pods.on_fetch_failure
    return BootConfig(
        revision=program_of(version.revision),
        version=version.version,
        artifact=version.artifact,
        on_fetch_failure=(OnFetchFailure.WAIT if wanted.delivery.keeps_data else chosen).value,
        proven=version.revision == wanted.memory.stable_revision,
    )


def version_to_restore(wanted: Wanted, revision: str) -> BootConfig | None:
    """Returns what a restored pod starts with once it has had this revision."""
    return boot_config(wanted, wanted.known(revision))


def version_to_publish(wanted: Wanted, pod: AssessedPod, revision: str) -> str | None:
    """Returns the new value of the pod's named-version annotation (objects/records/running.py). The
    annotation needs a correction after a rollback or a side-by-side upgrade, because neither has a
    permit to stop. It is missing in a pod that got its version at its creation, or from an earlier
    release of hotupgrade. "" removes the annotation. None leaves it unchanged, as when the status
    does not know the pod's revision."""
    annotated = running.read_version(pod.named_version) if pod.named_version else None
    may_have_data = program_of(revision), program_of(wanted.memory.touched.revision)
    if pod.is_stopping_first or (annotated and annotated.revision in may_have_data):
        return None
    if annotated is None:
        return running.encode_version(version_to_restore(wanted, revision)) or None
    found = wanted.known(revision)
    if program_of(revision) == IMAGE_REVISION or found.image:
        return ""
    return running.encode_version(boot_config(wanted, found)) or None
