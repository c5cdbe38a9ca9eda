"""Pure: how a release of each workload would be delivered, by the operator's table."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

import msgspec

from hotupgrade_api.handoff import Overlap
from hotupgrade_api.resource import LABEL_NAME, HotUpgradeSpec, NetworkPolicyMode
from hotupgrade_kubectl.lint import kinds, network
from hotupgrade_kubectl.lint.choice import CANNOT_PLAN, is_workload, planned, workloads_with_specs
from hotupgrade_kubectl.lint.document import Document, Index
from hotupgrade_kubectl.lint.enabling import UnknownContainer, timers, with_other_overlap
from hotupgrade_operator.for_plugin.features import POLICY_KIND
from hotupgrade_operator.for_plugin.manifests import Finding, Planned, Way, owner
from hotupgrade_operator.for_plugin.objects import NodeObject

WAYS = {
    Way.SIDE_BY_SIDE: "side by side",
    Way.TWIN: "side by side",
    Way.STOP_FIRST: "stop first",
    Way.KEEPER: "stop first",
    Way.ROLLING: "rolling",
    None: "none",  # strategy.type is HotOnly
}
UNKNOWN = "unknown"
NEVER_CHECKED = (
    "the images: a release rolls if it changes ENTRYPOINT or CMD, and with scope Path also if it "
    "changes the base image or the runtime",
    "the running program: its free memory, its locks and its kinds of sockets",
    "the chart of hotupgrade: scope Image needs images.whole",
    "quotas, policies and other webhooks: `enable` tries them before it changes a workload",
)
POD_FIELDS = {"template", "jobTemplate", "containers"}
NO_NODES = "the nodes: they need Linux 5.19 or later, and containerd"
SPEC_UNKNOWN = "it has the label {label}, but its HotUpgrade was not found; this is for a new one"


class Note(msgspec.Struct, frozen=True):
    """field: empty if the message names the place."""

    field: str = ""
    message: str = ""
    remedy: str = ""


class Scanned(msgspec.Struct, frozen=True, rename="camel"):
    """enabled: it has a HotUpgrade; otherwise the rest is for the one that `enable` would write.
    scope: empty unless it goes hot."""

    namespace: str
    kind: str
    name: str
    enabled: bool
    way: str
    scope: str = ""
    obstacles: tuple[Note, ...] = ()
    stops_first_because: tuple[Note, ...] = ()
    warnings: tuple[Note, ...] = ()


class Scan(msgspec.Struct, frozen=True, rename="camel"):
    """The JSON output."""

    workloads: tuple[Scanned, ...]
    not_checked: tuple[str, ...]


def scan(
    found: Sequence[Document], unread: Sequence[str] = (), nodes: Sequence[NodeObject] = ()
) -> Scan:
    """unread: what is missing among the objects, and why."""
    index = Index(found, nodes)
    policies = [each for each in found if (each.api_version, each.kind) == POLICY_KIND]
    rows = (_scanned(each, spec, index, policies) for each, spec in workloads_with_specs(found))
    ordered = sorted(rows, key=lambda row: (row.namespace, row.kind, row.name))
    return Scan(
        tuple(ordered), (*unread, *_skipped(found), *NEVER_CHECKED, *([] if nodes else [NO_NODES]))
    )


def _skipped(found: Sequence[Document]) -> Iterator[str]:
    """Objects that have pods, and those with a wrong kind."""
    others = Counter[str]()
    for each in (each for each in found if not is_workload(each)):
        spec = each.value.get("spec")
        if each.kind and (wrong := kinds.wrong(each.api_version, each.kind)):
            (field,), what, remedy = wrong[0]
            yield f"{each.file}:{each.line((field,))}: {field} {what}; {remedy}"
        elif each.kind == "Rollout" or (isinstance(spec, dict) and POD_FIELDS & spec.keys()):
            others[each.kind or "without a kind"] += 1
    if others:
        yield f"other kinds of workload: {', '.join(f'{n} {k}' for k, n in sorted(others.items()))}"


def _scanned(
    document: Document, spec: HotUpgradeSpec | None, index: Index, policies: Sequence[Document]
) -> Scanned:
    row = Scanned(document.namespace, document.kind, document.name, bool(spec), WAYS[Way.ROLLING])
    try:
        return _filled(row, planned(document, spec, index), policies)
    except UnknownContainer as error:
        return msgspec.structs.replace(
            row, way=UNKNOWN, warnings=(Note(message=f"`enable` {error}"),)
        )
    except CANNOT_PLAN as error:
        return msgspec.structs.replace(row, obstacles=(Note(message=str(error)),))


def _filled(row: Scanned, plan: Planned, policies: Sequence[Document]) -> Scanned:
    found = plan.delivery
    obstacles = [] if row.enabled else [*owner(plan.facts)]  # `enable` refuses it
    if obstacles := obstacles + [each.finding for each in found.obstacles]:
        way = WAYS[Way.ROLLING if found.way else None]
        return msgspec.structs.replace(row, way=way, obstacles=_notes(obstacles))
    texts = plan.unprobed
    if LABEL_NAME in plan.facts.workload.spec.template.metadata.labels and not row.enabled:
        texts.append(SPEC_UNKNOWN.format(label=LABEL_NAME))
    warnings = [*(Finding("", text) for text in texts), *(each.finding for each in found.warnings)]
    warnings += [each for each in timers(plan.facts, found) if each.remedy]
    return msgspec.structs.replace(
        row,
        way=WAYS[found.way],
        scope=found.scope.value,
        stops_first_because=_notes([replace(each, remedy="") for each in _why_alone(plan)]),
        warnings=_notes([*warnings, *_blocked_agent(row, plan, policies)]),
    )


def _blocked_agent(row: Scanned, plan: Planned, policies: Sequence[Document]) -> Iterator[Finding]:
    labels = plan.facts.workload.spec.template.metadata.labels
    names = network.blocking(policies, row.namespace, labels, row.name)
    if names and plan.facts.spec.network_policy.mode is NetworkPolicyMode.VERIFY:
        remedy = "`enable` opens it, if you may create NetworkPolicies"
        if row.enabled:
            remedy = "set spec.networkPolicy.mode to Manage, or releases get a rolling update"
        yield Finding("", network.describe(names), remedy)


def _why_alone(plan: Planned) -> list[Finding]:
    """With overlap Never, the table looks no further. A volume says more than that setting."""
    found = plan.delivery.reasons
    if plan.facts.spec.handoff.overlap is Overlap.NEVER:
        found = with_other_overlap(plan, Overlap.AUTO).reasons or found
    return [each.finding for each in found]


def _notes(findings: Sequence[Finding]) -> tuple[Note, ...]:
    return tuple(Note(each.field, each.message, each.remedy) for each in findings)
