"""Pure: how a release of each workload would be delivered, why, and which command enables it."""

import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

import msgspec

from hotupgrade_api.artifact import OciScope
from hotupgrade_api.handoff import Overlap
from hotupgrade_api.resource import GROUP, LABEL_NAME
from hotupgrade_api.spec import WrittenSpec
from hotupgrade_kubectl.enable.choice import (
    CANNOT_PLAN,
    Options,
    plan_workload,
    workloads_with_specs,
)
from hotupgrade_kubectl.enable.enabling import UnknownContainer, probe_delays, with_other_overlap
from hotupgrade_kubectl.lint import finding, kinds, linter, pods
from hotupgrade_kubectl.lint.document import Document, Index
from hotupgrade_kubectl.lint.expectation import NO_PORT
from hotupgrade_operator.for_plugin import manifests
from hotupgrade_operator.for_plugin.manifests import (
    CauseId,
    Finding,
    NotInjected,
    Prediction,
    ReleasePlan,
    Way,
)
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
    "the next release: it rolls if it changes more than the image, or the image's command, or with "
    "scope Path its base image",
    "the running app: where it really connects, its locks and sockets, and whether its memory and "
    "CPU limits allow a second process",
    "whether two copies of an app may run in one pod: `enable` asks that",
    "the chart of hotupgrade: this assumes images.whole, and the default ports and version labels",
    "quotas, policies and most other webhooks: `enable` tries them before it changes a workload",
)
NO_NODES = "the nodes: they need Linux 5.19 or later, and containerd"
NODES_EXCEPT_KERNEL = "the nodes, except for their version of Linux"
OTHER_FILES = (
    "role bindings, Services, claims, autoscalers and NetworkPolicies that are not in these files"
)
POD_FIELDS = {"template", "jobTemplate", "containers"}
SPEC_UNKNOWN = "it has the label {label}, but its HotUpgrade was not found; this is for a new one"
# What `enable` chooses only if it is told to.
ALTERNATIVES = (Options(scope=OciScope.IMAGE), Options(overlap=Overlap.NEVER))


class Note(msgspec.Struct, frozen=True):
    """`field` is empty if the message names the place. `id` is as in docs/rolling-updates.md; most
    warnings have none."""

    field: str = ""
    message: str = ""
    remedy: str = ""
    id: str = ""


class EnableCommand(msgspec.Struct, frozen=True, rename="camel"):
    """`way` says how releases are delivered after the command. With `needs_remedy`, that is true
    only after the obstacles are removed."""

    command: str
    way: str
    needs_remedy: bool = False


class WorkloadResult(msgspec.Struct, frozen=True, rename="camel"):
    """One row of the scan.

    `enabled` means that the workload has a HotUpgrade. Otherwise the row assumes the one that
    `enable` would write. `scope` is empty unless hot upgrades are possible. `cause` and `why` give
    the ID and a short reason for any other way than side by side. `enable` is None if no command
    would make hot upgrades possible, or if none is needed.
    """

    namespace: str
    kind: str
    name: str
    enabled: bool
    way: str
    scope: str = ""
    obstacles: tuple[Note, ...] = ()
    stops_first_because: tuple[Note, ...] = ()
    warnings: tuple[Note, ...] = ()
    cause: str = ""
    why: str = ""
    enable: EnableCommand | None = None
    file: str = ""  # empty in a cluster
    line: int = 0


class Scan(msgspec.Struct, frozen=True, rename="camel"):
    """The JSON output. errors: what is wrong in the files."""

    workloads: tuple[WorkloadResult, ...]
    not_checked: tuple[str, ...]
    errors: tuple[finding.Finding, ...] = ()


@dataclass(frozen=True)
class _Workload:
    document: Document
    spec: WrittenSpec | None
    index: Index
    flags: Sequence[str]  # that select the cluster

    def command(self, options: Options, *more: str) -> str:
        document = self.document
        words = ["kubectl", "hotupgrade", "enable", f"{document.kind.lower()}/{document.name}"]
        words += ["--namespace", document.namespace] if document.namespace else []
        words += ["--scope", options.scope.value] if options.scope else []
        words += ["--overlap", options.overlap.value] if options.overlap else []
        return shlex.join([*words, *more, *self.flags])


