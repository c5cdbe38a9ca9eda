"""IO: whether the route that a manifest names could be steered, by the operator's own rules. What
is about to be applied counts for more than what is in the cluster."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TypeVar

import msgspec

from hotupgrade_api.json_input import decode
from hotupgrade_api.resource import HotUpgradeSpec
from hotupgrade_api.resource_status import PreflightFinding, PreflightLevel
from hotupgrade_kubectl.client.api_request import CannotReach, NotFound
from hotupgrade_kubectl.client.cluster import Cluster
from hotupgrade_kubectl.lint.document import Document
from hotupgrade_kubectl.lint.index import Index
from hotupgrade_operator.for_plugin.objects import Resource, without_nulls
from hotupgrade_operator.for_plugin.routes import route_findings
from hotupgrade_operator.for_plugin.statuses import PreflightCheck

T = TypeVar("T")


@dataclass(frozen=True)
class Routes:
    """Of one manifest. rest: every object of the files. pods: the labels of the workload's."""

    cluster: Cluster
    hot_upgrade: Document
    rest: Index
    pods: Mapping[str, str] | None

    async def findings(self, spec: HotUpgradeSpec) -> list[PreflightFinding]:
        """Empty if the spec has no route."""
        if (routing := spec.traffic_routing) is None:
            return []
        try:
            return await route_findings(routing, self.hot_upgrade.name, self.pods, self._one)
        except CannotReach as error:
            level = PreflightLevel.WARN.value
            return [PreflightFinding(check=PreflightCheck.ROUTES, level=level, message=str(error))]

    async def _one(self, resource: Resource, name: str, kind: type[T]) -> T | None:
        """The object from the files, or else from the cluster; None if it exists in neither. Raises
        CannotReach."""
        singular, namespace = resource.plural.removesuffix("s"), self.hot_upgrade.namespace
        if each := self.rest.find(resource.group, singular, namespace, name):
            raw = msgspec.json.encode(without_nulls(each.value))
        else:
            try:
                raw = await self.cluster.route_object(resource, name)
            except NotFound:
                return None
        try:
            return decode(raw, kind)
        except msgspec.DecodeError as error:
            raise CannotReach(f"cannot read {resource.plural} {name}: {error}") from error
