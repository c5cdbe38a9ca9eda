"""Refuses an autoscaler that would misread the injected pods of its workload.

A pod with a named version cannot do without its agent, so nothing else could keep such an
autoscaler from scaling wrongly. Any client in the cluster can call this webhook, so it only reads.
"""

from dataclasses import replace

import msgspec
from aiohttp import web

from hotupgrade_api.json_input import decode
from hotupgrade_api.resource import LABEL_NAME
from hotupgrade_api.spec import WorkloadRef
from hotupgrade_operator.admission.admission_review import (
    Name,
    Request,
    allowed,
    denied,
    optional_check,
    read_request,
)
from hotupgrade_operator.admission.completed_spec import without_workload
from hotupgrade_operator.admission.injection.eligibility import NotInjected
from hotupgrade_operator.admission.injection.inject import inject, is_injected, without_injection
from hotupgrade_operator.admission.injection_reader import InjectionReader
from hotupgrade_operator.clients.cluster import Cluster
from hotupgrade_operator.features.autoscalers.misreadings import PodSize, misreadings, pod_size
from hotupgrade_operator.features.autoscalers.resource_autoscaler import KINDS, ResourceAutoscaler
from hotupgrade_operator.objects.kube.limit_range import with_defaults as with_default_limits
from hotupgrade_operator.objects.kube.resource import Object, ObjectKey
from hotupgrade_operator.objects.kube.workload_kind import kind_named
from hotupgrade_operator.objects.records.injection_record import record_of


class _Applied(msgspec.Struct):
    kind: Name


class AutoscalerWebhook:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster

    async def review(self, incoming: web.Request) -> web.Response:
        request, why = await read_request(incoming, _Applied), ""
        async with optional_check("an autoscaler", request):
            why = await self._refusal(request)
        return denied(request, why) if why else allowed(request, [])

    async def _refusal(self, request: Request) -> str:
        namespace, autoscaler = request.namespace, _read(request.object)
        if autoscaler is None or autoscaler == _read(request.old_object or {}):
            return ""
        kind, name = kind_named(autoscaler.target.kind), autoscaler.target.name
        ref = WorkloadRef(api_version=kind.api_version, kind=kind.name, name=name)
        if not (ref.name and kind.rolls_out and autoscaler.target.is_workload(ref)):
            return ""
        workload = await self._cluster.workloads.read_uncached(namespace, ref)
        key = namespace, workload.spec.template.metadata.labels.get(LABEL_NAME, "")
        # The same apply may have changed the pods' resources. The reconcile judges the new pods.
        if not key[1] or workload.rolling:
            return ""
        resource, pod = (
            await self._cluster.hot_upgrades.read(key),
            await self._cluster.read_any_pod(key),
        )
        if not (resource and pod and is_injected(pod)):
            return ""
        spec = without_workload(resource.read_spec())
        found = misreadings([autoscaler], spec, _of_injected(pod))
        return ". ".join(each.refusal for each in found)


async def size_of(reader: InjectionReader, hot_upgrade: ObjectKey, pod: Object) -> PodSize | None:
    """A plain pod counts as the webhook would inject it. Returns None if it would refuse that."""
    if is_injected(pod):
        return _of_injected(pod)
    try:
        injection = await reader.read(*hot_upgrade, pod, "")
        pod = {**pod, "spec": with_default_limits(pod["spec"], injection.limit_ranges)}
        return _of_injected(inject(pod, replace(injection, suspended="")))
    except (NotInjected, msgspec.DecodeError):
        return None


def _of_injected(pod: Object) -> PodSize:
    plain, record = without_injection(pod)["spec"], record_of(pod)
    app = record.container or plain["containers"][0]["name"]  # the record may be lost
    return pod_size(plain, pod["spec"], app, has_keeper=record.stop_first)


def _read(applied: Object) -> ResourceAutoscaler | None:
    """Raises msgspec.DecodeError."""
    kind = next((each for each in KINDS if each.kind == applied.get("kind")), None)
    return decode(msgspec.json.encode(applied), kind).read() if kind else None
