"""Replaces the templates of spec.analysis by their metrics, or refuses the spec."""

import msgspec

from hotupgrade_api.analysis import MAX_METRICS, Analysis
from hotupgrade_api.resource import HotUpgradeSpec
from hotupgrade_operator.analysis.templates import TemplateError, metrics_of
from hotupgrade_operator.model.observation import Templates
from hotupgrade_operator.validation.analysis import (
    ANY_HOSTS,
    AnalysisHosts,
    metrics_problem,
    steps_problem,
)


def template_names(spec: HotUpgradeSpec) -> list[str]:
    return [each.name for each in spec.analysis.templates] if spec.analysis else []


def expanded(
    spec: HotUpgradeSpec, templates: Templates, hosts: AnalysisHosts = ANY_HOSTS
) -> HotUpgradeSpec:
    """Raises TemplateError, whose message begins with the path of a field."""
    analysis = spec.analysis or Analysis()
    metrics = list(analysis.metrics)
    for index, use in enumerate(analysis.templates):
        try:
            if isinstance(template := templates[use.name], str):
                raise TemplateError(template)
            added = Analysis(provider=analysis.provider, metrics=metrics_of(template, use.args))
            if problem := metrics_problem(added, hosts, [each.name for each in metrics]):
                raise TemplateError(problem)
        except TemplateError as error:
            where = f"spec.analysis.templates[{index}] names {use.name}"
            raise TemplateError(f"{where}: {error}") from None
        metrics += added.metrics
    if len(metrics) > MAX_METRICS:
        raise TemplateError(
            f"spec.analysis has {len(metrics)} metrics with those of its templates: must have "
            f"{MAX_METRICS} at most"
        )
    whole = Analysis(provider=analysis.provider, metrics=metrics)
    spec = msgspec.structs.replace(spec, analysis=whole)
    if problem := steps_problem(spec):
        raise TemplateError(problem)
    return spec
