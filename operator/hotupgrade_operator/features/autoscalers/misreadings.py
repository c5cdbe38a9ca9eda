"""Decides whether the added containers change an autoscaler's reading by over a tenth, so that it
scales wrongly, and what corrects that. The operator, its webhook and `enable` all use it. The same
is decided for the second process of a release.

The controller divides what all containers of a pod use by what they request. The added ones use
little of their CPU request, and all of their memory request. The rules for its sums are those of
pkg/controller/podautoscaler/replica_calculator.go in Kubernetes.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from decimal import Decimal
from typing import Self

from hotupgrade_api.handoff import HandoffResources
from hotupgrade_api.launcher_status import ProcessGeneration
from hotupgrade_api.spec import AutoscalingMode, HotUpgradeSpec
from hotupgrade_operator.features.autoscalers.resource_autoscaler import (
    Adjustment,
    Metric,
    ResourceAutoscaler,
)
from hotupgrade_operator.objects.kube.pod_resources import COMPUTE, QosClass, pod_request, qos_class
from hotupgrade_operator.objects.kube.quantity import parse_quantity
from hotupgrade_operator.objects.kube.resource import Object
from hotupgrade_operator.release.model.causes import CauseId
from hotupgrade_operator.release.model.delivery import Finding
from hotupgrade_operator.release.model.features import (
    METRICS_WINDOW_SECONDS,
    SET_AUTOSCALING,
    SET_HOLD,
    UNREAD_OVERLAP,
    OverlapReading,
)
from hotupgrade_operator.release.model.memory_headroom import mebibytes
from hotupgrade_operator.release.pods.room import cheap_start_seconds, may_resize

TOLERANCE = Decimal("0.1")  # the controller's own default: it ignores a smaller deviation
HYSTERESIS = Decimal("0.8")
PERCENT = Decimal(100)
HOLD_OR_PATH = f"{SET_HOLD}, or use scope Path"
TAKES_FOR_LOAD = "would take the memory of a second process for load"
# What is used between releases: by the agent and the launcher, and by a twin or keeper.
USE_OF_AGENT = {"cpu": parse_quantity("2m"), "memory": parse_quantity("34Mi")}
USE_OF_TWIN = {"cpu": parse_quantity("1m"), "memory": parse_quantity("4Mi")}


@dataclass(frozen=True)
class PodSize:
    """Cores and bytes, by resource. A request is missing if no utilization can be computed."""

    plain_requests: Mapping[str, Decimal]
    requests: Mapping[str, Decimal]  # with the added containers
    app_requests: Mapping[str, Decimal]  # of its container
    added_use: Mapping[str, Decimal]
    is_alone: bool  # the app's container is the only one in the plain pod
    app: str  # its name
    app_moves: bool  # a release runs it in the twin, and its own container is idle meanwhile
    is_guaranteed: bool = False  # by the containers' resources, not by pod-level resources


@dataclass(frozen=True)
class Misreading:
    """Says what one autoscaler reads wrongly."""

    problem: str
    command: str  # for a shell; empty if no change of the autoscaler would do
    edits: str = ""  # the same change, for its manifest

    @classmethod
    def of(cls, problem: str, autoscaler: ResourceAutoscaler, changes: list[Adjustment]) -> Self:
        return cls(problem, autoscaler.command(changes), autoscaler.edits(changes))

    @property
    def text(self) -> str:
        return f"{self.advice} {self.command}".rstrip()

    @property
    def refusal(self) -> str:
        """The message for an autoscaler that is not stored yet, which no command could change."""
        return f"{self.problem}. In its manifest, {self.edits}" if self.edits else self.advice

    @property
    def remedy(self) -> str:
        return f"in its manifest, {self.edits}" if self.edits else HOLD_OR_PATH

    @property
    def advice(self) -> str:
        if not self.command:
            return f"{self.problem}; {HOLD_OR_PATH}."
        return f"{self.problem}. To keep its behaviour, make this change, also in its manifest:"


def pod_size(plain: Object, injected: Object, app: str, *, has_keeper: bool) -> PodSize:
    """Compares a pod's spec before and after injection. A keeper never runs the app."""
    own, has_twin = (
        _long_running_containers(plain),
        len(injected["containers"]) > len(plain["containers"]),
    )
    of_app = [each for each in own if each["name"] == app]
    return PodSize(
        plain_requests=_requests(plain),
        requests=_requests(injected),
        app_requests=_requests({"containers": of_app}),
        added_use={name: USE_OF_AGENT[name] + has_twin * USE_OF_TWIN[name] for name in COMPUTE},
        is_alone=len(own) == 1 and not plain.get("resources"),
        app=app,
        app_moves=has_twin and not has_keeper,
        is_guaranteed=qos_class(injected) is QosClass.GUARANTEED and not injected.get("resources"),
    )


