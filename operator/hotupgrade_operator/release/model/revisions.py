"""Reads and changes status.history: the revisions that were tried, and the stable one.

New pods and rollbacks find their artifacts there. A function that records something returns a
changed copy of the memory. `limit` is spec.revisionHistoryLimit, and `time` is RFC 3339.
"""

from collections.abc import Iterable
from dataclasses import dataclass

import msgspec
from msgspec.structs import replace

from hotupgrade_api.artifact import IMAGE_REVISION, Artifact
from hotupgrade_api.resource_status import HistoryEntry, RememberedStatus
from hotupgrade_api.revision import program_of, restart_of, revision_of, with_restart
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.kube.timestamps import format_unix_time
from hotupgrade_operator.release.model.image_source import follows_workload, with_digest
from hotupgrade_operator.release.model.memory import Memory

STABLE = "Stable"  # HistoryEntry.result
REJECTED = "Rejected"
MAX_BYTES = 128 << 10  # etcd takes 1.5 MiB, of which spec and status.acceptedSpec need half


@dataclass(frozen=True)
class Target:
    """A revision to upgrade pods to. `image` is the followed image that contains the revision's
    program, or empty if no image is followed."""

    revision: str
    version: str = ""
    artifact: Artifact | None = None
    image: str = ""

    @property
    def is_named(self) -> bool:
        """Returns whether the spec names this version, so that a new pod does not get it from its
        image."""
        return self.artifact is not None and not self.image


IMAGE = Target(IMAGE_REVISION)


def last_accepted(memory: RememberedStatus) -> Target:
    """Returns what the last accepted spec asks for, even if it has been rejected since."""
    if memory.rejected_revision and memory.rejected_generation == memory.accepted_generation:
        return from_history(memory, memory.rejected_revision)
    if not memory.update_revision:
        return stable(memory)
    return from_history(memory, memory.update_revision, memory.update_version)


def wanted_artifact(artifact: Artifact | None, memory: RememberedStatus) -> Artifact | None:
    """Returns the spec's artifact with the image and digest that the memory has for it."""
    if follows_workload(artifact):
        return last_accepted(memory).artifact
    return with_digest(artifact, memory.image)


def wanted_revision(artifact: Artifact | None, memory: RememberedStatus) -> str:
    """Returns the artifact's revision, including its finished or pending restart."""
    program, restart = revision_of(artifact), memory.restart
    return with_restart(program, restart.number) if restart.program == program else program


def stable(memory: RememberedStatus) -> Target:
    """Returns the stable target, to which a rollback returns."""
    # Pods may have different images, so the program of a pod's own image has no version name.
    is_own = program_of(memory.stable_revision) == IMAGE_REVISION
    return from_history(memory, memory.stable_revision, "" if is_own else memory.stable_version)


def previous_stable(memory: RememberedStatus) -> HistoryEntry:
    """Returns the revision that was stable before the present one, ignoring restarts. If there is
    none, returns the revision of the image's own program."""
    present = program_of(memory.stable_revision)
    for known in reversed(memory.history):
        if known.result == STABLE and program_of(known.revision) != present:
            return known
    return HistoryEntry(revision=IMAGE_REVISION)


def entry(memory: RememberedStatus, revision: str) -> HistoryEntry | None:
    return next((e for e in reversed(memory.history) if e.revision == revision), None)


def last_rejected(memory: RememberedStatus) -> HistoryEntry | None:
    return entry(memory, memory.rejected_revision)


def is_rejected(memory: RememberedStatus, revision: str, generation: int) -> bool:
    """wanted/rejected_version.py decides whether the rejection applies to the next generation
    too."""
    return memory.rejected_revision == revision and memory.rejected_generation == generation


def named_version(memory: RememberedStatus, revisions: Iterable[str]) -> str:
    """Names a version among these revisions that a pod without hotupgrade would not have, or
    returns "". A followed image does not count, because a plain pod gets it too."""
    followed = {program_of(each.revision) for each in memory.history if each.image}
    named = sorted(set(map(program_of, revisions)) - {"", IMAGE_REVISION} - followed)
    return (memory.stable_version or named[0]) if named else ""


def from_history(memory: RememberedStatus, revision: str, version: str = "") -> Target:
    known = entry(memory, revision)
    if known is None:
        return Target(revision, version)
    return Target(revision, known.version, known.artifact, known.image)


