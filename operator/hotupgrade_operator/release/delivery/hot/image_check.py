"""Decides which container pulls and tries an image, before the app depends on it.

The container is an ephemeral one, or runs in a pod of its own. So the app's pod stays ready if the
image cannot start. The pod of an app that stops first gets no ephemeral container, because the API
server refuses to restore such a pod.
"""

import hashlib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from hotupgrade_api.agent_messages import Progress
from hotupgrade_api.artifact import OciSource
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.image_status import ResolvedImage
from hotupgrade_api.revision import program_of
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.objects.records.image_container import PREFIX, ImageContainer
from hotupgrade_operator.objects.records.inspection import InspectionPod
from hotupgrade_operator.release.delivery.checks.table import image_obstacle
from hotupgrade_operator.release.model.actions import (
    Action,
    AddImageContainer,
    CheckImage,
    TwinAction,
)
from hotupgrade_operator.release.model.causes import NO_CAUSE, Cause, CauseId
from hotupgrade_operator.release.model.image_source import (
    is_of_repository,
    is_resolved,
    name_with_digest,
    repository_of,
    with_image_digest,
)
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.resolution import (
    ImageCheck,
    Resolution,
    Resolved,
    Unresolved,
    pulling,
    unavailable,
)
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted

FRESH_SECONDS = 120.0  # a node removes no image that it pulled more recently (imageMinimumGCAge)


@dataclass(frozen=True)
class Image:
    """`ref` is the name in a workload. `digest` is empty if each node resolves the tag itself."""

    ref: str
    digest: str

    @property
    def to_pull(self) -> str:
        return with_image_digest(self.ref, self.digest) if self.digest else self.ref


def resolve(
    seen: Observation, release: Release, spec: HotUpgradeSpec, source: OciSource
) -> Resolution:
    """Finds the digest of a whole image. An image that cannot start is accepted, and then fails in
    a pod as any bad version does."""
    known, ref = seen.memory.image, source.ref
    if is_resolved(source, known) and known.refused:
        return Resolved(known)
    if release.holds_rollout and (obstacle := image_obstacle(spec, seen.pods)):
        return Resolved(obstacle.written_to(ResolvedImage(ref=ref, image=ref)))
    tried = (each for pod in seen.pods for each in _checks_of(pod, ref)[-1:])
    cannot_start = release.holds_rollout and any(each.cannot_start for each in tried)
    if is_resolved(source, known):
        return Resolved(known, cannot_start=cannot_start)
    # A tag may have moved since an earlier upgrade to it.
    name = check_name(ref, f"{seen.uid} {seen.generation} {seen.memory.attempt}")
    found = [c for pod in seen.pods if not pod.terminating and (c := pod.image_container(name))]
    ended = next((each for each in found if each.finished_at or each.cannot_start), None)
    if ended is None:
        why = next((each.problem for each in found if each.problem), "")
        waits = unavailable(ref, why) if why else pulling(seen, ref)
        return replace(waits, check=ImageCheck(name, ref, "", whole=True))
    pinned = name_with_digest(ref, ended.image)
    refused = NO_CAUSE if pinned or ended.cannot_start else no_digest(ref)
    image = refused.written_to(ResolvedImage(ref=ref, image=pinned or ref))
    return Resolved(image, cannot_start=cannot_start)


def no_digest(ref: str) -> Cause:
    return Cause(CauseId.NO_DIGEST, f"the node reports no digest of {ref}")


def actions(wanted: Wanted) -> Sequence[AddImageContainer | CheckImage]:
    """Resolves the tag in one pod. With earlyStart, all pods resolve the tag of a whole image, and
    then need no other check."""
    check = wanted.resolution.check if isinstance(wanted.resolution, Unresolved) else None
    if check is None:
        return []
    name, running = check.container, [pod for pod in wanted.live_pods if pod.runs]
    if not check.whole:
        chosen = choose_pod([pod for pod in wanted.live_pods if pod.injected], name)
        return [AddImageContainer(pod, name, check.ref, check.path) for pod in chosen]
    pods = [pod for pod in running if pod.twin]
    groups = [[pod] for pod in pods] if wanted.spec.strategy.early_start else [pods]
    return [CheckImage(pod, name, check.ref) for group in groups for pod in choose_pod(group, name)]


def choose_pod(pods: list[AssessedPod], name: str, helper: str = "") -> list[AssessedPod]:
    """Chooses the pod for the container with this name, unless a pod already has it. The container
    needs only the launcher's executable, and not a launcher that responds, because the image may be
    the fix for an app that crashes. A pod that already has the container `helper` is preferred."""
    if any(pod.image_container(name) for pod in pods):
        return []
    able = (pod for pod in pods if _has_launcher_file(pod) and not pod.image_container_error)
    return sorted(able, key=lambda pod: (not pod.responds, not pod.image_container(helper)))[:1]


