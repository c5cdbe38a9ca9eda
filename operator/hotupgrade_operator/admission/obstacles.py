"""Builds the warnings of an apply, which name what in the manifests prevents a hot upgrade."""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace

from msgspec.structs import replace as changed

from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_api.spec import AutoscalingMode
from hotupgrade_api.strategy import StrategyType
from hotupgrade_operator.admission.future_pod import future_size, injection_for
from hotupgrade_operator.admission.injection.eligibility import NotInjected
from hotupgrade_operator.features.autoscalers.misreadings import PodSize, predicted_obstacles
from hotupgrade_operator.features.autoscalers.resource_autoscaler import ResourceAutoscaler
from hotupgrade_operator.release.delivery.checks import predictions
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.delivery.checks.table import delivery
from hotupgrade_operator.release.model.causes import CauseId
from hotupgrade_operator.release.model.condition import PreflightCheck
from hotupgrade_operator.release.model.delivery import Finding
from hotupgrade_operator.release.model.image_source import follows_workload, image_source
from hotupgrade_operator.release.wanted.image import NO_CONTAINER, why_not_followed
from hotupgrade_operator.release.wanted.spec.spec_in_force import CANNOT_HOLD
from hotupgrade_operator.runtime.settings import Settings

# The user has asked for the first, and prerequisites.py reports the second.
NOT_REPEATED = (CauseId.REQUIRES_RESTART, CauseId.OVERLAP_MISSING)
NO_IMAGES = "spec.artifact.source.oci names an image: install the chart with images.enabled: true"
NO_ROUTER = "spec.trafficRouting.{0} names a route: install the chart with {0}.enabled: true"
MAX_FINDINGS = 5  # the API server cuts all warnings short if they are too long together


def chart_warnings(facts: Facts, settings: Settings) -> Iterator[str]:
    """Yields a warning for each chart value that the spec needs, and that is not enabled."""
    spec, whole = facts.spec, settings.whole_images
    if follows_workload(spec.artifact):
        follows = settings.follow_images
        why = why_not_followed(spec, facts.workload, can_follow=follows, can_change_images=whole)
        yield from [why] * (why not in ("", NO_CONTAINER))  # the workload may not exist yet
    elif image_source(spec.artifact) and not settings.inspect_images:
        yield NO_IMAGES
    if spec.autoscaling.mode is AutoscalingMode.HOLD and not settings.autoscaling:
        yield CANNOT_HOLD
    if routing := spec.traffic_routing:
        if routing.istio and not settings.istio:
            yield NO_ROUTER.format("istio")
        if routing.gateway_api and not settings.gateway_api:
            yield NO_ROUTER.format("gatewayAPI")


def workload_warnings(facts: Facts, settings: Settings) -> list[str]:
    if not facts.app.name or facts.spec.strategy.type is StrategyType.ROLLING_UPDATE:
        return []
    found = delivery(facts)
    every = [each.finding for each in found.obstacles if each.finding.id not in NOT_REPEATED]
    every += predictions.predict_for_pods(facts)
    if not settings.inspect_images:
        every += predictions.predict_without_inspection(facts)
    if follows_workload(facts.spec.artifact):
        every += predictions.predict_for_next_image(facts)
        every += predictions.unlisted_labels(facts, settings.version_labels)
    try:
        _size(facts, settings)
    except (NotInjected, ValueError) as error:
        every.append(Finding("", str(error), id=CauseId.NO_LAUNCHER))
    of_folder = (each.message for each in found.warnings if each.check is PreflightCheck.SCOPE)
    return [*as_warnings(every), *of_folder]


def autoscaler_warnings(
    facts: Facts,
    settings: Settings,
    autoscalers: Collection[ResourceAutoscaler],
    size: PodSize | None = None,
) -> list[str]:
    """`size` is that of a pod, if one is known."""
    if not (autoscalers and facts.app.name):
        return []
    try:
        size, stops_first = size or _size(facts, settings), not delivery(facts).may_overlap
    except NotInjected, ValueError:
        return []  # `workload_warnings` says why
    return as_warnings(predicted_obstacles(autoscalers, facts.spec, size, stops_first=stops_first))


def measured_autoscaler_warnings(status: HotUpgradeStatus) -> list[str]:
    """Running pods show the sidecars of other webhooks, and what the app really uses."""
    found = status.delivery
    if misled := status.injection.misled:
        return as_warnings([Finding("", misled, id=CauseId.INJECTION_SUSPENDED)])
    is_autoscaler = found.cause == CauseId.AUTOSCALER
    return as_warnings([Finding("", found.message, id=found.cause)]) if is_autoscaler else []


def as_warnings(findings: Iterable[Finding]) -> list[str]:
    obstacles = (each for each in findings if not each.warning)
    return [f"releases do not go hot ({e.id}): {e.text}" for e in obstacles][:MAX_FINDINGS]


def _size(facts: Facts, settings: Settings) -> PodSize:
    """A missing command has a warning of its own. Raises NotInjected and ValueError."""
    spec = changed(facts.spec, command=facts.spec.command or ["/program"])
    template = facts.workload.spec.template
    injection = replace(
        injection_for(template, spec),
        stop_first=not delivery(facts).may_overlap,
        resources=settings.agent_resources,
        agent_port=settings.agent_port,
        metrics_port=settings.agent_metrics_port,
    )
    return future_size(template, injection)
