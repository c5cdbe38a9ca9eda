"""Pure: checks HotUpgradeAnalysisTemplates, and their use by a HotUpgrade. The rules are the
operator's own."""

import msgspec

from hotupgrade_api.analysis import Analysis, AnalysisTemplateSpec
from hotupgrade_api.resource import GROUP, TEMPLATE_KIND, HotUpgradeSpec
from hotupgrade_kubectl.lint.document import Document
from hotupgrade_kubectl.lint.finding import Finding, Severity
from hotupgrade_kubectl.lint.index import Index
from hotupgrade_kubectl.lint.template import without_nulls
from hotupgrade_operator.features.analysis.templates import (
    TemplateError,
    expanded,
    metrics_of,
    template_names,
)
from hotupgrade_operator.features.analysis.validation import ANY_HOSTS, metrics_problem

# Stand for what a HotUpgrade gives. The value fits into a query and into a condition.
SOME_VALUE = "1.0"
SOME_ANALYSIS = {"provider": {"prometheus": {"address": "http://prometheus"}}}


def problem(template: AnalysisTemplateSpec) -> str:
    """Begins with the path of a field; empty if there is none."""
    args = {each.name: SOME_VALUE for each in template.args if each.value is None}
    try:
        metrics = metrics_of(msgspec.structs.replace(template, provider=None), args)
    except TemplateError as error:
        return f"spec: {error}"
    provider = template.provider or msgspec.convert(SOME_ANALYSIS, Analysis).provider
    why = metrics_problem(Analysis(provider=provider, metrics=metrics), ANY_HOSTS)
    return f"spec.{why}" if why else ""


def problem_of_use(hot_upgrade: Document, spec: HotUpgradeSpec, rest: Index) -> str:
    """Empty also if a template is not in the files, or has an error of its own."""
    templates = {}
    for name in template_names(spec):
        if (found := rest.find(GROUP, TEMPLATE_KIND, hot_upgrade.namespace, name)) is None:
            return ""
        try:
            value = without_nulls(found.value).get("spec")
            templates[name] = msgspec.convert(value, AnalysisTemplateSpec)
        except msgspec.ValidationError:
            return ""
        if problem(templates[name]):
            return ""
    try:
        if templates:
            expanded(spec, templates)
    except TemplateError as error:
        return str(error)
    return ""


def absent(hot_upgrade: Document, spec: HotUpgradeSpec, rest: Index) -> list[Finding]:
    """They may be in the cluster."""
    return [
        hot_upgrade.finding(
            ("spec", "analysis", "templates", index),
            f"{TEMPLATE_KIND} {name} is not in these files: its arguments were not checked",
            "check both files together",
            Severity.WARNING,
        )
        for index, name in enumerate(template_names(spec))
        if rest.find(GROUP, TEMPLATE_KIND, hot_upgrade.namespace, name) is None
    ]
