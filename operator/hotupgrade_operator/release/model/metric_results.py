"""Decides what the measurements mean for the upgrade, and what a person's request does to them.

features/analysis makes the measurements, and counts them there.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

from msgspec.structs import replace

from hotupgrade_api.analysis import Analysis, AnalysisProvider, Metric, ProcessComparison
from hotupgrade_api.analysis_status import ErrorsPhase, MetricPhase, MetricStatus
from hotupgrade_api.resource_status import RememberedStatus
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.wanted import Wanted

# The phase of the whole analysis is the first of these that a metric has.
WORST_FIRST = (
    MetricPhase.FAILED,
    MetricPhase.INCONCLUSIVE,
    MetricPhase.ERROR,
    MetricPhase.RUNNING,
    MetricPhase.SUCCESSFUL,
    MetricPhase.WAIVED,
)
PAUSING = (MetricPhase.INCONCLUSIVE, MetricPhase.ERROR)
NO_PROVIDER = AnalysisProvider()


@dataclass(frozen=True)
class Result:
    """This is the result of all metrics together."""

    phase: MetricPhase
    message: str = ""


NOTHING_MEASURED = Result(MetricPhase.SUCCESSFUL)


def new_metric_status(name: str, at: str) -> MetricStatus:
    """Returns a metric without measurements."""
    return MetricStatus(name=name, started_at=at)


def waive_pausing_metrics(statuses: Sequence[MetricStatus]) -> list[MetricStatus]:
    """A user promoted the upgrade, so it continues without the metrics that paused it."""
    return [replace(s, phase=MetricPhase.WAIVED) if s.phase in PAUSING else s for s in statuses]


def restart_pausing_metrics(statuses: Sequence[MetricStatus], now: datetime) -> list[MetricStatus]:
    """A user resumed the upgrade, so the metrics that paused it start over."""
    return [
        new_metric_status(s.name, format_time(now)) if s.phase in PAUSING else s for s in statuses
    ]


def pausing_metric_names(statuses: Sequence[MetricStatus]) -> set[str]:
    """Returns the names of the metrics that pause the upgrade."""
    return {each.name for each in statuses if each.phase in PAUSING}


def result(statuses: Sequence[MetricStatus]) -> Result:
    """Returns the worst phase of all metrics, or Successful if there are none."""
    worst = min(statuses, key=lambda each: WORST_FIRST.index(each.phase), default=None)
    if worst is None or worst.phase is MetricPhase.WAIVED:
        return NOTHING_MEASURED
    counts = f"{worst.successful} good, {worst.failed} bad, {worst.inconclusive} inconclusive"
    usual = "passed" if worst.phase is MetricPhase.SUCCESSFUL else "in progress"
    return Result(worst.phase, f"{worst.name}: {worst.message or usual} ({counts})")


def step_succeeded(names: Sequence[str], memory: Memory) -> bool:
    """Returns whether each of these metrics became Successful since the current step began."""
    good = {
        metric.name
        for metric in memory.analysis
        if metric.phase is MetricPhase.SUCCESSFUL and metric.started_at >= memory.step_started_at
    }
    return good.issuperset(names)


def result_of_upgrade(wanted: Wanted) -> Result:
    """Ignores the stored measurements until the upgrade begins, because they belong to the previous
    upgrade."""
    memory = wanted.memory
    if not has_begun(wanted):
        return NOTHING_MEASURED
    errors = memory.errors
    if errors.phase is ErrorsPhase.FAILED and errors.revision == memory.update_revision:
        return Result(MetricPhase.FAILED, errors.message)
    return result(memory.analysis)


def is_paused(wanted: Wanted) -> bool:
    """Returns whether the spec, a request or a metric has paused the upgrade."""
    memory = wanted.memory
    return wanted.spec.paused or memory.paused or result_of_upgrade(wanted).phase in PAUSING


def has_begun(wanted: Wanted) -> bool:
    return wanted.is_under_way and wanted.memory.update_revision == wanted.target.revision


def is_rejected_for_errors(status: RememberedStatus) -> bool:
    errors = status.errors
    return errors.phase is ErrorsPhase.FAILED and errors.revision == status.rejected_revision != ""


def provider_of(analysis: Analysis, metric: Metric) -> AnalysisProvider:
    return metric.provider or analysis.provider or NO_PROVIDER


def process_comparisons(spec: HotUpgradeSpec) -> list[ProcessComparison]:
    """Returns the comparisons of the metrics that use the provider `process`."""
    return [each.process for each in _providers(spec).values() if each.process]


def gates(spec: HotUpgradeSpec) -> set[str]:
    """Returns the names of the webhooks that steps name. Each is called only in such a step."""
    named = {n for step in spec.strategy.steps if step.analysis for n in step.analysis.metrics}
    return {name for name, each in _providers(spec).items() if each.webhook} & named


def scraped_metric_names(spec: HotUpgradeSpec) -> set[str]:
    """Names the metrics whose values may come from the old process of a pod, as long as that
    process has clients. A webhook that is not a gate may read a monitoring system."""
    return {name for name, each in _providers(spec).items() if each.process is None} - gates(spec)


def _providers(spec: HotUpgradeSpec) -> dict[str, AnalysisProvider]:
    analysis = spec.analysis or Analysis()
    return {metric.name: provider_of(analysis, metric) for metric in analysis.metrics}
