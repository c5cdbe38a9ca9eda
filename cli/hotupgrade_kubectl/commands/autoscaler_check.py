"""What `enable` says about autoscalers that the added containers would mislead."""

from contextlib import suppress
from dataclasses import dataclass

import msgspec

from hotupgrade_api.json_input import decode
from hotupgrade_api.resource import HotUpgradeSpec, WorkloadRef
from hotupgrade_kubectl.client.api_request import CannotReach, NotFound, dry_run_answer
from hotupgrade_kubectl.client.cluster import Cluster
from hotupgrade_kubectl.lint.template import Object
from hotupgrade_operator.for_plugin import features
from hotupgrade_operator.for_plugin.objects import PODS

UNCHECKED = "The condition Preflight will show whether the added containers mislead an autoscaler."


@dataclass(frozen=True)
class Enabled:
    """What is about to be enabled."""

    name: str  # of the HotUpgrade
    spec: HotUpgradeSpec
    workload: Object  # as the API server has it
    stops_first: bool


async def warnings(cluster: Cluster, enabled: Enabled) -> list[str]:
    """Lines for people. Writes nothing. Raises NotInjected and msgspec.DecodeError."""
    ref = enabled.spec.workload_ref
    if ref.kind == "DaemonSet":  # it cannot be scaled
        return []
    found, lines = await _autoscalers(cluster, ref)
    if not found:
        return lines
    ranges, admitted = await _limit_ranges(cluster), await _admitted(cluster, enabled)
    template = enabled.workload["spec"]["template"]
    pod = features.FuturePod(template, admitted, ranges, enabled.stops_first)
    for each in features.misled_autoscalers(found, enabled.spec, pod):
        lines += [f"Warn: {each.advice}", *[f"    {each.command}"] * bool(each.command)]
    return lines


async def _autoscalers(
    cluster: Cluster, ref: WorkloadRef
) -> tuple[list[features.ResourceAutoscaler], list[str]]:
    """Those of the workload that measure CPU or memory, and a warning if some are unknown."""
    horizontal, scaled = list[features.StoredAutoscaler](), list[features.StoredAutoscaler]()
    lines = list[str]()
    try:
        horizontal = await _stored(cluster, features.StoredHorizontal, ref)
    except CannotReach as error:
        lines = [f"Warn: {error}. {UNCHECKED}"]
    try:
        scaled = await _stored(cluster, features.StoredScaledObject, ref)
    except CannotReach as error:
        # Few roles name this kind, and the API server refuses it also where KEDA is not installed.
        if any(each.metadata.is_of_keda for each in horizontal):
            lines = [f"Warn: {error}. {UNCHECKED}"]
    return [found for each in (*horizontal, *scaled) if (found := each.read())], lines


async def _stored(
    cluster: Cluster, kind: type[features.StoredAutoscaler], ref: WorkloadRef
) -> list[features.StoredAutoscaler]:
    """Those that scale the workload. Raises CannotReach."""
    found = []
    with suppress(NotFound):  # KEDA is not installed
        for each in await cluster.objects(kind.resource, everywhere=False):
            with suppress(msgspec.ValidationError):  # the operator ignores such an object, too
                found.append(msgspec.convert(each, kind))
    return [each for each in found if each.spec.scale_target_ref.is_workload(ref)]


async def _admitted(cluster: Cluster, enabled: Enabled) -> Object | None:
    """A pod as the API server would create it, with the sidecars of other webhooks, and with an
    agent as the chart's values make it. None if that is refused, as to a user who may only read."""
    pod = features.pod_for_dry_run(enabled.name, enabled.spec, enabled.workload)
    what = f"try a pod in namespace {cluster.namespace}"
    try:
        raw = await dry_run_answer(cluster.api, what, PODS.path(cluster.namespace), pod)
    except (NotFound, CannotReach):
        return None
    return decode(raw, Object)


async def _limit_ranges(cluster: Cluster) -> list[Object]:
    """Empty if the user may not list them."""
    try:
        return await cluster.objects(features.LIMIT_RANGES, everywhere=False)
    except (NotFound, CannotReach):
        return []
