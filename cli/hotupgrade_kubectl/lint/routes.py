"""Pure: checks a HotUpgrade with its route: whether the operator could change the weights. The
rules are the operator's own."""

import msgspec

from hotupgrade_api.resource import HotUpgradeSpec
from hotupgrade_api.traffic_routing import GatewayAPI, Istio
from hotupgrade_kubectl.lint.document import Document
from hotupgrade_kubectl.lint.finding import Finding, Path, Severity
from hotupgrade_kubectl.lint.index import Index
from hotupgrade_kubectl.lint.template import without_nulls
from hotupgrade_operator.features.routes.gateway import patches as gateway_patches
from hotupgrade_operator.features.routes.gateway import services
from hotupgrade_operator.features.routes.gateway.patches import TrackServices
from hotupgrade_operator.features.routes.gateway.types import GROUP as GATEWAY_GROUP
from hotupgrade_operator.features.routes.gateway.types import HttpRoute, Service
from hotupgrade_operator.features.routes.istio import patches as istio_patches
from hotupgrade_operator.features.routes.istio.types import GROUP as ISTIO_GROUP
from hotupgrade_operator.features.routes.istio.types import VirtualService
from hotupgrade_operator.features.routes.observed_route import RouteMismatch

AT: Path = ("spec", "trafficRouting")


def checked(hot_upgrade: Document, spec: HotUpgradeSpec, rest: Index) -> list[Finding]:
    """rest: every object of the files."""
    routing = spec.traffic_routing
    if routing is not None and routing.gateway_api is not None:
        services = _services(hot_upgrade, routing.gateway_api, rest)
        return [*services, *_http_route(hot_upgrade, routing.gateway_api, rest)]
    if routing is not None and routing.istio is not None:
        return _virtual_service(hot_upgrade, routing.istio, rest)
    return []


def _http_route(hot_upgrade: Document, named: GatewayAPI, rest: Index) -> list[Finding]:
    found = rest.find(GATEWAY_GROUP, named.kind, hot_upgrade.namespace, named.route.name)
    if found is None:
        return [_not_here(hot_upgrade, f"{named.kind} {named.route.name}")]
    try:
        route = msgspec.convert(without_nulls(found.value), HttpRoute)
        tracks = TrackServices(named.stable_service, named.canary_service)
        gateway_patches.splits(route, tracks, named.route.rules)
    except (RouteMismatch, msgspec.ValidationError) as error:
        return [found.finding(("spec", "rules"), str(error))]
    return []


def _services(hot_upgrade: Document, named: GatewayAPI, rest: Index) -> list[Finding]:
    """A Service that is not in these files may be in the cluster."""
    findings = []
    for name in (named.stable_service, named.canary_service):
        found = rest.find("", "Service", hot_upgrade.namespace, name)
        if found is None:
            continue
        try:
            service = msgspec.convert(without_nulls(found.value), Service)
        except msgspec.ValidationError as error:
            findings.append(found.finding((), str(error)))
            continue
        if why := services.problem(service, hot_upgrade.name, pods=None):
            findings.append(found.finding((), why))
    return findings


def _virtual_service(hot_upgrade: Document, named: Istio, rest: Index) -> list[Finding]:
    name = named.virtual_service.name
    found = rest.find(ISTIO_GROUP, "VirtualService", hot_upgrade.namespace, name)
    if found is None:
        return [_not_here(hot_upgrade, f"VirtualService {name}")]
    try:
        service = msgspec.convert(without_nulls(found.value), VirtualService)
        istio_patches.splits(service, named.virtual_service.routes)
    except (RouteMismatch, msgspec.ValidationError) as error:
        return [found.finding(("spec", "http"), str(error))]
    return []


def _not_here(hot_upgrade: Document, what: str) -> Finding:
    message = f"{what} is not in these files: its rules were not checked"
    return hot_upgrade.finding(AT, message, "check both files together", Severity.WARNING)
