"""Pure: checks HotUpgradeAnalysisTemplates, and their use by a HotUpgrade. The rules are the
operator's own."""

import msgspec

from hotupgrade_api.analysis import AnalysisTemplateSpec
from hotupgrade_api.resource import GROUP, TEMPLATE_KIND, HotUpgradeSpec
from hotupgrade_kubectl.lint.document import Document, Index
from hotupgrade_kubectl.lint.finding import Finding, Severity
from hotupgrade_operator.for_plugin import features
from hotupgrade_operator.for_plugin.objects import without_nulls


def problem_of_use(hot_upgrade: Document, spec: HotUpgradeSpec, rest: Index) -> str:
    """Empty also if a template is not in the files, or has an error of its own."""
    templates = {}
    for name in features.template_names(spec):
        if (found := rest.find(GROUP, TEMPLATE_KIND, hot_upgrade.namespace, name)) is None:
            return ""
        try:
            value = without_nulls(found.value).get("spec")
            templates[name] = msgspec.convert(value, AnalysisTemplateSpec)
        except msgspec.ValidationError:
            return ""
        if features.template_problem(templates[name]):
            return ""
    return features.expansion_problem(spec, templates) if templates else ""


def absent(hot_upgrade: Document, spec: HotUpgradeSpec, rest: Index) -> list[Finding]:
    """They may be in the cluster."""
    return [
        hot_upgrade.finding(
            ("spec", "analysis", "templates", index),
            f"{TEMPLATE_KIND} {name} is not in these files: its arguments were not checked",
            "check both files together",
            Severity.WARNING,
        )
        for index, name in enumerate(features.template_names(spec))
        if rest.find(GROUP, TEMPLATE_KIND, hot_upgrade.namespace, name) is None
    ]