def scan(
    found: Sequence[Document],
    unread: Sequence[str] = (),
    nodes: Sequence[NodeObject] = (),
    flags: Sequence[str] = (),
) -> Scan:
    """`unread` says which objects are missing, and why. `flags` are added to each `enable`
    command."""
    index, rows = Index(found, nodes), []
    errors, errors_by_workload = _hot_upgrade_errors(found)
    for each, spec in workloads_with_specs(found):
        place = {"file": each.file, "line": each.line(()) if each.file else 0}
        row = WorkloadResult(each.namespace, each.kind, each.name, bool(spec), UNKNOWN)
        row = msgspec.structs.replace(row, **place)
        errors += (violations := pods.type_errors(each) if each.file else [])
        if violations := violations or errors_by_workload.get(
            (each.namespace, each.kind, each.name), []
        ):
            why = f"an error in {violations[0].file}:{violations[0].line}"
            rows.append(msgspec.structs.replace(row, why=why))
        elif not pods.is_patch(each):
            rows.append(_scan_workload(row, _Workload(each, spec, index, flags)))
    rows.sort(key=lambda row: (row.namespace, row.kind, row.name, row.file, row.line))
    rest = [OTHER_FILES] * any(each.file for each in found) + [
        NODES_EXCEPT_KERNEL if nodes else NO_NODES
    ]
    return Scan(
        tuple(rows), (*unread, *_describe_skipped(found), *NEVER_CHECKED, *rest), tuple(errors)
    )


def _hot_upgrade_errors(
    found: Sequence[Document],
) -> tuple[list[finding.Finding], dict[tuple[str, str, str], list[finding.Finding]]]:
    """All errors, and the same by the workload that each HotUpgrade names."""
    errors, by_workload = [], {}
    for each in (each for each in linter.hot_upgrades(found) if each.file):
        errors += (violations := linter.validate_schema(each))
        spec = each.value.get("spec")
        if isinstance(spec, dict) and isinstance(ref := spec.get("workloadRef"), dict):
            by_workload[each.namespace, str(ref.get("kind")), str(ref.get("name"))] = violations
    return errors, by_workload


def _describe_skipped(found: Sequence[Document]) -> Iterator[str]:
    """Describes what was not scanned: other kinds that have pods, misspelled kinds, and incomplete
    workloads."""
    others, patches = Counter[str](), []
    for each in found:
        spec = each.value.get("spec")
        if pods.is_workload(each):
            patches += [f"{each.file}:{each.line(())}"] * pods.is_patch(each)
        elif (each.kind or GROUP in each.api_version) and (
            violations := kinds.validate(each.api_version, each.kind)
        ):
            (field,), what, remedy = violations[0]
            yield f"{each.file}:{each.line((field,))}: {field} {what}; {remedy}"
        elif each.kind == "Rollout" or (isinstance(spec, dict) and POD_FIELDS & spec.keys()):
            others[each.kind or "without a kind"] += 1
    if patches:
        yield f"incomplete workloads, such as patches for kustomize: {', '.join(patches)}"
    if others:
        yield f"other kinds of workload: {', '.join(f'{n} {k}' for k, n in sorted(others.items()))}"


def _scan_workload(row: WorkloadResult, workload: _Workload) -> WorkloadResult:
    try:
        plan = plan_workload(workload.document, workload.spec, workload.index)
    except UnknownContainer as error:
        asking = EnableCommand(workload.command(Options(), "--container", "NAME"), UNKNOWN)
        notes, why = (
            (Note(message=f"`enable` {error}"),),
            "it is not clear which container is the app",
        )
        return msgspec.structs.replace(row, warnings=notes, why=why, enable=asking)
    except NotInjected as error:
        words = str(error).removeprefix("cannot inject: ").partition(", ")[0].partition(": ")[0]
        return _rolling_result(
            row, Way.ROLLING, [Prediction("", str(error), "", False, CauseId.NO_LAUNCHER, words)]
        )
    except CANNOT_PLAN as error:
        return _rolling_result(
            row, Way.ROLLING, [Finding("", str(error), id=CauseId.UNREADABLE_TEMPLATE)]
        )
    obstacles = [each.finding for each in plan.delivery.obstacles]
    if not row.enabled and (owner := next(manifests.owner(plan.facts), None)):  # `enable` refuses
        return _rolling_result(row, Way.ROLLING, [replace(owner, id=CauseId.HAS_OWNER), *obstacles])
    if not obstacles:
        enable = (
            None
            if row.enabled
            else EnableCommand(workload.command(Options()), WAYS[plan.delivery.way])
        )
        return msgspec.structs.replace(_hot_result(row, plan), enable=enable)
    row = _rolling_result(row, plan.delivery.way, obstacles)
    first, reasons = plan.delivery.obstacles[0], _stop_first_reasons(plan)
    if first.reason is manifests.FallbackReason.NO_OVERLAP or row.cause == CauseId.POD_CANNOT_STOP:
        row = msgspec.structs.replace(row, why=f"{row.why}, and {_short_reason(reasons[0], plan)}")
    return msgspec.structs.replace(row, enable=_suggest_enable_command(workload, plan))


