"""Pure: checks a HotUpgrade with its workload: whether its pods are injected and go hot.

It calls the functions that the operator uses.
"""

from dataclasses import replace
from typing import Any

import msgspec

from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.pod_layout import AGENT_PORT, METRICS_PORT
from hotupgrade_api.resource import LABEL_NAME, HotUpgradeSpec
from hotupgrade_kubectl.lint import object_metadata
from hotupgrade_kubectl.lint import template as types
from hotupgrade_kubectl.lint.document import Document, Index
from hotupgrade_kubectl.lint.finding import Finding, Path, Severity
from hotupgrade_kubectl.lint.template import Object
from hotupgrade_operator.for_plugin.manifests import (
    ARTIFACT_VARIABLE,
    NO_PROBE,
    WORKLOADS,
    NotInjected,
    can_replace,
    kind_problem,
    plan_release,
    port_conflict,
    scratch_volumes,
)
from hotupgrade_operator.for_plugin.objects import (
    Claim,
    Container,
    LabelSelector,
    Template,
    Workload,
    kernels_for,
    pod_of,
    read_workload,
    without_nulls,
)

MOST_NAMES = 10  # in a message
TEMPLATE: Path = ("spec", "template")
CONTAINERS: Path = (*TEMPLATE, "spec", "containers")
SELECTOR: Path = ("spec", "selector")


def checked(hot_upgrade: Document, spec: HotUpgradeSpec, rest: Index) -> list[Finding]:
    """rest: every object of the files."""
    ref = spec.workload_ref
    group = ref.api_version.rpartition("/")[0]
    workload = rest.find(group, ref.kind, hot_upgrade.namespace, ref.name)
    if why := kind_problem(ref):
        return [hot_upgrade.finding(("spec", "workloadRef", "kind"), why, f"must be {WORKLOADS}")]
    if workload is None:
        names = ", ".join(rest.names(group, ref.kind)[:MOST_NAMES])
        remedy = f"did you mean {names}?" if names else "check both files together"
        message = f"{ref.kind} {ref.name} is not in these files: its pods were not checked"
        return [hot_upgrade.finding(("spec", "workloadRef"), message, remedy, Severity.WARNING)]
    try:
        whole = msgspec.convert(without_nulls(workload.value.get("spec")), Object)
        raw = msgspec.convert(whole.get("template"), Object)
        if found := _misfits(workload, raw):
            return found
        template = msgspec.convert(raw, Template)
    except msgspec.ValidationError as error:
        return [workload.finding(TEMPLATE, f"cannot read the pod template: {error}")]
    found = [*_label(hot_upgrade, workload, template), *_ports(workload, pod_of(template)["spec"])]
    found += _selector(workload, whole.get("selector"), template)
    try:
        planned = plan_release(spec, workload_of(workload, spec, rest), whole_images=True)
    except (NotInjected, ValueError) as error:
        field = "hostNetwork" if template.spec.host_network else "containers"
        return [*found, workload.finding((*TEMPLATE, "spec", field), str(error))]
    facts, decided, record = planned.facts, planned.delivery, planned.record
    found += _replaces(hot_upgrade, facts.app, spec)
    warnings = [f"no release goes hot: {each.message}" for each in decided.obstacles if each.check]
    usual = set(scratch_volumes(facts))  # no fault of a manifest; `enable` and Preflight name them
    warnings = warnings or [each.message for each in decided.warnings if each.finding not in usual]
    found += [workload.finding(CONTAINERS, each, severity=Severity.WARNING) for each in warnings]
    return [*found, *_probes(workload, record, spec)]


