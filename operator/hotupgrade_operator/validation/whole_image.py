"""Resolves a followed image with scope Image."""

from hotupgrade_api.resource import OciSource
from hotupgrade_api.resource_status import ResolvedImage
from hotupgrade_operator.delivery.table import image_obstacle
from hotupgrade_operator.model.image_checks import check_name
from hotupgrade_operator.model.image_source import is_resolved, name_with_digest
from hotupgrade_operator.model.observation import ImageCheck, Observation, PodObservation
from hotupgrade_operator.validation.image_comparison import Compared


def resolve(seen: Observation, source: OciSource) -> Compared:
    """source: names the followed image. An image that cannot start is accepted, and then fails in
    the first pod as any bad version does."""
    known, ref = seen.status.image, source.ref
    if is_resolved(source, known) and known.refused:
        return Compared(known)
    if seen.workload.held and (why := image_obstacle(seen)):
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


def _present(seen: Observation) -> list[PodObservation]:
    return [pod for pod in seen.pods if not pod.is_ending]