def _rolling_result(
    row: WorkloadResult, way: Way | None, obstacles: Sequence[Finding]
) -> WorkloadResult:
    first = obstacles[0]
    return msgspec.structs.replace(
        row,
        way=WAYS[way],
        obstacles=_notes(obstacles),
        cause=str(first.id),
        why=_short_reason(first),
    )


def _hot_result(row: WorkloadResult, plan: ReleasePlan) -> WorkloadResult:
    found, texts, reasons = plan.delivery, plan.unprobed, _stop_first_reasons(plan)
    first = next((each.finding for each in found.reasons), None)  # as in the status
    if LABEL_NAME in plan.facts.workload.spec.template.metadata.labels and not row.enabled:
        texts.append(SPEC_UNKNOWN.format(label=LABEL_NAME))
    warnings = [*(Finding("", text) for text in texts), *(each.finding for each in found.warnings)]
    warnings += [each for each in probe_delays(plan.facts, found) if each.remedy]
    return msgspec.structs.replace(
        row,
        way=WAYS[found.way],
        scope=found.scope.value,
        stops_first_because=_notes([replace(each, remedy="") for each in reasons]),
        warnings=_notes(warnings),
        cause=str(first.id) if first else "",
        why=", and ".join(
            dict.fromkeys(_short_reason(each, plan) for each in (first, *reasons[:1]) if each)
        ),
    )


def _suggest_enable_command(workload: _Workload, plain: ReleasePlan) -> EnableCommand | None:
    """The first options with which releases go hot, or else those that need the fewest remedies."""
    if plain.delivery.lacks_only_overlap:  # the command asks
        return EnableCommand(workload.command(Options()), WAYS[Way.SIDE_BY_SIDE])
    plans = {Options(): plain}
    for options in ALTERNATIVES:
        try:
            plans[options] = plan = plan_workload(
                workload.document, workload.spec, workload.index, options
            )
        except CANNOT_PLAN:
            continue
        if not plan.delivery.obstacles:
            return EnableCommand(workload.command(options), WAYS[plan.delivery.way])
    curable = {
        options: plan.delivery
        for options, plan in plans.items()
        if all(each.finding.remedy for each in plan.delivery.obstacles)
    }
    if workload.spec or not curable:
        return None
    best = min(curable, key=lambda options: len(curable[options].obstacles))
    way = Way.SIDE_BY_SIDE if curable[best].may_overlap else Way.STOP_FIRST
    return EnableCommand(workload.command(best), WAYS[way], needs_remedy=True)


def _stop_first_reasons(plan: ReleasePlan) -> list[Finding]:
    """Returns why the old process must stop first. With overlap Never, the operator's table reports
    only that setting. So it is asked again with Auto, because a reason such as a volume tells the
    user more."""
    found = plan.delivery.reasons
    if plan.facts.spec.handoff.overlap is Overlap.NEVER:
        found = with_other_overlap(plan, Overlap.AUTO).reasons or found
    return [each.finding for each in found]


def _short_reason(found: Finding, plan: ReleasePlan | None = None) -> str:
    """Pass `plan` with a reason to stop first, so that a guess is worded as one."""
    if isinstance(found, Prediction) and found.words:
        return found.words
    if plan and found.id == CauseId.ONE_IDENTITY:
        service, _, evidence = plan.facts.identity_sign.partition(" (")
        return f"it {'may call' if evidence else 'calls'} {service}"
    return "it declares no port" if found.message == NO_PORT else manifests.WORDS.get(found.id, "")


def _notes(findings: Sequence[Finding]) -> tuple[Note, ...]:
    return tuple(Note(each.field, each.message, each.remedy, str(each.id)) for each in findings)
