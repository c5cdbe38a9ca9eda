"""Pure: what this release asks of a HotUpgrade that only the release before it has checked.

So users can make the edits of the changelog before they upgrade hotupgrade. These findings add to
those of the former operator, which knows the running processes.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import msgspec

from hotupgrade_api.analysis import Analysis
from hotupgrade_api.artifact import seems_packed
from hotupgrade_api.resource_status import (
    DeliveryWay,
    HotUpgradeStatus,
    PreflightFinding,
    PreflightLevel,
)
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_kubectl.objects.hot_upgrade import HotUpgrade
from hotupgrade_operator.for_plugin.features import ResourceAutoscaler, provider_of
from hotupgrade_operator.for_plugin.manifests import Expected, preflight_of_template, with_defaults
from hotupgrade_operator.for_plugin.objects import Template, Workload
from hotupgrade_operator.for_plugin.statuses import Memory, PreflightCheck, accepted_spec

ANALYSIS, ARTIFACT = "Analysis", "Artifact"  # names of checks


def is_of_former_release(found: HotUpgrade) -> bool:
    """That also holds after `helm upgrade`, until an upgrade that was under way has ended."""
    status = found.status
    return bool(status.observed_generation) and not (status.defaults.since or found.problem)


def next_spec(found: HotUpgrade, workload: Workload) -> HotUpgradeSpec:
    """With the defaults of its next release. Its pods keep their scope."""
    status = HotUpgradeStatus(image=found.status.image, image_configs=found.status.image_configs)
    return with_defaults(found.spec, workload, Memory.of(status), whole_images=False)


def with_gates(workload: Workload, pods: Sequence[Template]) -> Workload:
    """Puts the pods' readiness gates into the template. A load balancer's webhook adds its own."""
    template = workload.spec.template
    gates = {gate: None for each in (template, *pods) for gate in each.spec.readiness_gates}
    pod = msgspec.structs.replace(template.spec, readiness_gates=tuple(gates))
    template = msgspec.structs.replace(template, spec=pod)
    return replace(workload, spec=msgspec.structs.replace(workload.spec, template=template))


def findings(
    status: HotUpgradeStatus,
    spec: HotUpgradeSpec,
    workload: Workload,
    autoscalers: Sequence[ResourceAutoscaler],
) -> list[PreflightFinding]:
    """autoscalers: those of the workload that measure CPU or memory."""
    stops_first = status.delivery.way == DeliveryWay.STOP_FIRST
    expected = Expected(
        identity_sign=status.identity_sign,
        alone="the app stops first" * stops_first,
        inspects_images=all(each.check != PreflightCheck.STOP_SIGNAL for each in status.preflight),
    )
    return [
        *preflight_of_template(spec, workload, expected),
        *_of_archive(spec),
        *_of_queries(accepted_spec(status) or spec),  # that has the metrics of its templates
        *_of_autoscalers(spec, () if stops_first else autoscalers),
    ]


def _of_archive(spec: HotUpgradeSpec) -> Iterator[PreflightFinding]:
    if spec.artifact and seems_packed(spec.artifact):
        why = "the agent will take the program out of the archive; if the app opens that itself"
        yield _warning(ARTIFACT, "spec.artifact.format", f"is not set, so {why}, set it to Binary")


def _of_queries(spec: HotUpgradeSpec) -> Iterator[PreflightFinding]:
    analysis = spec.analysis or Analysis()
    servers = (provider_of(analysis, each).prometheus for each in analysis.metrics)
    urls = (each.address.partition("://")[2] for each in servers if each)
    hosts = sorted({url.partition("/")[0].rpartition("@")[2] for url in urls})
    if not hosts:
        return
    value = "analysis.prometheus.allowedHosts of the chart, whose default is now empty"
    yield _warning(ANALYSIS, "spec.analysis", f"queries {', '.join(hosts)}: must be in {value}")
    splits = any(0 < (each.set_weight or 0) < 100 for each in spec.strategy.steps)
    if splits and spec.traffic_routing is None:
        why = "has a setWeight without a route, where a query of the app's own metrics pauses"
        yield _warning(ANALYSIS, "spec.strategy.steps", f"{why}; use setPods or a route")


def _of_autoscalers(
    spec: HotUpgradeSpec, autoscalers: Sequence[ResourceAutoscaler]
) -> Iterator[PreflightFinding]:
    if autoscalers and spec.autoscaling.mode is None and spec.strategy.may_roll:
        names = " or ".join(f"{each.kind} {each.name}" for each in autoscalers)
        why = f"is not set, so a release rolls if {names} would take a second process for load"
        remedy = "to stay hot, set it to Hold or Ignore"
        yield _warning(PreflightCheck.AUTOSCALERS, "spec.autoscaling.mode", f"{why}; {remedy}")


def _warning(check: str, field: str, text: str) -> PreflightFinding:
    return PreflightFinding(check=check, level=PreflightLevel.WARN.value, field=field, message=text)
