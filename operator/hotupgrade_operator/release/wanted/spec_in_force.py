"""Refuses a spec that is not valid, and uses the last accepted one instead.

A refused spec changes nothing that runs. The accepted spec still applies to an upgrade in progress,
to its rollback, and to new pods.
"""

import msgspec

from hotupgrade_api.json_input import decode
from hotupgrade_api.resource import AutoscalingMode, HotUpgradeSpec
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.features.analysis.templates import TemplateError, expanded, template_names
from hotupgrade_operator.features.analysis.validation import (
    ANY_HOSTS,
    AnalysisHosts,
    analysis_problem,
)
from hotupgrade_operator.features.routes import weights
from hotupgrade_operator.objects.hot_upgrade import HotUpgradeObject
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.resolution import Refusal
from hotupgrade_operator.release.validation.spec import spec_problem
from hotupgrade_operator.release.validation.workload import missing_workload, workload_problem


def checked_spec(seen: Observation) -> tuple[HotUpgradeSpec, Refusal | None]:
    """The present spec with the metrics of its templates, and why it is refused."""
    spec, hosts = seen.spec, AnalysisHosts(seen.prometheus_allowed, seen.webhook_allowed)
    if seen.unreadable:
        return spec, Refusal(Reason.INVALID_SPEC, seen.unreadable)
    try:
        if template_names(spec) and not analysis_problem(spec, hosts):
            spec = expanded(spec, seen.templates, hosts)
    except TemplateError as error:
        # A refusal would end the hold of a followed image, which would roll without an analysis.
        status, before = seen.status, accepted_spec(seen.status)
        upgrading = seen.workload.held or status.update_revision != status.stable_revision
        if not (before and upgrading and status.accepted_generation == seen.generation):
            return spec, Refusal(Reason.INVALID_SPEC, str(error), unwatched=True)
        spec = msgspec.structs.replace(spec, analysis=before.analysis)
    return spec, _spec_refusal(spec, seen.workload, hosts) or _cluster_refusal(seen)


def accepted_spec(status: HotUpgradeStatus) -> HotUpgradeSpec | None:
    """None if no spec was accepted yet, or if another release wrote one that this release cannot
    read."""
    try:
        return decode(status.accepted_spec, HotUpgradeSpec) if status.accepted_spec else None
    except msgspec.DecodeError:
        return None


def encode_spec(spec: HotUpgradeSpec) -> str:
    """For status.acceptedSpec."""
    return msgspec.json.encode(spec).decode()


def spec_for_new_pod(
    resource: HotUpgradeObject, status: HotUpgradeStatus, workload: Workload
) -> HotUpgradeSpec:
    """The spec to inject a new pod by. No reconcile may have validated the current one yet, so it
    is validated here, as far as possible without the API server. workload: as the pod shows it.

    Raises msgspec.DecodeError if it cannot be read, and no spec was accepted before.
    """
    before = accepted_spec(status)
    try:
        spec = resource.read_spec()
    except msgspec.DecodeError:
        if before is None:
            raise
        return before
    if before is None or _spec_refusal(spec, workload, ANY_HOSTS) is None:
        return spec
    return before


def _cluster_refusal(seen: Observation) -> Refusal | None:
    if seen.spec.autoscaling.mode is AutoscalingMode.HOLD and not seen.can_hold_autoscalers:
        why = (
            "spec.autoscaling.mode is Hold, and the operator may not change autoscalers: must be "
            "Ignore, or install the chart with autoscaling.enabled: true"
        )
        return Refusal(Reason.INVALID_SPEC, why)
    if not seen.workload.found:
        why = missing_workload(seen.spec, seen.namespace)
        return Refusal(Reason.WORKLOAD_NOT_FOUND, why)
    if why := weights.problem(seen):
        return Refusal(Reason.ROUTE_NOT_FOUND, why)
    return None


def _spec_refusal(
    spec: HotUpgradeSpec, workload: Workload, allowed: AnalysisHosts
) -> Refusal | None:
    if why := spec_problem(spec, allowed) or workload_problem(spec, workload):
        return Refusal(Reason.INVALID_SPEC, why)
    return None