def version_name(revision: str, version: str, memory: RememberedStatus) -> str:
    """Names a revision for people: by its version, or by both if two revisions share a version.

    A restart adds its time. The version of the image's own program is the image's tag. `version`
    may be empty if the status has it.
    """
    known = [(entry.revision, entry.version) for entry in memory.history]
    known.append((memory.stable_revision, memory.stable_version))
    known.append((memory.update_revision, memory.update_version))
    version = version or next((name for other, name in known if other == revision), "")
    program, restart = program_of(revision), restart_of(revision)
    if is_own := program == IMAGE_REVISION:
        version = memory.image_version
    # A followed image is the same version whether it was delivered hot or by new pods.
    followed = {entry.revision for entry in memory.history if entry.image}
    same = {program, IMAGE_REVISION, *map(program_of, followed if is_own else ())}
    is_shared = any(name == version and program_of(other) not in same for other, name in known)
    notes = [program] if version and is_shared else []
    if restart:
        notes.append(f"restart of {format_unix_time(restart)}")
    return (version or program or "unknown") + (f" ({', '.join(notes)})" if notes else "")


def target_of(spec: HotUpgradeSpec, memory: RememberedStatus, followed: str = "") -> Target:
    artifact = spec.artifact
    revision, version = wanted_revision(artifact, memory), artifact.version if artifact else ""
    return Target(revision, version, artifact, followed)


@dataclass(frozen=True)
class Rejection:
    """Why a revision was rejected."""

    revision: str
    # The pod that failed; empty if the analysis, the deadline or a user caused the rejection.
    pod: str
    reason: str
    message: str


def record_attempt(memory: Memory, target: Target, time: str, limit: int) -> Memory:
    """Adds the target when its upgrade begins: new pods and rollbacks need it from then on."""
    known = entry(memory, target.revision)
    if known is not None and known.result != REJECTED:
        return memory
    added = HistoryEntry(
        revision=target.revision,
        version=target.version,
        time=time,
        artifact=target.artifact,
        image=target.image,
    )
    return _with_entry(memory, added, limit)


def update_entry_names(memory: Memory, target: Target) -> Memory:
    """Updates the target's history entry. The spec may change the source or the version name of the
    same bytes, and a workload may get another tag of the same image."""
    known = entry(memory, target.revision)
    names = (target.artifact, target.version, target.image)
    if known is None or (known.artifact, known.version, known.image) == names:
        return memory
    changed = replace(known, artifact=target.artifact, version=target.version, image=target.image)
    history = [changed if e is known else e for e in memory.history]
    is_stable = memory.stable_revision == target.revision
    stable_version = target.version if is_stable else memory.stable_version
    return replace(memory, history=history, stable_version=stable_version)


def record_stable(memory: Memory, target: Target, time: str, limit: int) -> Memory:
    if memory.stable_revision == target.revision:
        return memory
    known = entry(memory, target.revision) or HistoryEntry(revision=target.revision)
    changed = replace(known, result=STABLE, time=time, image=target.image)
    memory = replace(memory, stable_revision=target.revision, stable_version=target.version)
    return _with_entry(memory, changed, limit)


def record_rejection(memory: Memory, why: Rejection, generation: int, time: str) -> Memory:
    """Keeps the revision from being tried again for this generation of the spec."""
    revision, message = why.revision, f"{why.pod}: {why.message}" if why.pod else why.message
    known = entry(memory, revision) or HistoryEntry(revision=revision)
    changed = replace(
        known, result=REJECTED, reason=why.reason, message=message, pod=why.pod, time=time
    )
    return replace(
        memory,
        rejected_revision=revision,
        rejected_generation=generation,
        history=[*(e for e in memory.history if e.revision != revision), changed],
        paused=False,
    )


def without_rejection(memory: Memory) -> Memory:
    return replace(memory, rejected_revision="", rejected_generation=0)


def _with_entry(memory: Memory, added: HistoryEntry, limit: int) -> Memory:
    rest = [e for e in memory.history if e.revision != added.revision]
    # `undo` needs the previous stable revision, however many were tried since.
    keep = {memory.stable_revision, previous_stable(memory).revision, added.revision}
    while len(rest) > limit or len(msgspec.json.encode(rest)) > MAX_BYTES:
        oldest = next((e for e in rest if e.revision not in keep), None)
        if oldest is None:
            break
        rest.remove(oldest)
    return replace(memory, history=[*rest, added])
