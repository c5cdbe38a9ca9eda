"""What the operator would say about analyses, NetworkPolicies and autoscalers."""

from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace

import msgspec

from hotupgrade_api.analysis import Analysis, AnalysisTemplateSpec
from hotupgrade_api.pod_layout import AGENT_CONTAINER, AGENT_PORT
from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.admission.future_pod import future_size, injection_for
from hotupgrade_operator.admission.injection.inject import without_injection
from hotupgrade_operator.features.analysis import cel, templates, validation
from hotupgrade_operator.features.analysis.templates import TemplateError, template_names
from hotupgrade_operator.features.autoscalers.misreadings import (
    Misreading,
    PodSize,
    misreadings,
    predicted_obstacles,
)
from hotupgrade_operator.features.autoscalers.resource_autoscaler import (
    KINDS,
    ResourceAutoscaler,
    StoredAutoscaler,
    StoredHorizontal,
    StoredScaledObject,
)
from hotupgrade_operator.features.network_policies import connections, types
from hotupgrade_operator.features.network_policies.connections import Endpoint, PodEndpoint
from hotupgrade_operator.features.network_policies.types import API_VERSION, KIND, POLICIES, Policy
from hotupgrade_operator.for_plugin.objects import without_nulls
from hotupgrade_operator.objects.kube.dry_run import plain_pod, to_inject
from hotupgrade_operator.objects.kube.limit_range import LIMIT_RANGES, ranges_of
from hotupgrade_operator.objects.kube.pod_resources import COMPUTE
from hotupgrade_operator.objects.kube.pod_template import Template
from hotupgrade_operator.objects.kube.resource import Object
from hotupgrade_operator.release.model.delivery import Finding
from hotupgrade_operator.release.wanted.validation import spec_problem
from hotupgrade_operator.runtime.agent_resources import DEFAULT, AgentResources, Amounts

POLICY_KIND = (API_VERSION, KIND)
AUTOSCALER_KINDS = KINDS
# Placeholders for what a HotUpgrade supplies to a template. The value is valid in a query and in a
# condition.
PLACEHOLDER_VALUE = "1.0"
PLACEHOLDER_ANALYSIS = {"provider": {"prometheus": {"address": "http://prometheus"}}}
# The user may not be allowed to read the operator's pods, so this assumes the chart's defaults.
NAMESPACE = "hotupgrade-system"
OPERATOR = PodEndpoint(
    NAMESPACE, {"app.kubernetes.io/name": "hotupgrade"}, {"kubernetes.io/metadata.name": NAMESPACE}
)


def template_problem(template: AnalysisTemplateSpec) -> str:
    """Returns the template's problem, beginning with the path of a field, or ""."""
    args = {each.name: PLACEHOLDER_VALUE for each in template.args if each.value is None}
    try:
        metrics = templates.metrics_of(msgspec.structs.replace(template, provider=None), args)
    except TemplateError as error:
        return f"spec: {error}"
    provider = template.provider or msgspec.convert(PLACEHOLDER_ANALYSIS, Analysis).provider
    analysis = Analysis(provider=provider, metrics=metrics)
    why = validation.metrics_problem(analysis, validation.ANY_HOSTS)
    return f"spec.{why}" if why else ""


def agent_ingress_policy(namespace: str, name: str) -> Object:
    """Returns a NetworkPolicy that lets the operator reach the agents of the HotUpgrade with this
    name."""
    operator = {
        "namespaceSelector": {"matchLabels": OPERATOR.namespace_labels},
        "podSelector": {"matchLabels": OPERATOR.labels},
    }
    return {
        "apiVersion": API_VERSION,
        "kind": KIND,
        "metadata": {"name": f"hotupgrade-{name}", "namespace": namespace},
        "spec": {
            "podSelector": {"matchLabels": {LABEL_NAME: name}},
            "policyTypes": ["Ingress"],
            "ingress": [{"from": [operator], "ports": [{"protocol": "TCP", "port": AGENT_PORT}]}],
        },
    }


def problem_of_spec(spec: HotUpgradeSpec) -> str:
    """Returns the problem of the spec, including its analysis, or ""."""
    return spec_problem(spec) or validation.analysis_problem(spec)


def expansion_problem(spec: HotUpgradeSpec, known: templates.Templates) -> str:
    """Why the spec cannot use these templates; empty if it can."""
    try:
        templates.expand_templates(spec, known)
    except TemplateError as error:
        return str(error)
    return ""


def read_policies(specs: Iterable[tuple[str, Object]], namespace: str) -> list[Policy]:
    """Decodes NetworkPolicies from pairs of name and spec, and skips invalid ones."""
    read = []
    for name, written in specs:
        with suppress(msgspec.ValidationError):  # the API server would refuse it
            spec = msgspec.convert(without_nulls(written), types.Spec)
            read.append(Policy(types.Metadata(namespace, name), spec))
    return read


def blocking_policies(
    policies: Iterable[Policy], namespace: str, labels: Mapping[str, str]
) -> list[str]:
    """The names of those that keep the operator from the agent of a pod with these labels."""
    pod = PodEndpoint(namespace, labels)
    connection = connections.Connection(Endpoint(pod=OPERATOR), Endpoint(pod=pod), AGENT_PORT)
    decision = connections.Decisions(policies).decide(connection)
    return sorted({each.metadata.name for each in decision.selected_by})


def pod_for_dry_run(hot_upgrade: str, spec: HotUpgradeSpec, workload: Object) -> Object:
    owner = {**workload, "kind": spec.workload_ref.kind}
    return to_inject(plain_pod(owner, owner["spec"]["template"], None), hot_upgrade, spec.container)


@dataclass(frozen=True)
class FuturePod:
    template: Object
    admitted: Object | None  # the answer to a dry run, if there is one
    limit_ranges: list[Object]
    stops_first: bool


def misled_autoscalers(
    autoscalers: Iterable[ResourceAutoscaler], spec: HotUpgradeSpec, pod: FuturePod
) -> tuple[Misreading, ...]:
    """Raises NotInjected and msgspec.DecodeError."""
    return misreadings(autoscalers, spec, _size(spec, pod))


def obstacles_of_autoscalers(
    autoscalers: Collection[ResourceAutoscaler], spec: HotUpgradeSpec, pod: FuturePod
) -> list[Finding]:
    """Raises NotInjected and msgspec.DecodeError."""
    return predicted_obstacles(autoscalers, spec, _size(spec, pod), stops_first=pod.stops_first)


def _size(spec: HotUpgradeSpec, pod: FuturePod) -> PodSize:
    written = without_injection(pod.admitted) if pod.admitted else pod.template
    template = msgspec.convert({"spec": written["spec"]}, Template)
    injection = replace(
        injection_for(template, spec),
        stop_first=pod.stops_first,
        limit_ranges=ranges_of(pod.limit_ranges),
        resources=_agent_resources(pod.admitted) if pod.admitted else DEFAULT,
    )
    return future_size(template, injection)


def _agent_resources(admitted: Object) -> AgentResources:
    """Reads the agent's resources from the pod. Missing values get the chart's defaults."""
    init = admitted["spec"].get("initContainers") or []
    shown = next((c.get("resources") for c in init if c["name"] == AGENT_CONTAINER), None) or {}

    def amounts(kind: str, default: Amounts) -> Amounts:
        found = shown.get(kind) or {}
        return msgspec.structs.replace(default, **{n: found[n] for n in COMPUTE if n in found})

    return AgentResources(
        requests=amounts("requests", DEFAULT.requests), limits=amounts("limits", DEFAULT.limits)
    )
