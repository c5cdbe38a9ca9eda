"""Decides which named version a new or restored pod must start in the place of its image's program.

data_versions.py says which version has touched the data.
"""

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.launcher_status import Base
from hotupgrade_api.resource_status import RememberedStatus
from hotupgrade_api.revision import program_of
from hotupgrade_operator.objects.records import running_version
from hotupgrade_operator.release.model.image_source import follows_workload
from hotupgrade_operator.release.model.origin import is_other_release
from hotupgrade_operator.release.model.revisions import Target, from_history
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted


def data_revision(wanted: Wanted, memory: RememberedStatus) -> str:
    """Returns the named version that a new pod must get, because its image's program may be older
    than the data. The chart's admission-data.yaml refuses a pod that the webhook has missed."""
    if follows_workload(wanted.seen.spec.artifact) or not wanted.delivery.keeps_data:
        return ""
    newest_first = memory.fallback_revision, memory.started.revision, memory.stable_revision
    named = (each for each in newest_first if program_of(each) not in ("", IMAGE_REVISION))
    known = (from_history(memory, each) for each in named)
    return next((e.revision for e in known if not (e.image or _is_superseded(wanted, e))), "")


def _is_superseded(wanted: Wanted, version: Target) -> bool:
    """Returns whether new pods have another image than it was made for, so none would get it. The
    template alone cannot tell: a webhook may rename its image, or a rollout be unfinished."""
    base, image = version.base_image, wanted.app.image
    if not base or image in ("", base) or any(p.first_image in ("", base) for p in wanted.pods):
        return False
    if wanted.pods and not wanted.seen.workload.rolling:
        return True
    return not wanted.seen.memory.data_revision and is_other_release(image, base)


def version_to_restore(wanted: Wanted, revision: str) -> BootConfig | None:
    """Returns what a restored pod starts with once this revision may have changed its data; None if
    its image decides. It waits for its artifact, whatever spec.newPods says."""
    return _boot_config(_known(wanted, revision)) if wanted.delivery.keeps_data else None


def version_to_publish(wanted: Wanted, pod: AssessedPod, revision: str) -> str | None:
    """Corrects the annotation of objects/records/running_version.py after a rollback or an upgrade
    side by side, which have no permit to stop. Adds it to a pod with data that has got its version
    at its creation, or from an earlier release. Empty: it is removed. None: it stays, also if the
    status does not know the pod's revision."""
    noted = running_version.read(pod.named_version) if pod.named_version else None
    may_have_data = program_of(revision), program_of(wanted.memory.started.revision)
    if pod.is_stopping_first or (noted and noted.revision in may_have_data):
        return None
    if noted is None:
        return running_version.encode(version_to_restore(wanted, revision)) or None
    known = _known(wanted, revision)
    if program_of(revision) == IMAGE_REVISION or known.image:
        return ""
    return running_version.encode(_boot_config(known)) or None


def _known(wanted: Wanted, revision: str) -> Target:
    is_target = revision == wanted.target.revision
    return wanted.target if is_target else from_history(wanted.memory, revision)


def _boot_config(known: Target) -> BootConfig | None:
    if known.artifact is None or known.image:
        return None
    return BootConfig(
        revision=program_of(known.revision),
        version=known.version,
        artifact=known.artifact,
        base=known.base or Base(),
    )
