"""Defines what the core and `features` tell each other. A default means "not in use"."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from hotupgrade_api.analysis import Analysis
from hotupgrade_operator.release.model.condition import ConditionContent

UNBOUND = ""  # the revision of a track that selects pods of every revision
STABLE, CANARY = "stable", "canary"  # the tracks


@dataclass(frozen=True)
class CheckedAnalysis:
    """Whether spec.analysis is valid. What it has measured is in status.analysis."""

    # With the metrics of its templates; None: there are no templates.
    expanded: Analysis | None = None
    problem: str = ""
    template_problem: str = ""  # no watch reports when this problem is corrected


@dataclass(frozen=True)
class Route:
    """The route that spec.trafficRouting names. It splits requests between two tracks."""

    problem: str = ""  # why its weights cannot be changed
    exists: bool = False
    is_controlled: bool = False  # the operator has changed its weights for this HotUpgrade
    canary_weights: tuple[int, ...] = ()  # in percent, for each rule that splits traffic
    stable: str = UNBOUND  # the revision that this track selects
    canary: str = UNBOUND
    settled_weights: bool = False  # the proxies have received the weights
    settled_binding: bool = False  # the proxies know which pods the tracks select
    settled_pods: frozenset[str] = frozenset()  # pods whose present state the proxies know


@dataclass(frozen=True)
class OverlapReading:
    """How the workload's autoscalers would react to a second process, where it exceeds their
    tolerance."""

    memory_problem: str = ""  # which autoscaler would add pods that it might never remove
    # How many pods an autoscaler on CPU would add for each start in its metrics window.
    pods_per_start: float = 0.0
    # By resource: the autoscaler that might remove pods if the app's container requested more of
    # that resource.
    request_readers: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class AutoscalerReport:
    held: bool = False  # an autoscaler is held for this HotUpgrade
    problems: tuple[str, ...] = ()  # why autoscalers cannot be held or restored
    misread: tuple[str, ...] = ()  # advice for each autoscaler that misreads injected pods


@dataclass(frozen=True)
class DesiredTraffic:
    """The state of the route that the current step asks for."""

    stable: str  # revision
    canary: str  # revision
    weight: int  # of the canary, in percent
    canary_pods: int  # how many pods the canary needs for this weight
    pods: int  # of the workload
    may_increase: bool = True  # false while paused and during a rollback


@dataclass(frozen=True)
class NetworkCondition(ConditionContent):
    """The condition NetworkReady. With `blocking`, pods wait for the network before their upgrade
    starts."""

    blocking: bool = False


NO_ANALYSIS, NO_ROUTE, NO_AUTOSCALER_REPORT = CheckedAnalysis(), Route(), AutoscalerReport()
UNREAD_OVERLAP = OverlapReading()
METRICS_WINDOW_SECONDS = 15  # over which metrics-server averages CPU time, as its manifests set it
SET_HOLD = "set spec.autoscaling.mode to Hold"
SET_AUTOSCALING = f"{SET_HOLD} or Ignore"