def _has_launcher_file(pod: AssessedPod) -> bool:
    """The kubelet starts an ephemeral container also while a migration hangs or keeps failing."""
    keeps_failing = bool(pod.record.other_containers) and pod.keeps_crashing
    return pod.runs or ((keeps_failing or pod.runs_named_init) and not pod.agent_error)


def last_check(
    pod: PodObservation, progress: Progress, image: Image, now: datetime
) -> ImageContainer | None:
    """Returns the upgrade's own check, or a recent one of the same image; None if the upgrade still
    needs a check. Before a stop, the recent check must be the one that resolved the tag, and it
    must have just passed."""
    if progress.stop_first is None:
        return pod.image_container(check_name(image.ref, progress.id)) or _recent_check(
            pod, image, now
        )
    last = _recent_check(pod, image, datetime.fromtimestamp(progress.started_at, UTC))
    return check_for(pod, progress.id) or (last if last and last.passed else None)


def _recent_check(pod: PodObservation, image: Image, now: datetime) -> ImageContainer | None:
    last = next(reversed(_checks_of(pod, image.ref)), None)
    if last is None or not last.finished_at:
        return last if last and (last.cannot_start or not last.problem) else None
    is_same = image.digest in ("", image_digest(last.image))
    is_known = is_same and is_of_repository(last.image, image.ref)
    return last if is_known and seconds_since(last.finished_at, now) < FRESH_SECONDS else None


def check_name(ref: str, retry_key: str) -> str:
    """`ref` is the image as the workload names it. A new `retry_key` leads to a new container."""
    return f"{PREFIX}fits-{_short_digest(ref)}-{_short_digest(retry_key) if retry_key else ''}"


def check_for(pod: PodObservation, upgrade: str) -> ImageContainer | None:
    """Returns the check that was added for this upgrade."""
    begins, ends = f"{PREFIX}fits-", f"-{_short_digest(upgrade)}"
    found = (each for each in pod.image_containers if each.name.startswith(begins))
    return next((each for each in found if each.name.endswith(ends)), None)


def _checks_of(pod: PodObservation, ref: str) -> list[ImageContainer]:
    """Returns the pod's checks of this image, the oldest first."""
    begins = check_name(ref, "")
    return [each for each in pod.image_containers if each.name.startswith(begins)]


def add_check(pod: PodObservation, name: str, image: str) -> list[TwinAction]:
    return [] if pod.image_container_error else [CheckImage(pod, name, image)]


def needs_check_pod(seen: Observation, action: CheckImage) -> bool:
    """Returns whether the check runs in a pod of its own. If such a pod exists already, it had no
    result. A second pod, without requests, is created only if the node had no room for the requests
    of the first."""
    tried = pods_of_check(seen, action.pod.uid, action.name)
    is_possible = action.pod.record.stop_first and seen.stored_images.enabled
    return is_possible and (not tried or (len(tried) == 1 and tried[0].lacks_room))


def pods_of_check(seen: Observation, pod_uid: str, name: str) -> list[InspectionPod]:
    return [e for e in seen.check_pods if (e.checks_for, e.check_name) == (pod_uid, name)]


def has_check_pods(seen: Observation, planned: Iterable[Action]) -> bool:
    return bool(seen.check_pods) or any(isinstance(a, CheckImage) and a.in_own_pod for a in planned)


def unused_checks(wanted: Wanted) -> list[str]:
    """Names the check pods to delete. A finished check pod stays while it is needed, because it
    keeps its result, and keeps its image on the node. A pod that has expired or was interrupted is
    deleted, and then created again."""
    pods = {pod.uid: pod for pod in wanted.pods} if wanted.seen.check_pods else {}
    return [
        each.metadata.name
        for each in wanted.seen.check_pods
        if each.has_expired
        or each.is_interrupted
        or not _needs_check(wanted, pods.get(each.checks_for), each.check_name)
    ]


def _needs_check(wanted: Wanted, pod: PodObservation | None, name: str) -> bool:
    if pod is None:
        return False
    if pod.is_stopping_first:
        return True
    # After an undo, a restart may bring the pod's first image back.
    if not name.startswith(check_name(wanted.followed_image or pod.first_image, "")):
        return False
    is_due = wanted.release.holds_rollout and not wanted.is_rejected
    return not wanted.is_accepted or (is_due and has_other_image(pod, wanted.target))


def has_other_image(pod: PodObservation, target: Target) -> bool:
    return pod.twin is not None and pod.twin.app.version.revision != program_of(target.revision)


def unique_name(ref: str, digest: str, retry_key: str) -> str:
    """Returns a new name for the same image. The kubelet tracks its back-off by the image's name,
    and ignores the tag if there is a digest."""
    return f"{repository_of(ref)}:hotupgrade-{_short_digest(retry_key)}@{digest}"


def _short_digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:10]
