"""Whether a second process may start in a pod, as far as its memory goes."""

from hotupgrade_api.handoff import Handoff, HandoffResources
from hotupgrade_operator.model.observation import PodObservation


def is_short(pod: PodObservation, handoff: Handoff) -> bool:
    """Whether a second process must not start in the pod."""
    if pod.headroom is None or not pod.headroom.lacks:
        return False
    return not (handoff.resources is HandoffResources.IGNORE or can_enlarge(pod, handoff))


def can_enlarge(pod: PodObservation, handoff: Handoff) -> bool:
    """Whether the operator may add memory to the container, as far as known."""
    return handoff.resources is HandoffResources.RESIZE and not pod.resize_refused


def why_not_enlarged(pod: PodObservation, handoff: Handoff) -> str:
    """Empty if it can be, or need not."""
    if handoff.resources is not HandoffResources.RESIZE or not pod.resize_refused:
        return ""
    return f"the container cannot be enlarged: {pod.resize_refused}"
