"""What blocks a hot upgrade of a pod, and whether a new pod would be blocked, too."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from enum import Enum

from hotupgrade_api.resource import ArtifactRequires, HotUpgradeSpec, StrategyType
from hotupgrade_operator.model import second_process
from hotupgrade_operator.model.image_source import image_source
from hotupgrade_operator.model.observation import PodObservation
from hotupgrade_operator.model.standing import (
    Standing,
    Standings,
    failed_hand_over,
    fetch_failed,
    found_other_libraries,
)


class Cause(Enum):
    """The reason of the condition Fallback."""

    ROLLING_UPDATE = "RollingUpdate"  # strategy.type
    REQUIRES_RESTART = "RequiresRestart"  # artifact.requires
    NOT_INJECTED = "NotInjected"
    NOT_CAPABLE = "NotHotCapable"
    MEMORY_HEADROOM = "MemoryHeadroom"  # the limit leaves no room for a second process
    RESOURCE_SHORTAGE = "ResourceShortage"  # of processes, files or kernel memory, in every try
    HAND_OVER_FAILED = "HandOverFailed"  # of the old process: the new version may be healthy
    UNREACHABLE = "AgentUnreachable"  # for so long that only a new pod helps


@dataclass(frozen=True)
class Blocker:
    cause: Cause
    message: str
    lasting: bool = True  # whether it blocks a new pod, too


NOT_STARTED = (
    Standing.WAITING,
    Standing.FAILED,
    Standing.NOT_INJECTED,
    Standing.NOT_CAPABLE,
    Standing.UNREACHABLE,
)


def find_blockers(spec: HotUpgradeSpec, standings: Standings) -> Mapping[str, Blocker]:
    """By pod name."""
    return dict(_find(spec, standings))


def _find(spec: HotUpgradeSpec, standings: Standings) -> Iterator[tuple[str, Blocker]]:
    by_spec = _of_spec(spec)
    standings = tuple(each for each in standings if each[1] in NOT_STARTED)
    of_image = image_source(spec.artifact) is not None
    failed = [
        pod
        for pod, standing in standings
        if hand_over_failed(pod, standing) or (of_image and copy_failed(pod, standing))
    ]
    failed_names = {pod.name for pod in failed}
    # After so many failures it would fail in the other pods, too.
    everywhere = len(failed) >= spec.strategy.fallback_after
    for pod, standing in standings:
        blocker = by_spec or _of_pod(spec, pod, standing)
        if blocker is None and failed and (everywhere or pod.name in failed_names):
            progress = failed[0].agent.progress if failed[0].agent else None
            why = f"{failed[0].name}: {progress.message if progress else ''}"
            text = f"in {len(failed)} pods, {why}"
            blocker = Blocker(Cause.HAND_OVER_FAILED, text, lasting=False)
        if blocker is not None:
            yield pod.name, blocker


def _of_spec(spec: HotUpgradeSpec) -> Blocker | None:
    if spec.strategy.type is StrategyType.ROLLING_UPDATE:
        text = "spec.strategy.type is RollingUpdate"
        return Blocker(Cause.ROLLING_UPDATE, text, lasting=False)
    if spec.artifact is not None and spec.artifact.requires is ArtifactRequires.RESTART:
        text = "spec.artifact.requires is Restart"
        return Blocker(Cause.REQUIRES_RESTART, text, lasting=False)
    return None


def _of_pod(spec: HotUpgradeSpec, pod: PodObservation, standing: Standing) -> Blocker | None:
    if standing is Standing.WAITING:
        return _of_waiting_pod(spec, pod)
    if standing is Standing.NOT_INJECTED:
        text = f"{pod.name} has no launcher"
        return Blocker(Cause.NOT_INJECTED, text, lasting=bool(pod.refused))
    if standing is Standing.NOT_CAPABLE:
        why = pod.agent.reason if pod.agent else ""
        return Blocker(Cause.NOT_CAPABLE, f"{pod.name}: {why}", lasting=False)
    if standing is Standing.UNREACHABLE and pod.needs_replacement:
        why = pod.agent.reason if pod.agent else pod.agent_error
        if pod.lacks_image:
            why = f"its container cannot restart, because the node cannot pull {pod.first_image}"
        text = f"{pod.name} does not respond: {why}"
        return Blocker(Cause.UNREACHABLE, text, lasting=False)
    return None


def _of_waiting_pod(spec: HotUpgradeSpec, pod: PodObservation) -> Blocker | None:
    if not second_process.is_short(pod, spec.handoff):
        return None
    # Without figures, which change all the time: the preflight check has them.
    text = f"{pod.name}: its memory limit leaves no room for a second process"
    if why := second_process.why_not_enlarged(pod, spec.handoff):
        text = f"{text}; {why}"
    return Blocker(Cause.MEMORY_HEADROOM, text, lasting=False)


def hand_over_failed(pod: PodObservation, standing: Standing) -> bool:
    """Whether the old process could not hand over in this attempt, or its container lacks the
    libraries of the new program."""
    if standing is not Standing.FAILED:
        return False
    return (failed_hand_over(pod) or found_other_libraries(pod)) is not None


def copy_failed(pod: PodObservation, standing: Standing) -> bool:
    """Whether its agent got no program in this attempt."""
    return standing is Standing.FAILED and fetch_failed(pod) is not None
