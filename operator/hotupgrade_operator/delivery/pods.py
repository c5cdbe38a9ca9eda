"""Checks running pods. Each check returns why a pod cannot go hot, or an empty text."""

from hotupgrade_api.resource import HotUpgradeSpec
from hotupgrade_operator.model import second_process
from hotupgrade_operator.model.image_source import image_source
from hotupgrade_operator.model.observation import PodObservation
from hotupgrade_operator.model.standing import (
    failed_hand_over,
    fetch_failed,
    found_other_libraries,
)

CREATED_BEFORE = "it was created before scope Image was set; a new pod gets one"


def no_launcher(_: HotUpgradeSpec, pod: PodObservation) -> str:
    return f"{pod.name} has no launcher"


def not_capable(_: HotUpgradeSpec, pod: PodObservation) -> str:
    return f"{pod.name}: {pod.agent.reason if pod.agent else ''}"


def no_response(_: HotUpgradeSpec, pod: PodObservation) -> str:
    why = pod.agent.reason if pod.agent else pod.agent_error
    if pod.lacks_image:
        why = f"its container cannot restart, because the node cannot pull {pod.first_image}"
    return f"{pod.name} does not respond: {why}" if pod.needs_replacement else ""


def no_memory(spec: HotUpgradeSpec, pod: PodObservation) -> str:
    if not second_process.is_short(pod, spec.handoff):
        return ""
    # Without figures, which change all the time: the preflight check has them.
    text = f"{pod.name}: its memory limit leaves no room for a second process"
    why = second_process.why_not_enlarged(pod, spec.handoff)
    return f"{text}; {why}" if why else text


def failed_in_pod(spec: HotUpgradeSpec, pod: PodObservation) -> str:
    """An upgrade that failed because of the pod or its old process. The version may be good."""
    failed = failed_hand_over(pod) or found_other_libraries(pod)
    if failed is None and image_source(spec.artifact) is not None:
        failed = fetch_failed(pod)
    return f"{pod.name}: {failed.message}" if failed else ""


def no_copy(spec: HotUpgradeSpec, pod: PodObservation) -> str:
    source = image_source(spec.artifact)
    own = pod.copiers(source) if source else []
    why = own[-1].problem if own and own[-1].finished_at else ""
    if pod.image_container_forbidden:
        why = pod.image_container_error
    return f"{pod.name} cannot get a copy: {why}" if why else ""


def no_image_change(spec: HotUpgradeSpec, pod: PodObservation) -> str:
    source = image_source(spec.artifact)
    why = _why_no_image_change(pod, source.ref if source else "")
    return f"{pod.name}: {why}" if why else ""


def missing_twin(pod: PodObservation) -> str:
    """Why a pod with a launcher has no twin; empty if it has one."""
    if pod.twin is not None or not pod.injected:
        return ""
    return f"it has no twin: {pod.no_twin or CREATED_BEFORE}"


def _why_no_image_change(pod: PodObservation, ref: str) -> str:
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
