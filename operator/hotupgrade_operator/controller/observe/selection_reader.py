"""Lists the objects that may select a workload's pods by their labels."""

import asyncio
from http import HTTPStatus

from kubernetes.aio import client

from hotupgrade_api.spec import WorkloadRef
from hotupgrade_operator.clients.api.call import ApiError, decode_answer
from hotupgrade_operator.clients.api.list_watch import list_all
from hotupgrade_operator.clients.api.object_client import ObjectClient, ObjectList, namespace_labels
from hotupgrade_operator.features.network_policies.types import POLICIES
from hotupgrade_operator.features.routes.istio.types import DESTINATION_RULES
from hotupgrade_operator.objects.kube.label_selections import (
    AddOnPolicy,
    DestinationRule,
    DisruptionBudget,
    NetworkPolicy,
    SelectingWorkload,
    Selection,
    Service,
)
from hotupgrade_operator.objects.kube.policy_kinds import Discovery
from hotupgrade_operator.objects.kube.resource import (
    BUDGETS,
    SERVICES,
    ObjectName,
    Resource,
    workloads,
)
from hotupgrade_operator.objects.kube.workload_kind import ROLLING_KINDS


class SelectionReader:
    def __init__(self, api: client.ApiClient) -> None:
        self._api = api

    async def read(self, namespace: str, ref: WorkloadRef) -> list[Selection]:
        """Raises ApiError."""
        services, budgets, policies, rules, labels, of_workloads = await asyncio.gather(
            self._list(SERVICES, namespace, Service),
            self._list(BUDGETS, namespace, DisruptionBudget),
            self._list_everywhere(POLICIES, namespace, NetworkPolicy),
            self._list_everywhere(DESTINATION_RULES, namespace, DestinationRule),
            namespace_labels(self._api, namespace),
            self._of_workloads(namespace, ref),
        )
        return [
            *(found for each in services for found in each.selections()),
            *(found for each in budgets for found in each.selections()),
            *(found for each in policies for found in each.selections(namespace, labels)),
            *(found for each in rules for found in each.selections(services)),
            *of_workloads,
            *await self._of_add_ons(namespace),
        ]

    async def _of_add_ons(self, namespace: str) -> list[Selection]:
        raw = await ObjectClient(self._api, POLICIES).get_discovery()
        found, refused = list[Selection](), list[str]()
        for name, kind in (await decode_answer(raw, Discovery)).policy_kinds().items():
            try:
                if kind.is_namespaced:
                    policies = await self._list_everywhere(kind.resource, namespace, AddOnPolicy)
                else:
                    policies = await self._list(kind.resource, "", AddOnPolicy)
            except ApiError as error:
                if not error.forbidden:
                    raise
                refused.append(name)
            else:
                found += (one for each in policies for one in each.selections(name, namespace))
        if refused:
            cure = f"add {', '.join(refused)} to the chart's images.policyKinds"
            raise ApiError(f"{cure}, so that it may list them", HTTPStatus.FORBIDDEN)
        return found

    async def _of_workloads(self, namespace: str, ref: WorkloadRef) -> list[Selection]:
        found: list[Selection] = []
        for kind in ROLLING_KINDS:
            for each in await self._list(workloads(kind), namespace, SelectingWorkload):
                found += each.selections(
                    kind, is_own=(kind, each.metadata.name) == (ref.kind, ref.name)
                )
        return found

    async def _list_everywhere[T: ObjectName](
        self, resource: Resource, namespace: str, kind: type[T]
    ) -> list[T]:
        """An operator that serves only some namespaces may not list the whole cluster."""
        try:
            return await self._list(resource, "", kind)
        except ApiError as error:
            if not error.forbidden:
                raise
        return await self._list(resource, namespace, kind)

    async def _list[T: ObjectName](
        self, resource: Resource, namespace: str, kind: type[T]
    ) -> list[T]:
        objects = ObjectClient(self._api, resource)
        return await list_all(ObjectList(objects, namespace=namespace, whole=True), kind)
