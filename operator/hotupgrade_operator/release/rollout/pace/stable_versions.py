"""Decides which versions were stable. A return to one is urgent, so it skips steps and analysis."""

from dataclasses import dataclass

from msgspec.structs import replace

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.image_status import StableImage
from hotupgrade_api.resource_status import RememberedStatus
from hotupgrade_api.restart import OF_TEMPLATE
from hotupgrade_api.revision import program_of, restart_of
from hotupgrade_operator.release.model.image_source import image_source, tag_of
from hotupgrade_operator.release.model.revisions import REJECTED, STABLE, Target, entry
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.rollout_state import runs_its_image


@dataclass(frozen=True)
class StableVersion:
    """A version that was stable. `key` is its revision or its followed image. A user may refer to
    it by any of `names`, of which the first is the preferred one."""

    key: str
    names: tuple[str, ...]


def was_stable(wanted: Wanted, target: Target) -> bool:
    """Returns whether the target was stable, and has not failed since."""
    memory = wanted.memory
    if target.revision == memory.stable_revision:
        return True
    known = entry(memory, target.revision)
    if known is not None and known.result == REJECTED:
        return False
    if target.revision == IMAGE_REVISION:
        return not wanted.follows_workload  # if followed, it stands for any image
    if known is not None and known.result == STABLE:
        return True
    source = image_source(target.artifact)
    if source is None or not target.image:
        return False
    images = memory.stable_images
    if restart_of(target.revision):  # `helm rollback` restores image and template together
        settings = wanted.seen.workload.settings_digest if memory.restart.template else ""
        images = [each for each in images[:-1] if settings and each.settings == settings]
    if digest := image_digest(source.ref):
        return any(each.digest == digest for each in images) or _is_revert(wanted, target, digest)
    # Only a rolling update can bring this image, so its tag was not resolved.
    return any(each.ref == target.image for each in images)


def _is_revert(wanted: Wanted, target: Target, digest: str) -> bool:
    """Returns whether the target is the image from before the hold. That image is not recorded as
    stable if one of its pods was never ready."""
    if not wanted.release.has_good_image or restart_of(target.revision):
        return False
    return any((p.origin, p.image_digest) == (target.image, digest) for p in wanted.pods)


def next_stable_images(wanted: Wanted, *, upgraded: bool) -> list[StableImage]:
    """Adds the followed image that every pod runs. The history is not enough: it has no entry for
    an image that came with new pods. `upgraded` means that every pod runs the spec's revision."""
    known, workload = wanted.memory.stable_images, wanted.seen.workload
    if upgraded and wanted.followed_image:
        ref, digests = wanted.followed_image, [image_digest(wanted.image.image)]
    elif ref := _own_image(wanted):
        digests = [pod.image_digest for pod in wanted.active_pods]
    else:
        return known
    # Nodes may report different digests of one image, so the first one stays.
    is_last = known and known[-1].ref == ref and known[-1].digest in digests
    last = known[-1] if is_last else StableImage(ref=ref, digest=digests[0])
    has_template = not (wanted.release.holds_rollout or workload.rolling)
    if has_template and OF_TEMPLATE & {*wanted.spec.restart_on}:
        last = replace(last, settings=workload.settings_digest)
    limit = max(wanted.spec.revision_history_limit, 1) + 1  # `undo` needs the previous image
    return [*(each for each in known if each.ref != ref), last][-limit:]


def stable_revisions(memory: RememberedStatus) -> list[StableVersion]:
    """Returns the stable revisions, the newest first. The last one is the program in the
    container's image."""
    newest = {program_of(e.revision): e for e in memory.history if e.result == STABLE}
    found = [e for e in memory.history if newest.get(program_of(e.revision)) is e]
    found = [e for e in found if program_of(e.revision) != IMAGE_REVISION]
    versions = [StableVersion(e.revision, (e.version or e.revision, e.revision)) for e in found]
    tag = memory.image_version
    is_free = tag and not any(tag in each.names for each in versions)
    names = (tag, IMAGE_REVISION) if is_free else (IMAGE_REVISION,)
    return [*reversed(versions), StableVersion(IMAGE_REVISION, names)]


def stable_images(memory: RememberedStatus) -> list[StableVersion]:
    """Returns the followed images, the newest first. The history may reach further back."""
    hot = {e.image: e.revision for e in memory.history if e.result == STABLE and e.image}
    refs = dict.fromkeys(reversed([*hot, *(each.ref for each in memory.stable_images)]))
    return [StableVersion(ref, (tag_of(ref) or ref, ref, hot.get(ref, ref))) for ref in refs]


def find_by_name(versions: list[StableVersion], name: str) -> StableVersion:
    """Raises LookupError, whose message lists what can be named."""
    found = [each for each in versions if name in each.names]
    if len(found) == 1:
        return found[0]
    if found:
        keys = ", ".join(each.key for each in found)
        raise LookupError(f"several stable versions are called {name!r}: must be one of {keys}")
    names = ", ".join(each.names[0] for each in versions)
    choice = f"must be one of {names}" if names else "none is recorded"
    raise LookupError(f"{name[:80]!r} is no version that was stable: {choice}")


def _own_image(wanted: Wanted) -> str:
    """Returns the followed image that every pod was created with and is ready with. The result is
    empty while the workload replaces pods, for an image whose rollout is held, and before its
    verdict."""
    if wanted.memory.awaits_verdict:
        return ""
    pods, hold = wanted.active_pods, wanted.seen.workload.hold.record
    is_stable = program_of(wanted.memory.stable_revision) == IMAGE_REVISION
    if wanted.seen.workload.rolling or not (pods and is_stable and wanted.follows_workload):
        return ""
    if hold and any(pod.origin != hold.good_image for pod in pods):
        return ""  # the image would skip its steps, only because the other pods are missing
    ref = pods[0].base_image
    all_have_image = all(pod.ready and pod.base_image == ref for pod in pods)
    return ref if all_have_image and runs_its_image(pods[0], ref) else ""
