"""Pure: checks a HotUpgrade with its route: whether the operator could change the weights. The
rules are the operator's own."""

from hotupgrade_api.resource import HotUpgradeSpec
from hotupgrade_kubectl.lint.document import Document, Index
from hotupgrade_kubectl.lint.finding import Finding, Path, Severity
from hotupgrade_operator.for_plugin.objects import without_nulls
from hotupgrade_operator.for_plugin.routes import object_problem, route_objects

AT: Path = ("spec", "trafficRouting")


def checked(hot_upgrade: Document, spec: HotUpgradeSpec, rest: Index) -> list[Finding]:
    """rest: every object of the files."""
    if (routing := spec.traffic_routing) is None:
        return []
    findings = []
    for each in route_objects(routing):
        found = rest.find(each.group, each.kind, hot_upgrade.namespace, each.name)
        if found is None:
            if each.rules:  # a Service is often only in the cluster
                findings.append(_not_here(hot_upgrade, f"{each.kind} {each.name}"))
        elif why := object_problem(
            routing, each.kind, without_nulls(found.value), hot_upgrade.name
        ):
            findings.append(found.finding(each.rules, why))
    return findings


def _not_here(hot_upgrade: Document, what: str) -> Finding:
    message = f"{what} is not in these files: its rules were not checked"
    return hot_upgrade.finding(AT, message, "check both files together", Severity.WARNING)