def misreadings(
    autoscalers: Iterable[ResourceAutoscaler], spec: HotUpgradeSpec, size: PodSize
) -> tuple[Misreading, ...]:
    """Checks the autoscalers of a namespace. `size` is that of each pod of the workload."""
    found, is_held = [], spec.autoscaling.mode is AutoscalingMode.HOLD
    for each in sorted(autoscalers, key=lambda each: (each.kind, each.name)):
        metrics = each.metrics if each.target.is_workload(spec.workload_ref) else ()
        of_app = [metric for metric in metrics if metric.container == size.app]
        if of_app and size.app_moves and not is_held:
            found.append(_idle_container_misreading(each, of_app, size))
        of_pod = (metric for metric in metrics if not metric.container)
        if problems := {metric: why for metric in of_pod if (why := _problem(metric, size))}:
            problem = f"{each.kind} {each.name} also measures the containers that hotupgrade adds"
            changes = [_adjustment(metric, size) for metric in problems]
            found.append(Misreading.of(f"{problem}: {'; '.join(problems.values())}", each, changes))
    return tuple(found)


def overlap_reading(
    autoscalers: Collection[ResourceAutoscaler],
    spec: HotUpgradeSpec,
    size: PodSize,
    processes: Collection[ProcessGeneration],
    *,
    was_misread: bool = False,
) -> OverlapReading:
    """Says how autoscalers would read a second process like one of `processes`. In a rolling
    update, the new process has its own pod, whose start the autoscaler ignores. With `was_misread`,
    the memory must fall well below the threshold, so that the status does not flap."""
    if spec.autoscaling.mode is not None:
        return UNREAD_OVERLAP
    start = max((each.start_cpu_seconds or 0 for each in processes), default=0)
    resident = max((each.rss_bytes for each in processes), default=0)
    added = {"cpu": Decimal(start) / METRICS_WINDOW_SECONDS, "memory": Decimal(resident)}
    least = {"cpu": TOLERANCE, "memory": TOLERANCE * (HYSTERESIS if was_misread else 1)}
    found = [
        (metric.resource, f"{each.kind} {each.name}", added[metric.resource] / target)
        for each in autoscalers
        if each.target.is_workload(spec.workload_ref)
        for metric in each.metrics
        if (target := _target_use(metric, size))
        if added[metric.resource] > target * least[metric.resource]
    ]
    memory_problem = min((name for resource, name, _ in found if resource == "memory"), default="")
    pods = max((share for resource, _, share in found if resource == "cpu"), default=0)
    why = memory_problem and f"{memory_problem} {TAKES_FOR_LOAD}"
    return OverlapReading(memory_problem=why, pods_per_start=float(pods))


def request_readers(
    autoscalers: Iterable[ResourceAutoscaler], spec: HotUpgradeSpec, app: str
) -> dict[str, str]:
    """Names by resource an autoscaler that divides by the request of the container `app`.

    Such a request is never raised, because a lower reading can remove pods. A short time would not
    be safe either: only the operator can restore the request, and the cluster's delay for removing
    pods is a flag of its controller manager.
    """
    mode, is_asked = spec.autoscaling.mode, spec.handoff.resources is HandoffResources.RESIZE
    if mode is AutoscalingMode.HOLD or (mode is AutoscalingMode.IGNORE and is_asked):
        return {}
    return {
        metric.resource: f"{each.kind} {each.name}"
        for each in sorted(autoscalers, key=lambda each: (each.kind, each.name))
        if each.target.is_workload(spec.workload_ref)
        for metric in each.metrics
        if metric.is_utilization and metric.container in ("", app)
    }


def predicted_obstacles(
    autoscalers: Collection[ResourceAutoscaler],
    spec: HotUpgradeSpec,
    size: PodSize,
    *,
    stops_first: bool,
) -> list[Finding]:
    """Predicts which autoscalers prevent a hot upgrade, before any process has been measured."""
    found = [
        Finding(
            "",
            f"no pod gets the agent: {each.problem}",
            each.remedy,
            id=CauseId.INJECTION_SUSPENDED,
        )
        for each in misreadings(autoscalers, spec, size)
    ]
    if stops_first or not spec.strategy.may_roll:
        return found
    reader = request_readers(autoscalers, spec, size.app).get("cpu")
    if reader and size.is_guaranteed and may_resize(spec) and spec.handoff.checks_overlap:
        seconds = cheap_start_seconds(float(size.app_requests["cpu"]))
        why = (
            f"the Guaranteed pod cannot get more CPU, because {reader} might remove pods then; the "
            f"app needs more if its start takes {seconds:g} s of CPU time or longer"
        )
        found.append(Finding("", why, SET_HOLD, id=CauseId.CPU_LIMIT))
    if spec.autoscaling.mode is not None:
        return found
    for each in (each for each in autoscalers if each.target.is_workload(spec.workload_ref)):
        targets = (_target_use(m, size) for m in each.metrics if m.resource == "memory")
        if target := min(filter(None, targets), default=0):
            amount = mebibytes(int(target * TOLERANCE))
            why = f"{each.kind} {each.name} {TAKES_FOR_LOAD}, if the app uses more than {amount}"
            found.append(Finding("", why, SET_AUTOSCALING, id=CauseId.AUTOSCALER))
    return found