def workload_of(document: Document, spec: HotUpgradeSpec, rest: Index) -> Workload:
    """With the access modes of its claims, if the files have all of them. Empty if the API server
    would refuse it."""
    metadata = document.value.get("metadata")
    owners = metadata.get("ownerReferences") if isinstance(metadata, dict) else None
    written = {"metadata": {"ownerReferences": owners}, "spec": document.value.get("spec")}
    whole = msgspec.convert(without_nulls(written), Object)
    try:
        workload = read_workload(msgspec.json.encode(whole), document.kind)
        if rest.nodes:
            kernels = kernels_for(whole["spec"]["template"]["spec"], rest.nodes)
            workload = replace(workload, kernels=kernels)
        claims = {}
        for name in workload.writable_claims(spec.container):
            claim = rest.find("", "PersistentVolumeClaim", document.namespace, name)
            if claim is None:
                return workload
            claims[name] = msgspec.convert(without_nulls(claim.value), Claim).spec.access_modes
    except (msgspec.DecodeError, TypeError):
        return Workload(is_unreadable=True)
    return replace(workload, claims=claims)


def _misfits(workload: Document, template: Object) -> list[Finding]:
    """Fields of the template that the API server refuses."""

    def written(path: Path) -> str:
        return workload.written((*TEMPLATE, *path))

    wrong = types.wrong(template, written)
    wrong = wrong or object_metadata.wrong(template.get("metadata") or {}, written)
    return [workload.finding((*TEMPLATE, *path), what, remedy) for path, what, remedy in wrong]


def _ports(workload: Document, pod: Object) -> list[Finding]:
    """A warning, because the chart can set other ports for the agent."""
    why = port_conflict(pod, {AGENT_PORT, METRICS_PORT})
    return [workload.finding(CONTAINERS, why, severity=Severity.WARNING)] if why else []


def _probes(workload: Document, record: InjectionRecord, spec: HotUpgradeSpec) -> list[Finding]:
    if spec.health.kind or not record.health.startswith(NO_PROBE):
        return []
    return [workload.finding(CONTAINERS, record.health, "set spec.health", Severity.WARNING)]


def _label(hot_upgrade: Document, workload: Document, template: Template) -> list[Finding]:
    label = template.metadata.labels.get(LABEL_NAME, "")
    if label == hot_upgrade.name:
        return []
    is_now = f"is {label!r}" if label else "is missing"
    message = f"the pods are not injected: the label {LABEL_NAME} {is_now}"
    remedy = f"must be {LABEL_NAME}: {hot_upgrade.name}"
    return [workload.finding((*TEMPLATE, "metadata", "labels"), message, remedy)]


def _replaces(hot_upgrade: Document, app: Container, spec: HotUpgradeSpec) -> list[Finding]:
    """Otherwise only the launcher would report it, when the upgrade starts."""
    words = app.environment.words([*(app.command or spec.command), *app.args])
    if spec.artifact is None or can_replace(spec.artifact, words):
        return []
    message = f"{spec.artifact.replaces!r} is not a word of the container's command {words}"
    remedy = f"must be one of its words, or use ${ARTIFACT_VARIABLE} in a shell command"
    return [hot_upgrade.finding(("spec", "artifact", "replaces"), message, remedy)]


def _selector(workload: Document, raw: Any, template: Template) -> list[Finding]:
    """raw: the selector, without empty fields."""
    try:
        selector = msgspec.convert(raw or {}, LabelSelector)
    except msgspec.ValidationError as error:
        return [workload.finding(SELECTOR, f"cannot read the selector: {error}")]
    keys = selector.keys()
    if LABEL_NAME in keys:  # for example from kustomize's commonLabels
        part = ("matchLabels", LABEL_NAME) if LABEL_NAME in selector.match_labels else ()
        message = f"the selector of an existing {workload.kind} cannot be changed"
        remedy = f"set the label {LABEL_NAME} in the pod template alone"
        return [workload.finding((*SELECTOR, *part), message, remedy)]
    if not keys or not selector.matches(template.metadata.labels):
        message = "does not select the pods of the template"
        return [workload.finding(SELECTOR, message, "must match spec.template.metadata.labels")]
    return []
