"""Pure: chooses the scope and the overlap of a new HotUpgrade, by the operator's table, and says
what follows for the workloads in manifests."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

import msgspec

from hotupgrade_api.artifact import OciScope
from hotupgrade_api.handoff import Overlap
from hotupgrade_api.resource import LABEL_NAME, HotUpgradeSpec
from hotupgrade_kubectl.lint.document import Document
from hotupgrade_kubectl.lint.enabling import (
    CannotEnable,
    Object,
    UnknownContainer,
    find_container,
    new_spec,
    warnings,
    what_goes_hot,
    with_overlap,
    with_scope,
)
from hotupgrade_kubectl.lint.index import Index
from hotupgrade_kubectl.lint.linter import hot_upgrades
from hotupgrade_kubectl.lint.pods import Planned, plan, workload_of
from hotupgrade_kubectl.lint.template import without_nulls
from hotupgrade_operator.admission.eligibility import NotInjected
from hotupgrade_operator.kube.hold import HOLD_FIELDS
from hotupgrade_operator.kube.pod_template import Template
from hotupgrade_operator.kube.workload import Workload
from hotupgrade_operator.model.delivery import Delivery
from hotupgrade_operator.validation.workload import APPS

CANNOT_PLAN = (CannotEnable, NotInjected, ValueError)


@dataclass(frozen=True)
class Options:
    """None: choose it. whole_images: the chart may have images.whole."""

    scope: OciScope | None = None
    overlap: Overlap | None = None
    whole_images: bool = True


def chosen(spec: Object, workload: Workload, options: Options) -> Object:
    """The first candidate whose releases go hot. If none does, the plainest. spec: of
    `new_spec`, with its container. Raises NotInjected."""

    def delivered(candidate: Object) -> Delivery:
        typed = msgspec.convert(candidate, HotUpgradeSpec)
        return plan(typed, workload, whole_images=options.whole_images).delivery

    # Two processes come first, because no client waits for them. A Deployment keeps its old pod
    # through a broken release, so only the user may choose a stop for it.
    may_stop = not options.overlap and spec["workloadRef"]["kind"] != "Deployment"
    for overlap in (options.overlap, *[Overlap.NEVER] * may_stop):
        scopes = [OciScope.PATH, OciScope.IMAGE] if options.whole_images else [OciScope.PATH]
        # Side by side, scope Image takes two starts and a second limit. After a stop it takes
        # neither, and such programs get a new base image with most releases.
        if not delivered(_with(spec, OciScope.PATH, overlap)).may_overlap:
            scopes.reverse()
        for scope in [options.scope] if options.scope else scopes:
            if not delivered(candidate := _with(spec, scope, overlap)).obstacles:
                return candidate
    return _with(spec, options.scope or OciScope.PATH, options.overlap)


def is_workload(document: Document) -> bool:
    return document.api_version == APPS and document.kind in HOLD_FIELDS


def workloads_with_specs(
    found: Sequence[Document],
) -> Iterator[tuple[Document, HotUpgradeSpec | None]]:
    """The spec is None unless the workload's HotUpgrade is among the objects."""
    specs = {}
    for each in hot_upgrades(found):
        with suppress(msgspec.ValidationError):
            spec = msgspec.convert(without_nulls(each.value.get("spec")), HotUpgradeSpec)
            specs[each.namespace, spec.workload_ref.kind, spec.workload_ref.name] = spec
    for each in filter(is_workload, found):
        yield each, specs.get((each.namespace, each.kind, each.name))


def planned(document: Document, spec: HotUpgradeSpec | None, index: Index) -> Planned:
    """Without a spec, for the one that `enable` would write. Raises CANNOT_PLAN."""
    template = _template(document)
    if spec is None:
        plain = new_spec(document.kind, document.name)
        plain["container"] = find_container(template, document.name, "").name
        workload = workload_of(document, msgspec.convert(plain, HotUpgradeSpec), index)
        spec = msgspec.convert(chosen(plain, workload, Options()), HotUpgradeSpec)
    return plan(spec, workload_of(document, spec, index), whole_images=True)


def for_workloads(found: Sequence[Document]) -> dict[str, list[str]]:
    """What a release of each workload in the files will do, by KIND/NAME."""
    index, lines = Index(found), {}
    for each, spec in workloads_with_specs(found):
        name = f"{each.kind.lower()}/{each.name}"
        try:
            lines[name] = _explain(each, spec, index)
        except UnknownContainer as error:
            lines[name] = [f"Warn: `enable` {error}"]
        except CANNOT_PLAN as error:
            lines[name] = [f"Warn: it cannot go hot: {error}"]
    return {name: text for name, text in lines.items() if text}


def _template(document: Document) -> Template:
    whole = msgspec.convert(without_nulls(document.value.get("spec")), Object)
    return msgspec.convert(whole.get("template"), Template)


def _explain(document: Document, spec: HotUpgradeSpec | None, index: Index) -> list[str]:
    """Empty if the findings say why it does not go hot, or if its HotUpgrade is in another file."""
    if spec is None and LABEL_NAME in _template(document).metadata.labels:
        return []
    found = planned(document, spec, index)
    if spec is not None:
        return [] if found.delivery.obstacles else what_goes_hot(found)
    is_whole = found.delivery.scope is OciScope.IMAGE
    scope = "Image, if the chart has images.whole," if is_whole else "Path"
    choice = f"`enable` would choose scope {scope} and overlap {found.facts.spec.handoff.overlap}."
    return [choice, *what_goes_hot(found), *warnings(found)]


def _with(spec: Object, scope: OciScope, overlap: Overlap | None) -> Object:
    after = {**spec, "artifact": with_scope(spec["artifact"], scope)}
    return {**after, "handoff": with_overlap(spec, overlap)} if overlap else after
