"""Decides what pods are told about sources: to check one, to use another, or to take the file from
a running pod. None of this changes a pod that has started."""

import zlib
from functools import cache, partial

from hotupgrade_api.artifact import Artifact
from hotupgrade_api.revision import program_of
from hotupgrade_api.sources import source_id
from hotupgrade_operator.release.delivery.replace import rolling
from hotupgrade_operator.release.model.actions import (
    Action,
    CheckSource,
    CorrectSource,
    RelayFiles,
    StartRollingUpdate,
)
from hotupgrade_operator.release.model.observation import PodObservation
from hotupgrade_operator.release.model.resolution import CheckingSource
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.sources import artifact_of, can_fetch, pods_with_files
from hotupgrade_operator.release.rollout.decision import Goal

MAX_HOLDERS = 3  # the number of pods that one relay tries


def for_pods(wanted: Wanted, goal: Goal) -> list[Action]:
    due = (each for each in wanted.source_checks if not each.has_begun)
    actions: list[Action] = [CheckSource(each.pod, each.id, each.files) for each in due]
    # Many pods may wait for the same files.
    holders_of = cache(partial(pods_with_files, wanted.pods))
    for pod in wanted.live_pods:
        if not (pod.waiting and (wait := pod.waiting.boot)):
            continue
        artifact = artifact_of(wanted.memory, pod.awaited_revision)
        if artifact and source_id(artifact) != wait.source and can_fetch(pod, artifact):
            actions.append(CorrectSource(pod, artifact))
        elif pod.boot_failure and wait.needs and (found := holders_of(tuple(wait.needs))):
            # New pods are spread over the holders. After a damaged file, the next one comes first.
            first = (zlib.crc32(pod.uid.encode()) + wait.refusals) % len(found)
            tried = range(first, first + min(len(found), MAX_HOLDERS))
            actions.append(RelayFiles(pod, tuple(found[each % len(found)] for each in tried)))
        elif pod.boot_failure and goal is Goal.UPGRADE and (later := _later_version(wanted, pod)):
            actions.append(CorrectSource(pod, later))
    return actions


def for_workload(wanted: Wanted) -> list[StartRollingUpdate]:
    """Starts a rolling update if no pod can check the spec's source. It does so only once, because
    another controller may remove the annotation."""
    found, workload = wanted.resolution, wanted.seen.workload
    if not isinstance(found, CheckingSource) or found.token in ("", workload.token):
        return []
    last = rolling.current_rollout(workload, wanted.memory.rollout, found.token)
    is_done = last.count and not rolling.had_no_effect(workload, last)
    waits = rolling.is_backing_off(workload, last, wanted.now)
    return [] if is_done or waits else [StartRollingUpdate(found.token)]


def _later_version(wanted: Wanted, pod: PodObservation) -> Artifact | None:
    """Returns the wanted version if a new pod would start that by now. The pod's own version may no
    longer be available, and a StatefulSet replaces no pod that is not ready. The stored status
    decides, so the version is recorded before it can touch the data."""
    stored, target = wanted.seen.memory, wanted.target
    is_rolled = stored.fallback_revision == target.revision and bool(stored.rolled_token)
    is_settled = not (stored.touched.revision or stored.fallback_revision)
    is_stable = is_settled and stored.stable_revision == target.revision
    is_other = program_of(target.revision) != pod.awaited_revision
    if not (is_other and (is_rolled or is_stable)):
        return None
    artifact = artifact_of(stored, target.revision)
    return artifact if artifact and can_fetch(pod, artifact) else None
