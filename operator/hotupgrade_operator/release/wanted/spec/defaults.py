"""Gives each missing field of a spec its value, for the operator, its webhooks and the plugin.

Some defaults depend on the workload. A change of a default must neither replace a pod nor affect an
upgrade that has begun, so the defaults also depend on status.defaults.
"""

import posixpath
import re
from collections.abc import Iterable, Sequence
from dataclasses import replace as changed
from datetime import datetime
from typing import Any

import msgspec
from msgspec.structs import asdict, replace

from hotupgrade_api.analysis import has_metrics
from hotupgrade_api.artifact import Artifact, OciScope
from hotupgrade_api.handoff import Handoff
from hotupgrade_api.image_copy import CopyKind, CopyResult
from hotupgrade_api.json_input import decode_or
from hotupgrade_api.resource_status import DefaultsStatus
from hotupgrade_api.restart import RestartOn
from hotupgrade_api.spec import HotUpgradeSpec, MissedInjection, WrittenSpec
from hotupgrade_api.strategy import EarlyStart, StrategyType
from hotupgrade_operator.objects.init_command import INTERPRETER, SHELLS
from hotupgrade_operator.objects.kube.timestamps import EPOCH, format_time
from hotupgrade_operator.objects.kube.workload_kind import ROLLING_KINDS
from hotupgrade_operator.objects.records.hold import FREE
from hotupgrade_operator.objects.records.image_container import COMPARER
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.delivery.checks.table import delivery, distance_from_hot
from hotupgrade_operator.release.model.causes import CauseId
from hotupgrade_operator.release.model.delivery import Delivery
from hotupgrade_operator.release.model.image_source import (
    follows_workload,
    image_source,
    with_image_source,
)
from hotupgrade_operator.release.model.memory import NO_MEMORY, Memory
from hotupgrade_operator.release.model.observation import PodObservation

# Seconds. If no version can go back, a longer window protects nobody, and pipelines wait for it.
SHORT_WINDOW = 5
RUNNERS = frozenset(
    {"celery", "daphne", "fastapi", "flask", "granian", "gunicorn", "hypercorn", "poetry", "uv"}
    | {"uvicorn", "uwsgi", "bun", "deno", "next", "nodejs", "npm", "npx", "pnpm", "yarn"}
    | {"bundle", "puma", "rails"}
)
# These words come before the program: a wrapper, a script, or an option.
BEFORE_PROGRAM = re.compile(rf"{'|'.join(sorted(SHELLS))}|dumb-init|env|exec|tini|.*\.sh|-.*")


def with_defaults(
    written: WrittenSpec,
    workload: Workload,
    memory: Memory = NO_MEMORY,
    *,
    whole_images: bool,
) -> HotUpgradeSpec:
    """`whole_images` means that the chart has images.whole."""
    if isinstance(written, HotUpgradeSpec):  # such as status.acceptedSpec
        return written
    spec = _as_stored(written)
    handoff, strategy, source = written.handoff, spec.strategy, image_source(written.artifact)
    if written.strategy.early_start is None and handoff.signal is None:
        spec = replace(spec, strategy=replace(strategy, early_start=EarlyStart()))
    if written.restart_on is None and follows_workload(spec.artifact):
        spec = replace(spec, restart_on=[RestartOn.CHECKSUM])
    if written.missed_injection is None:
        since = "" if memory.defaults.since == EPOCH else memory.defaults.since
        spec = replace(spec, missed_injection=MissedInjection.REPLACE, replaces_since=since)
    if source is not None and source.scope is None:
        spec = _with_scope(spec, _default_scope(spec, workload, memory, whole_images))
        if _allows_whole_image(spec.artifact) and handoff.signal is None:
            spec = replace(spec, lacks_scope=True, is_folder=_is_folder(written, workload, memory))
    # An analysis measures during the window.
    may_be_short = handoff.rollback_window_seconds is None and not has_metrics(spec.analysis)
    if may_be_short and workload.containers and _manifest_delivery(spec, workload).keeps_data:
        spec = replace(spec, handoff=replace(spec.handoff, rollback_window_seconds=SHORT_WINDOW))
    # The chart's policy has then checked that the author may patch the workload.
    ref = spec.workload_ref
    may_patch = (
        strategy.may_roll and ref.api_version.startswith("apps/") and ref.kind in ROLLING_KINDS
    )
    resizes = handoff.resources is None and may_patch
    return replace(spec, lacks_overlap=handoff.overlap is None, resizes_by_default=resizes)


def next_defaults(
    written: WrittenSpec,
    workload: Workload,
    memory: Memory,
    pods: Sequence[PodObservation],
    now: datetime,
    *,
    whole_images: bool,
) -> DefaultsStatus:
    """Returns status.defaults. The webhook sees no pods, so it learns their scope from that
    field."""
    if _predates_defaults(memory):
        return DefaultsStatus(since=format_time(now), scope=OciScope.PATH)
    known = replace(memory.defaults, since=memory.defaults.since or EPOCH)
    own = [
        pod
        for pod in pods
        if pod.injected and not (pod.record.without_spec or pod.is_shutting_down)
    ]
    source = image_source(written.artifact)
    if _allows_whole_image(written.artifact) and source and source.scope is None:
        known = replace(known, is_folder=_is_folder(written, workload, memory, own))
    # Such a release replaces pods without a twin anyway, so their successors get one.
    is_new = workload.held and not (
        workload.hold.has_good_image or _is_resolved(written, workload, memory)
    )
    begins = known.is_folder and is_new and known.scope is OciScope.PATH
    continues = workload.held or (known.is_folder and workload.rolling)
    if not own or (known.scope and continues and not begins):
        return known
    if not (begins or any(pod.twin for pod in own)):
        return replace(known, scope=OciScope.PATH)
    without_scope = replace(memory, defaults=replace(known, scope=None))
    scope = _default_scope(_as_stored(written), workload, without_scope, whole_images)
    return replace(known, scope=scope) if workload.containers else known


