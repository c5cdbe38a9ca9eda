"""Finds sources that no pod has fetched from, and the pods that can check a source or pass on a
file.

A pod does not fetch a file whose digest it has. So without a check, a new URL or name with a known
digest would count as released, whatever the server has there.
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from msgspec.structs import replace

from hotupgrade_api.agent_messages import AgentStatus, FailureReason
from hotupgrade_api.artifact import Artifact, Source
from hotupgrade_api.resource_status import RememberedStatus
from hotupgrade_api.revision import program_of, revision_of
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.revisions import REJECTED

UNVERIFIED = (FailureReason.DIGEST_MISMATCH, FailureReason.VERIFICATION_FAILED)
SOURCE_FAILURES = (*UNVERIFIED, FailureReason.FETCH_FAILED, FailureReason.TOO_LARGE)


@dataclass(frozen=True)
class KnownDigest:
    """`files` is the spec's artifact with only those files whose digest had another source or name.
    `field` is the spec's field with the first of these digests, and `version` names the version
    that had this digest before."""

    files: Artifact
    field: str
    version: str


def known_digest(
    seen: Observation, artifact: Artifact, accepted: Artifact | None
) -> KnownDigest | None:
    """Returns None if the pods will fetch every file anyway, or have done so under the same URL and
    name. `accepted` is the artifact of the last accepted spec."""
    if artifact == accepted:
        return None
    earlier = [(each, file) for each in _fetched_artifacts(seen) for file in _files(each).values()]
    unverified: dict[str, Artifact] = {}
    for platform, (sha256, source) in _files(artifact).items():
        same = [(each, file[1]) for each, file in earlier if file[0] == sha256]
        if same and not any((e.version, was) == (artifact.version, source) for e, was in same):
            unverified[platform] = same[0][0]
    if not unverified:
        return None
    platform, first = next(iter(unverified.items()))
    field = f"spec.artifact.platforms[{platform}].sha256" if platform else "spec.artifact.sha256"
    files = replace(
        artifact, platforms={k: v for k, v in artifact.platforms.items() if k in unverified}
    )
    return KnownDigest(files, field, first.version or revision_of(first))


def artifact_of(memory: RememberedStatus, revision: str) -> Artifact | None:
    """Returns the artifact from which new pods fetch this revision, or None if they fetch it from
    no server."""
    found = (e for e in reversed(memory.history) if program_of(e.revision) == program_of(revision))
    artifact = next((each.artifact for each in found if each.artifact), None)
    return artifact if artifact and _files(artifact) else None


def status_of(pod: PodObservation) -> AgentStatus | None:
    """Returns the status of the pod's agent, or that of its boot while the pod waits for its first
    version."""
    return (pod.agent or pod.waiting) if pod.is_live else None


def can_fetch(pod: PodObservation, artifact: Artifact) -> bool:
    """Returns whether the pod can be told to fetch from this source."""
    return status_of(pod) is not None and has_secret(pod, artifact)


def has_secret(pod: PodObservation, artifact: Artifact) -> bool:
    return artifact.secret_ref is None or artifact.secret_ref.name in pod.record.secrets


def pods_with_files(
    pods: tuple[PodObservation, ...], names: Collection[str]
) -> list[PodObservation]:
    """Returns the pods that can pass on all of these files."""
    return [p for p in pods if p.is_live and p.agent and all(n in p.agent.files for n in names)]


def _files(artifact: Artifact) -> dict[str, tuple[str, Source]]:
    """Returns digest and source by platform, which is "" for a single file. A node finds an image
    by its digest, so an image has no entry."""
    if artifact.source is not None and artifact.sha256 is not None:
        return {} if artifact.source.oci else {"": (artifact.sha256, artifact.source)}
    return {name: (file.sha256, file.source) for name, file in artifact.platforms.items()}


def _fetched_artifacts(seen: Observation) -> Iterator[Artifact]:
    """Yields the artifacts that pods may have, the newest first."""
    for known in reversed(seen.memory.history):
        if known.artifact and not (known.result == REJECTED and known.reason in SOURCE_FAILURES):
            yield known.artifact
