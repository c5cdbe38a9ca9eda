"""Pure: checks the selector of a workload."""

from typing import Any

import msgspec

from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_kubectl.lint.document import Document
from hotupgrade_kubectl.lint.finding import Finding, Path
from hotupgrade_operator.for_plugin.objects import LabelSelector, Template

AT: Path = ("spec", "selector")


def checked(workload: Document, raw: Any, template: Template) -> list[Finding]:
    """raw: the selector, without empty fields."""
    try:
        selector = msgspec.convert(raw or {}, LabelSelector)
    except msgspec.ValidationError as error:
        return [workload.finding(AT, f"cannot read the selector: {error}")]
    keys = selector.keys()
    if LABEL_NAME in keys:  # for example from kustomize's commonLabels
        part = ("matchLabels", LABEL_NAME) if LABEL_NAME in selector.match_labels else ()
        message = f"the selector of an existing {workload.kind} cannot be changed"
        remedy = f"set the label {LABEL_NAME} in the pod template alone"
        return [workload.finding((*AT, *part), message, remedy)]
    if not keys or not selector.matches(template.metadata.labels):
        message = "does not select the pods of the template"
        return [workload.finding(AT, message, "must match spec.template.metadata.labels")]
    return []
