"""Recovers what a lost status knew, as far as other objects tell.

A restore drops the status, and so does deleting the HotUpgrade and creating it again. Without this
module, the operator would take each pod's first image for the stable version, and go back to it.
"""

from collections import Counter
from datetime import datetime

from msgspec.structs import replace

from hotupgrade_api.artifact import IMAGE_REVISION, Artifact
from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.image_status import ResolvedImage
from hotupgrade_api.resource_status import HistoryEntry
from hotupgrade_api.revision import program_of, revision_of
from hotupgrade_api.stop_first import StartedVersion
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.objects.records.data_version import DataVersion
from hotupgrade_operator.release.model.image_source import follows_workload, name_with_digest
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.resolution import pinned_spec, spec_with_ref
from hotupgrade_operator.release.model.revisions import STABLE, entry
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted


def with_started(seen: Observation) -> Memory:
    """Takes the versions that may have changed data from the workload's annotations. A status that
    knows a version is newer than these: a user may just have allowed the pods to go back."""
    memory, started, added = seen.memory, seen.workload.hold.started, list[HistoryEntry]()
    named = seen.workload.data_version
    # `kubectl rollout undo` brings back earlier annotations of the same HotUpgrade.
    if named and named.hot_upgrade != seen.uid and not follows_workload(seen.spec.artifact):
        lacks_stable = memory.stable_revision == IMAGE_REVISION
        if lacks_stable and named.stable and not entry(memory, named.stable.revision):
            memory = _with_stable(memory, _entry_of(named.stable, named))
        if named.started and not named.token:
            started = StartedVersion(revision=named.started.revision, pods=named.pods)
            added = [_entry_of(named.started, named)]
    if not started.revision or memory.started.revision or entry(memory, started.revision):
        return memory
    return replace(memory, started=started, history=[*memory.history, *added])


def _entry_of(config: BootConfig, record: DataVersion) -> HistoryEntry:
    return HistoryEntry(
        revision=config.revision,
        version=config.version,
        artifact=config.artifact,
        base=config.base,
        superseded=record.superseded,
    )


def _with_stable(memory: Memory, found: HistoryEntry) -> Memory:
    history = [replace(found, result=STABLE), *memory.history]
    return replace(
        memory, stable_revision=found.revision, stable_version=found.version, history=history
    )


def with_stable_revision(wanted: Wanted, now: datetime) -> Memory | None:
    """Takes the stable revision from the pods. It returns None if the status lacks none.

    Usually only its ID is known. Each pod can roll back to it from its own store, but no other pod
    starts with a revision only because an agent reports it.
    """
    memory = wanted.seen.memory
    if memory.stable_revision != IMAGE_REVISION:
        return None
    known = {IMAGE_REVISION, memory.started.revision, *(each.revision for each in memory.history)}
    pods = _with_stable_program(wanted) or _majority(wanted)
    pod = next((each for each in pods if each.committed_revision not in known), None)
    if pod is None:
        return None
    found = HistoryEntry(
        revision=pod.committed_revision,
        version=pod.agent.version if pod.agent else pod.version_annotation,
        image=pod.running_image,
        time=format_time(now),
    )
    if artifact := _whole_image_of(wanted, pod):
        found = replace(found, artifact=artifact, version=found.version or artifact.version)
    return _with_stable(memory, found)


def _whole_image_of(wanted: Wanted, pod: AssessedPod) -> Artifact | None:
    """Returns the followed image that the app's container has got hot, if that is the artifact of
    the pod's revision. A restored pod with a rejected image could otherwise not go back."""
    if pod.twin is None or not pod.running_image:
        return None
    ref = pod.running_image
    image = ResolvedImage(ref=ref, image=name_with_digest(ref, pod.image_id))
    artifact = pinned_spec(spec_with_ref(wanted.seen.spec, ref), image).artifact
    return artifact if revision_of(artifact) == program_of(pod.committed_revision) else None


def pods_with_good_image(seen: Observation, image: str) -> list[PodObservation]:
    """Returns the pods that got the workload's last good image hot. One is enough: the others may
    be new, or have the next image already. `image` is that of the template.

    Only their annotation tells. A pod that was restored without the webhook has an empty store, and
    so no committed revision.
    """
    workload, hold = seen.workload, seen.workload.hold.record
    if hold is None and (workload.held or workload.rolling):
        return []
    good = hold.good_image if hold else image
    return [pod for pod in seen.pods if pod.running_image == good and not pod.terminating]


def _with_stable_program(wanted: Wanted) -> list[AssessedPod]:
    """Returns the pods with the good image that also know its revision."""
    if not wanted.follows_workload:
        return []
    names = {pod.name for pod in pods_with_good_image(wanted.seen, wanted.app.image)}
    return [
        pod
        for pod in wanted.pods
        if pod.name in names and program_of(pod.committed_revision) != IMAGE_REVISION
        # In a release, a pod's annotation changes before its revision, or after it.
        if wanted.seen.workload.hold.record is None or _is_settled(pod)
    ]


def _is_settled(pod: AssessedPod) -> bool:
    is_published = pod.revision == pod.committed_revision == pod.revision_label != ""
    return is_published and not (pod.is_stopping_first or pod.is_down)


def _majority(wanted: Wanted) -> list[AssessedPod]:
    """Returns the pods of the revision that more than half of the agents report, unless that is the
    target: it must still prove itself."""
    pods = [pod for pod in wanted.pods if pod.agent and not pod.terminating]
    if not (wanted.is_accepted and pods):
        return []
    revision, count = Counter(pod.committed_revision for pod in pods).most_common(1)[0]
    if revision == wanted.target.revision or 2 * count <= len(pods):
        return []
    found = (pod for pod in pods if pod.committed_revision == revision)
    return sorted(found, key=lambda pod: pod.revision != revision)  # its agent names the version
