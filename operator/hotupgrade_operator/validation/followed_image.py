"""An artifact without a ref follows the image of the workload.

The webhook holds a rollout that changes only the image. While it is held, the template's image is
the artifact. Afterwards new pods have that image themselves.
"""

from dataclasses import replace

import msgspec

from hotupgrade_api.artifact import is_whole_image
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.kube.hold import HOLD_FIELDS
from hotupgrade_operator.model.condition import Reason
from hotupgrade_operator.model.image_source import image_source
from hotupgrade_operator.model.observation import Observation, Refusal
from hotupgrade_operator.model.revisions import entry

FIELD = "spec.artifact.source.oci.ref is not set"


def with_followed_image(seen: Observation) -> Observation:
    """Puts the image into the spec. Without a rollout to bring, the pods run their own image's
    program, so the spec has no artifact."""
    artifact, source = seen.spec.artifact, image_source(seen.spec.artifact)
    if artifact is None or artifact.source is None or source is None or source.ref:
        return seen
    seen = replace(seen, follows_workload=True, whole_image=is_whole_image(artifact))
    image = seen.template_image
    if problem := _problem(seen, image):
        return replace(seen, refusal=Refusal(Reason.INVALID_SPEC, problem))
    hold = seen.workload.hold.record
    only_restarts = hold is not None and hold.good_settings and hold.image == hold.good_image
    if (only_restarts or not seen.workload.held) and not _is_stable(seen.status, image):
        return replace(seen, spec=msgspec.structs.replace(seen.spec, artifact=None))
    named = msgspec.structs.replace(source, ref=image)
    own = msgspec.structs.replace(artifact.source, oci=named)
    artifact = msgspec.structs.replace(artifact, source=own)
    spec = msgspec.structs.replace(seen.spec, artifact=artifact)
    return replace(seen, spec=spec, followed_image=image)


def _problem(seen: Observation, image: str) -> str:
    ref = seen.spec.workload_ref
    if ref.api_version != "apps/v1" or ref.kind not in HOLD_FIELDS:
        kinds = ", ".join(HOLD_FIELDS)
        return f"{FIELD}: must be set for a {ref.kind}; followed are {kinds} of apps/v1"
    if not seen.can_follow:
        return f"{FIELD}: must be set, or the chart installed with images.follow: true"
    if seen.whole_image and not seen.can_change_images:
        scope = "spec.artifact.source.oci.scope is Image"
        return f"{scope}: must be Path, or the chart installed with images.whole: true"
    if seen.spec.traffic_routing is not None:
        return f"{FIELD}: must be set with spec.trafficRouting"
    if not image:
        return "spec.container is not set: must name one of the containers, whose image is followed"
    return ""


def _is_stable(status: HotUpgradeStatus, image: str) -> bool:
    """Whether the pods got the program of this image hot, in a rollout that has ended."""
    known = entry(status, status.stable_revision)
    return known is not None and known.image == image != ""
