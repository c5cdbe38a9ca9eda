"""Defines the ways in which a release reaches the pods. delivery/checks/table.py chooses one."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum

from hotupgrade_api.artifact import OciScope
from hotupgrade_operator.objects.app_init_containers import Reruns
from hotupgrade_operator.objects.kube.rollout_rules import RolloutRules
from hotupgrade_operator.release.model.causes import NO_CAUSE, Cause, CauseId
from hotupgrade_operator.release.model.condition import PreflightCheck


class Way(Enum):
    SIDE_BY_SIDE = "side by side"  # a second process in the app's container
    TWIN = "twin"  # a second process in a second container
    STOP_FIRST = "stop first"  # the old process exits, and the new one starts in its container
    KEEPER = "keeper"  # the same with the whole image: the twin keeps the sockets meanwhile
    ROLLING = "rolling"  # new pods


HOT = frozenset(Way) - {Way.ROLLING}
STOPPING = frozenset({Way.STOP_FIRST, Way.KEEPER})
OVERLAPPING = HOT - STOPPING
OVERLAP_FIELD = "spec.handoff.overlap"


class FallbackReason(Enum):
    """Each value is a reason of the condition Fallback."""

    ROLLING_UPDATE = "RollingUpdate"  # strategy.type
    REQUIRES_RESTART = "RequiresRestart"  # artifact.requires, the image, or a field of the workload
    NO_OVERLAP = "NoOverlap"  # only one process may run at a time
    NOT_INJECTED = "NotInjected"
    NOT_CAPABLE = "NotHotCapable"
    MEMORY_HEADROOM = "MemoryHeadroom"  # the limit leaves no room for a second process
    RESOURCE_SHORTAGE = "ResourceShortage"  # processes, files or kernel memory
    HAND_OVER_FAILED = "HandOverFailed"  # the old process is at fault; the new one may be good
    UNREACHABLE = "AgentUnreachable"  # for so long that only a new pod helps


@dataclass(frozen=True)
class Finding:
    """What a check has found in `field`. `field` is empty if the message names the location."""

    field: str
    message: str
    remedy: str = ""
    warning: bool = False  # not an obstacle, as far as the facts show
    # A CauseId. A check leaves it empty, unless it passes on a cause that was found elsewhere.
    id: str = ""

    @property
    def fact(self) -> str:
        return f"{self.field} {self.message}".strip()

    @property
    def advice(self) -> str:
        return f"{self.message}; {self.remedy}" if self.remedy else self.message

    @property
    def text(self) -> str:
        return f"{self.field} {self.advice}" if self.field else self.advice


@dataclass(frozen=True)
class Obstacle:
    reason: FallbackReason
    finding: Finding
    check: PreflightCheck | None = None  # the check that reports it before a release
    is_permanent: bool = False  # a new pod would not get the version either
    may_be_temporary: bool = (
        False  # the obstacle may be temporary, so the rolling update waits a while
    )

    @property
    def message(self) -> str:
        return self.finding.text

    @property
    def cause(self) -> Cause:
        return Cause(self.finding.id, self.message)


Obstacles = Mapping[str, Obstacle]  # the first obstacle of each pod, by the pod's name


@dataclass(frozen=True)
class CheckResults:
    """What the checks have found for a release. A forecast consists only of these results, and
    chooses no way."""

    obstacles: tuple[Obstacle, ...]  # what rules out the spec's hot way
    warnings: tuple[Obstacle, ...]  # these include what could not be checked
    reasons: tuple[Obstacle, ...]  # why no second process may run
    can_roll_in_steps: bool  # steps and analysis also apply if the pods are replaced

    @property
    def may_overlap(self) -> bool:
        return not self.reasons

    @property
    def lacks_only_overlap(self) -> bool:
        """Returns whether a written `overlap: Auto` would make the release go hot."""
        return [each.finding.id for each in self.obstacles] == [CauseId.OVERLAP_MISSING]

    @property
    def why_not_hot(self) -> str:
        """Names the first obstacle. It is empty if the release goes hot."""
        return self.first_cause.text

    @property
    def first_cause(self) -> Cause:
        return self.obstacles[0].cause if self.obstacles else NO_CAUSE


@dataclass(frozen=True)
class Delivery(CheckResults):
    way: Way | None  # None: the spec allows no way that is possible
    scope: OciScope  # of the hot way
    rules: RolloutRules  # the workload's own rules, unless the user lets one more pod stop
    reruns: Reruns
    goes_back: bool  # after a stop, the previous version starts again if the new one fails
    can_replace_pods: bool  # the operator can replace single pods while the rollout is held

    @property
    def keeps_data(self) -> bool:
        """Returns whether the previous version must not start again once the new version has
        started, because the new version may have migrated the data."""
        return not (self.may_overlap or self.goes_back)

    @property
    def stops_first(self) -> bool:
        """Returns whether the way is hot and has a stop. A rolling update does not count, even for
        a database."""
        return self.way in STOPPING

    @property
    def has_peers(self) -> bool:
        """Returns whether other pods serve while one stops first."""
        return self.stops_first and self.rules.replicas > 1 and not self.rules.recreates
