"""Recognizes a restore, and rebuilds the lost status from other objects, as far as possible.

Deleting the HotUpgrade and creating it again has the same effect. Without this module, the operator
would take each pod's first image for the stable version, and go back to it. `recover` is the step
of a reconcile. What it cannot put into the memory yet has a function of its own:

    lacks_rejection  the held image was rolled back, and no pod has pulled it again so far
    awaits_adoption  the workload is back with its hold, and its pods are not
    lost_restart     only the pods know their last restart
    lost_fallback    a rolling update of the former HotUpgrade goes on
    lost_version     a pod is created before any reconcile has run
"""

from collections import Counter
from collections.abc import Callable

from msgspec.structs import replace

from hotupgrade_api.artifact import IMAGE_REVISION, Artifact
from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.command_order import attempt_of
from hotupgrade_api.image_status import ResolvedImage
from hotupgrade_api.request import MAX_CHARACTERS
from hotupgrade_api.resource_status import HistoryEntry, RememberedStatus
from hotupgrade_api.revision import program_of, restart_of, revision_of
from hotupgrade_api.sources import source_id
from hotupgrade_api.stop_first import TouchedData
from hotupgrade_operator.objects.kube.timestamps import format_time, seconds_since
from hotupgrade_operator.objects.records.data_version import DataVersion
from hotupgrade_operator.objects.records.hold import HoldState
from hotupgrade_operator.release.delivery.data.data_versions import DataVersions
from hotupgrade_operator.release.delivery.replace.rolling import token_of_fallback
from hotupgrade_operator.release.model import revisions
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.image_source import follows_workload, name_with_digest
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.resolution import pinned_spec, spec_with_ref
from hotupgrade_operator.release.model.revisions import STABLE, entry
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted

BEFORE_RESTORE = "before the restore, "
ADOPTION_SECONDS = 10.0


def recover(seen: Observation, find: Callable[[Observation], Wanted]) -> Wanted:
    """Returns the result of `find` for the observation with its recovered memory. `find` runs a
    second time only if the pods know the stable revision, and that depends on how the first run
    assesses them."""
    wanted = find(seen.using_memory(_recover_from_workload(seen)))
    if memory := _recover_from_pods(wanted):
        wanted = find(seen.using_memory(memory))
    return _with_attempt(_with_rejection(wanted)) if wanted.is_accepted else wanted


def lacks_rejection(wanted: Wanted) -> bool:
    """Returns whether only the hold knows that its image was rolled back. A halted release begins
    again instead, because its pods have the version anyway."""
    hold = wanted.seen.workload.hold
    if hold.state is not HoldState.FAILED or hold.touched.revision or hold.has_good_image:
        return False
    is_known = any(each.image == wanted.image_of_hold for each in wanted.memory.history)
    return bool(wanted.followed_image) and not (is_known or wanted.memory.touched.revision)


def awaits_adoption(wanted: Wanted) -> bool:
    """Returns whether the workload has just been restored, and its controller or the watch does not
    have its pods yet. Such a workload must not be mistaken for a workload without pods."""
    workload, pods = wanted.seen.workload, wanted.pods
    is_new = workload.created and seconds_since(workload.created, wanted.now) < ADOPTION_SECONDS
    are_known = 0 < len(pods) == workload.created_pods or any(pod.runs for pod in pods)
    return bool(is_new) and workload.replicas != 0 and not are_known


def lost_restart(seen: Observation, program: str) -> int:
    """Returns the number of the program's last restart if the status lacks it, or else 0."""
    if seen.memory.observed_generation or seen.memory.restart.number:
        return 0
    own = (p.agent.committed_revision if p.agent else p.revision_label for p in seen.pods)
    return max((restart_of(each) for each in own if program_of(each) == program), default=0)


def lost_fallback(seen: Observation) -> str:
    """Returns the revision that a rolling update of the former HotUpgrade delivers, or "". Only the
    restored record keeps the next pods from starting the program of their image."""
    record = _restored_record(seen)
    if not (record and record.touched and record.token == seen.workload.token != ""):
        return ""
    revision = record.touched.revision
    return revision if revision == revision_of(seen.spec.artifact) else ""


def lost_version(
    record: DataVersion, memory: RememberedStatus, pod: str, token: str
) -> BootConfig | None:
    """Returns a new pod's named version if only the workload's record knows it. `token` is the
    rolling update token in the pod's template."""
    found = record.of_pod(pod, token)
    if found is None or found.artifact is None or record.superseded:
        return None
    # A restored status lists the version of a fallback before it knows that the fallback goes on.
    lacks_fallback = found is record.touched and record.token not in ("", token_of_fallback(memory))
    if (known := entry(memory, found.revision)) and (known.result or not lacks_fallback):
        return None
    return found


def _restored_record(seen: Observation) -> DataVersion | None:
    """`kubectl rollout undo` may also bring back an earlier record of the same HotUpgrade."""
    record = seen.workload.data_version
    is_restored = record and record.hot_upgrade != seen.uid
    return record if is_restored and not follows_workload(seen.spec.artifact) else None


