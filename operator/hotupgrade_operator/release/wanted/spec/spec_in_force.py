"""Refuses a spec that is not valid, and uses the last accepted one instead.

A refused spec changes nothing that runs. The accepted spec still applies to an upgrade in progress,
to its rollback, and to new pods.
"""

import msgspec
from msgspec.structs import replace

from hotupgrade_api.resource_status import RememberedStatus
from hotupgrade_api.sources import source_id
from hotupgrade_api.spec import AutoscalingMode, HotUpgradeSpec
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.image_source import follows_workload, with_digest
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.resolution import Invalid
from hotupgrade_operator.release.wanted.injection import why_autoscaler_misreads
from hotupgrade_operator.release.wanted.validation import (
    missing_workload,
    spec_problem,
    workload_problem,
)

CANNOT_HOLD = (
    "spec.autoscaling.mode is Hold, and the operator may not change autoscalers: must be "
    "Ignore, or install the chart with autoscaling.enabled: true"
)
SUPERSEDED = (
    "a later image has superseded spec.artifact under hotupgrade 0.5.0, so the pods keep the "
    "program of their image: remove spec.artifact, or name the version that is to run"
)


def checked_spec(seen: Observation) -> tuple[HotUpgradeSpec, Invalid | None]:
    """Returns the present spec with the metrics of its templates, and why it is invalid."""
    spec, analysis = seen.spec, seen.analysis
    if seen.unreadable:
        return spec, Invalid(seen.unreadable)
    if analysis.template_problem:
        return spec, Invalid(analysis.template_problem, unwatched=True)
    if analysis.expanded:
        spec = replace(spec, analysis=analysis.expanded)
    if why := spec_problem(spec) or analysis.problem or workload_problem(spec, seen.workload):
        return spec, Invalid(why)
    if is_superseded(spec, seen.memory):
        return spec, Invalid(SUPERSEDED, Reason.SUPERSEDED)
    if spec.autoscaling.mode is AutoscalingMode.HOLD and not seen.can_hold_autoscalers:
        return spec, Invalid(CANNOT_HOLD)
    if (
        spec.artifact
        and not follows_workload(spec.artifact)
        and (why := why_autoscaler_misreads(seen))
    ):
        return spec, Invalid(f"spec.artifact needs pods with the agent, but {why}")
    if not seen.workload.found:
        return spec, Invalid(missing_workload(spec, seen.namespace), Reason.WORKLOAD_NOT_FOUND)
    return spec, Invalid(seen.route.problem, Reason.ROUTE_NOT_FOUND) if seen.route.problem else None


def is_superseded(spec: HotUpgradeSpec, memory: RememberedStatus) -> bool:
    named = with_digest(spec.artifact, memory.image)
    return named is not None and source_id(named) == memory.superseded_artifact


def encode_spec(spec: HotUpgradeSpec) -> str:
    """Returns the value of status.acceptedSpec."""
    return msgspec.json.encode(spec).decode()
