"""What measures a metric, and how it is judged."""

from hotupgrade_api.analysis import Analysis, AnalysisProvider, Metric, RankTest
from hotupgrade_api.resource import HotUpgradeSpec

NO_PROVIDER = AnalysisProvider()


def provider_of(analysis: Analysis, metric: Metric) -> AnalysisProvider:
    return metric.provider or analysis.provider or NO_PROVIDER


def rank_test_of(metric: Metric) -> RankTest | None:
    """None if conditions judge the metric."""
    return (metric.rank_test or RankTest()) if metric.compare_with and not metric.success else None


def gates(spec: HotUpgradeSpec) -> set[str]:
    """The names of the webhooks that steps name. Each is called only in such a step."""
    if (analysis := spec.analysis) is None:
        return set()
    named = {n for step in spec.strategy.steps if step.analysis for n in step.analysis.metrics}
    return {m.name for m in analysis.metrics if provider_of(analysis, m).webhook} & named


def scraped(spec: HotUpgradeSpec) -> set[str]:
    """The names of the metrics whose values may come from the old process of a pod, as long as that
    has clients. A webhook that is no gate may read a monitoring system."""
    if (analysis := spec.analysis) is None:
        return set()
    names = {m.name for m in analysis.metrics if provider_of(analysis, m).process is None}
    return names - gates(spec)


def success_text(analysis: Analysis, metric: Metric) -> str:
    """For people: when a measurement is good."""
    if process := provider_of(analysis, metric).process:
        return f"at most {process.tolerance_percent} % more than the old process"
    if test := rank_test_of(metric):
        return f"at most {test.tolerance_percent} % {test.worse.lower()} than the stable version"
    return metric.success