def _recover_from_workload(seen: Observation) -> Memory:
    """Takes the versions that may have changed data from the workload's annotations. A status that
    knows a version is newer than the annotations: a user may just have allowed the pods to go
    back."""
    memory, touched, added = seen.memory, seen.workload.hold.touched, list[HistoryEntry]()
    if seen.request and not memory.observed_generation:  # a restored object has an old request
        memory = replace(memory, handled_request=seen.request[:MAX_CHARACTERS])
    named = _restored_record(seen)
    if named and named.superseded:
        newest = named.touched or named.stable
        if newest and newest.artifact and not memory.observed_generation:
            memory = replace(memory, superseded_artifact=source_id(newest.artifact))
    elif named:
        lacks_stable = memory.stable_revision == IMAGE_REVISION
        if lacks_stable and named.stable and not entry(memory, named.stable.revision):
            memory = _with_stable(memory, _entry_of(named.stable))
        if named.touched and not named.token:
            touched = TouchedData(revision=named.touched.revision, pods=named.pods)
            added = [_entry_of(named.touched)]
    if not touched.revision or memory.touched.revision or entry(memory, touched.revision):
        return memory
    return replace(memory, touched=touched, history=[*memory.history, *added])


def _with_rejection(wanted: Wanted) -> Wanted:
    memory, target = wanted.memory, wanted.target
    is_new = wanted.is_image_of_hold(target) and entry(memory, target.revision) is None
    if not (is_new and lacks_rejection(DataVersions.of(wanted).wanted)):
        return wanted
    earlier = wanted.seen.workload.hold.failure.partition(": ")[2].removeprefix(BEFORE_RESTORE)
    time = format_time(wanted.now)
    memory = revisions.record_attempt(memory, target, time, wanted.spec.revision_history_limit)
    why = revisions.Rejection(target.revision, "", Reason.ABORTED, BEFORE_RESTORE + earlier)
    return wanted.using_memory(revisions.record_rejection(memory, why, wanted.generation, time))


def _with_attempt(wanted: Wanted) -> Wanted:
    """Continues the count of attempts from the last one that an agent knows, because agents refuse
    older commands."""
    commands = {pod.progress.id for pod in wanted.pods if pod.progress}
    attempt = max((attempt_of(command, wanted.seen.uid) or 0 for command in commands), default=0)
    return wanted.with_memory(attempt=attempt) if attempt > wanted.memory.attempt else wanted


def _entry_of(config: BootConfig) -> HistoryEntry:
    return HistoryEntry(revision=config.revision, version=config.version, artifact=config.artifact)


def _with_stable(memory: Memory, found: HistoryEntry) -> Memory:
    entries = [replace(found, result=STABLE), *memory.history]
    return replace(
        memory, stable_revision=found.revision, stable_version=found.version, history=entries
    )


def _recover_from_pods(wanted: Wanted) -> Memory | None:
    """Takes the stable revision from the pods. Returns None if the status needs nothing from them.

    Usually only the revision's ID is known. Each pod can roll back to the revision from its own
    store. But an agent's report alone never makes another pod start that revision.
    """
    memory = wanted.seen.memory
    if memory.stable_revision != IMAGE_REVISION:
        return None
    known = {IMAGE_REVISION, memory.touched.revision, *(each.revision for each in memory.history)}
    pods = _pods_with_stable_program(wanted) or _pods_of_majority(wanted)
    pod = next((each for each in pods if each.committed_revision not in known), None)
    if pod is None:
        return None
    found = HistoryEntry(
        revision=pod.committed_revision,
        version=pod.agent.version if pod.agent else pod.version_annotation,
        image=pod.running_image,
        time=format_time(wanted.now),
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

    Only the pods' annotation shows this. A pod that was restored without the webhook has an empty
    store, and so no committed revision.
    """
    workload, hold = seen.workload, seen.workload.hold.record
    if hold is None and (workload.held or workload.rolling):
        return []
    good = hold.good_image if hold else image
    return [pod for pod in seen.pods if pod.running_image == good and not pod.terminating]


def _pods_with_stable_program(wanted: Wanted) -> list[AssessedPod]:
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


def _pods_of_majority(wanted: Wanted) -> list[AssessedPod]:
    """Returns the pods of the revision that more than half of the agents report, unless that
    revision is the target, which must still prove itself."""
    pods = [pod for pod in wanted.pods if pod.agent and not pod.terminating]
    if not (wanted.is_accepted and pods):
        return []
    revision, count = Counter(pod.committed_revision for pod in pods).most_common(1)[0]
    if revision == wanted.target.revision or 2 * count <= len(pods):
        return []
    found = (pod for pod in pods if pod.committed_revision == revision)
    return sorted(found, key=lambda pod: pod.revision != revision)  # its agent names the version
