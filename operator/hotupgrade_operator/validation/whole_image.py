"""Resolves a followed image with scope Image, and finds what keeps it from running pods."""

from hotupgrade_api.resource import OciSource
from hotupgrade_api.resource_status import ResolvedImage
from hotupgrade_operator.model.image_checks import check_name
from hotupgrade_operator.model.image_source import is_resolved, name_with_digest
from hotupgrade_operator.model.observation import ImageCheck, Observation, PodObservation
from hotupgrade_operator.validation.image_comparison import Compared

CREATED_BEFORE = "it was created before scope Image was set; a new pod gets one"


def resolve(seen: Observation, source: OciSource) -> Compared:
    """source: names the followed image. An image that cannot start is accepted, and then fails in
    the first pod as any bad version does."""
    known, ref = seen.status.image, source.ref
    if is_resolved(source, known) and known.refused:
        return Compared(known)
    if seen.workload.held and (why := _obstacle(seen)):
        return Compared(ResolvedImage(ref=ref, image=ref, refused=why))
    if is_resolved(source, known):
        return Compared(known)
    # A tag may have moved since an earlier upgrade to it.
    name = check_name(ref, f"{seen.uid} {seen.generation} {seen.status.attempt}")
    found = [each for pod in _present(seen) if (each := pod.image_container(name))]
    ended = next((each for each in found if each.finished_at or each.cannot_start), None)
    if ended is None:
        unavailable = next((each.problem for each in found if each.problem), "")
        return Compared(None, unavailable=unavailable, check=ImageCheck(name, ref, "", whole=True))
    pinned = name_with_digest(ref, ended.image)
    refused = "" if pinned or ended.cannot_start else f"the node reports no digest of {ref}"
    return Compared(ResolvedImage(ref=ref, image=pinned or ref, refused=refused))


def missing_twin(pod: PodObservation) -> str:
    """Why a pod with a launcher has no twin; empty if it has one."""
    if pod.twin is not None or not pod.injected:
        return ""
    return f"it has no twin: {pod.no_twin or CREATED_BEFORE}"


def _obstacle(seen: Observation) -> str:
    found = ((pod.name, _of_pod(pod, seen.followed_image)) for pod in _present(seen))
    return next((f"{name}: {why}" for name, why in found if why), "")


def _of_pod(pod: PodObservation, ref: str) -> str:
    if pod.twin is None:
        return missing_twin(pod)
    if pod.image_container_forbidden:
        return f"the operator may not add a container that tries {ref}: {pod.image_container_error}"
    if pod.image_change_refused:
        return f"the operator may not change an image: {pod.image_change_refused}"
    if pod.twin.became_unready:
        name = pod.twin.of(pod.twin.changes.role).name
        return (
            f"its kubelet reported it unready while the image of container {name} changed, so "
            "scope Image does not work in this cluster"
        )
    if pod.twin.app.status.image_id and not pod.twin.first_digest:
        return f"its node reports no digest of {pod.first_image}, which a rollback would need"
    return ""


def _present(seen: Observation) -> list[PodObservation]:
    return [pod for pod in seen.pods if not pod.is_ending]