def _is_resolved(written: WrittenSpec, workload: Workload, memory: Memory) -> bool:
    return memory.image.ref == workload.app(written.container).image


def awaits_overlap(spec: HotUpgradeSpec, workload: Workload) -> bool:
    """Returns whether the manifests alone cannot tell if the app stops first or gets a rolling
    update. With `overlap: Auto`, the agent looks for a lock before it starts a second process.
    Without `overlap`, the agent gets no upgrade command, so the operator must ask it about
    locks."""
    if not spec.lacks_overlap:
        return False
    obstacles = _manifest_delivery(spec, workload).obstacles
    return any(each.finding.id == CauseId.OVERLAP_MISSING for each in obstacles)


def _as_stored(written: WrittenSpec) -> HotUpgradeSpec:
    """Returns the spec with the constant defaults of HotUpgradeSpec."""
    fields: dict[str, Any] = {
        **_fields_set_in(written),
        "handoff": Handoff(**_fields_set_in(written.handoff)),
    }
    spec = HotUpgradeSpec(**fields)
    if (early := spec.strategy.early_start) and not early.enabled:
        spec = replace(spec, strategy=replace(spec.strategy, early_start=None))
    source = image_source(spec.artifact)
    return _with_scope(spec, source.scope) if source and source.scope else spec


def _fields_set_in(part: msgspec.Struct) -> dict[str, Any]:
    return {name: value for name, value in asdict(part).items() if value is not None}


def _with_scope(spec: HotUpgradeSpec, scope: OciScope) -> HotUpgradeSpec:
    """Path is left out, as in the artifacts of status.history."""
    stored = None if scope is OciScope.PATH else scope
    return replace(spec, artifact=with_image_source(spec.artifact, scope=stored))


def _default_scope(
    spec: HotUpgradeSpec, workload: Workload, memory: Memory, whole_images: bool
) -> OciScope:
    """Chooses the scope. If two processes run side by side, scope Image costs a second start and a
    second memory limit. An app that stops first has neither cost, and such apps get a new base
    image with most releases, so scope Image is preferred for them. It is also preferred for a
    folder, which has no other safe way."""
    known = OciScope.PATH if _predates_defaults(memory) else memory.defaults.scope
    if known is OciScope.PATH or not _allows_whole_image(spec.artifact):
        return OciScope.PATH
    if known and (workload.held or not workload.containers):
        return known
    rolls = spec.strategy.type is StrategyType.ROLLING_UPDATE
    if rolls or not (workload.containers and whole_images):
        return OciScope.PATH
    path = _manifest_delivery(_with_scope(spec, OciScope.PATH), workload)
    if path.may_overlap and not _is_folder(spec, workload, memory):
        return OciScope.PATH
    image = _manifest_delivery(_with_scope(spec, OciScope.IMAGE), workload)
    return OciScope.IMAGE if distance_from_hot(image) <= distance_from_hot(path) else OciScope.PATH


def _allows_whole_image(artifact: Artifact | None) -> bool:
    source = image_source(artifact)
    return bool(artifact and source and not (source.ref or source.path or artifact.replaces))


def _manifest_delivery(spec: HotUpgradeSpec, workload: Workload) -> Delivery:
    """Returns the delivery that the manifests alone lead to. The hold is ignored, so that a release
    changes no default."""
    free = changed(workload, hold=FREE)
    return delivery(Facts.of_manifest(spec, free, can_change_images=True))


def _predates_defaults(memory: Memory) -> bool:
    """Up to format 6, a status has no `defaults`, and a missing scope means Path."""
    return bool(memory.observed_generation) and not memory.defaults.since


def _is_folder(
    spec: WrittenSpec, workload: Workload, memory: Memory, pods: Iterable[PodObservation] = ()
) -> bool:
    """Returns whether a followed app is a folder, and not a program of one file.

    A copy of a folder has another path, and the old files stay at the usual one. So by default a
    folder needs the whole image. A false negative costs one rolling update, after which the
    comparison has shown the folder.
    """
    if memory.defaults.is_folder or memory.image.differences > 1:
        return True
    app = workload.app(spec.container)
    image_commands = (c.command(bool(app.args)) for c in memory.image_configs if c.ref == app.image)
    command = app.command or spec.command or next(filter(None, image_commands), ())
    return _runs_scripts(" ".join((*command, *app.args)).split()) or any(map(_found_folder, pods))


def _runs_scripts(words: list[str]) -> bool:
    names = (posixpath.basename(word) for word in words if "=" not in word)
    program = next((name for name in names if not BEFORE_PROGRAM.fullmatch(name)), "")
    return program in RUNNERS or bool(INTERPRETER.fullmatch(program) and "-jar" not in words)


def _found_folder(pod: PodObservation) -> bool:
    results = (each.message for each in pod.image_containers if each.name.startswith(COMPARER))
    found = (decode_or(each, CopyResult, CopyResult(path="")) for each in results)
    return any(each.kind is CopyKind.FOLDER for each in found)