def _target_use(metric: Metric, size: PodSize) -> Decimal | None:
    """Returns cores or bytes for each pod; None if the metric does not measure the app."""
    if metric.container not in ("", size.app):
        return None
    if not metric.is_utilization:
        return metric.target
    request = (size.app_requests if metric.container else size.requests).get(metric.resource)
    return request and request * metric.target / PERCENT


def _idle_container_misreading(
    autoscaler: ResourceAutoscaler, metrics: list[Metric], size: PodSize
) -> Misreading:
    problem = (
        f"{autoscaler.kind} {autoscaler.name} measures only container {size.app}, which is idle "
        "while a release runs the app in the twin, so it may remove pods then"
    )
    # What sidecars use is not known, so no target for the whole pod can be computed with them.
    requested = all(m.resource in size.plain_requests for m in metrics if m.is_utilization)
    if not (size.is_alone and requested):
        return Misreading(problem, "")
    return Misreading.of(problem, autoscaler, [_adjustment(each, size) for each in metrics])


def _problem(metric: Metric, size: PodSize) -> str:
    if metric.is_utilization and metric.resource not in size.plain_requests:
        return ""  # it does not work for plain pods either
    what = f"{metric.resource} {'utilization' if metric.is_utilization else 'use'}"
    if (plain := metric.plain_target) is not None:
        # A target can be right for one load only, so the others do not count.
        right = _reading(metric, size, plain)
        if _is_near(metric.target, right) or metric.text(right) == metric.text(metric.target):
            return ""
        return (
            f"its target for {what} is {_format_amount(metric, metric.target)}, but the "
            f"{_format_amount(metric, plain)} in its annotation {metric.annotation} now read as "
            f"{_format_amount(metric, right)}"
        )
    for load in _loads(metric):
        if not _is_near(read := _reading(metric, size, load), load):
            effect = "too few" if read < load else "too many"
            return (
                f"it reads a {what} of {_format_amount(metric, load)} as about "
                f"{_format_amount(metric, read)}, and may run {effect} pods"
            )
    return ""


def _loads(metric: Metric) -> list[Decimal]:
    """Returns the readings that matter: the target, one that removes pods, and one that adds some.
    The error of an average value only shrinks with the load."""
    return [metric.target, metric.target / 2, *[PERCENT] * metric.is_utilization]


def _reading(metric: Metric, size: PodSize, plain: Decimal) -> Decimal:
    """Returns what the autoscaler reads where it would read `plain` without added containers."""
    name = metric.resource
    if not metric.is_utilization:
        return plain + size.added_use[name]
    used = plain * size.plain_requests[name] + size.added_use[name] * PERCENT
    return used / size.requests.get(name, size.plain_requests[name])


def _adjustment(metric: Metric, size: PodSize) -> Adjustment:
    plain = metric.plain_target
    if size.is_alone and not size.app_moves:
        target = metric.written if plain is None else metric.text(plain)
        return Adjustment(metric, target, size.app)
    # A metric for each container would scale by the busiest one, and not by their sum.
    return Adjustment(metric, metric.text(_reading(metric, size, plain or metric.target)))


def _is_near(amount: Decimal, right: Decimal) -> bool:
    return abs(amount - right) <= right * TOLERANCE


def _format_amount(metric: Metric, amount: Decimal) -> str:
    return metric.text(amount) + " %" * metric.is_utilization


def _requests(spec: Object) -> dict[str, Decimal]:
    found = {name: _request(spec, name) for name in COMPUTE}
    return {name: amount for name, amount in found.items() if amount}


def _request(spec: Object, name: str) -> Decimal | None:
    """Returns the pod's request. A template lacks the API server's defaults, so a missing request
    is taken from the limit."""
    if spec.get("resources"):
        overhead = (spec.get("overhead") or {}).get(name, 0)  # counts only in this case
        return pod_request(spec, name) + parse_quantity(overhead)
    resources = [each.get("resources") or {} for each in _long_running_containers(spec)]
    amounts = [{**(each.get("limits") or {}), **(each.get("requests") or {})} for each in resources]
    if any(name not in each for each in amounts):
        return None
    return sum((parse_quantity(each[name]) for each in amounts), Decimal(0))


def _long_running_containers(spec: Object) -> list[Object]:
    """Returns the containers and the native sidecars."""
    init = spec.get("initContainers") or []
    return [*spec["containers"], *(c for c in init if c.get("restartPolicy") == "Always")]
