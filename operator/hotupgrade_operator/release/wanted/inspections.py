"""Decides which pods inspect images, and which of their results the status keeps.

The API does not tell an image's command or stop signal. Without them, a launcher would start or
stop the app differently from the kubelet.
"""

import hashlib
from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import datetime

import msgspec

from hotupgrade_api.image_status import ImageConfig, ResolvedImage
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.objects.records.inspection import (
    InspectionPod,
    InspectionRequest,
    Program,
    outcome,
)
from hotupgrade_operator.release.delivery.checks import image_process
from hotupgrade_operator.release.model.image_view import ImageView
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.wanted import ImageFacts

MAX_UNUSED_RESULTS = 5  # results for images that no pod has; `undo` may need them
MAX_CONCURRENT_INSPECTIONS = 3  # images
USUAL_SECONDS = 5.0  # for a pod whose image needs no long pull


def update_image_view(
    seen: Observation, facts: ImageFacts, image: ResolvedImage, now: datetime
) -> ImageView:
    """Adds the new results to the stored ones, and finds the pending inspections and their pods."""
    if not facts.images.enabled:
        why = "" if seen.can_follow else image_process.suspected_stop_signal(facts)
        return replace(facts.images, unknown_stop_signal=why)
    text = f"{seen.generation} {facts.app.image} {seen.request} {seen.memory.restart.number}"
    retry_key = hashlib.sha256(text.encode()).hexdigest()[:10]
    # A release may be the fix for an app that is down, so it then does not wait for a new node.
    is_urgent = seen.workload.held and not any(p.ready and not p.is_down for p in seen.pods)
    results = [*seen.shared_images, *results_of(seen.inspection_pods, now, is_urgent)]
    view = _with_results(
        facts.images, image_process.inspection_requests(facts, image), results, retry_key
    )
    known = replace(facts, images=view)
    command, unknown = image_process.image_command(known), image_process.unknown_stop_signal(known)
    view = replace(view, image_command=command, unknown_stop_signal=unknown)
    return with_next_pods(view, seen.inspection_pods, now, is_urgent)


def _with_results(
    view: ImageView,
    asked: Sequence[InspectionRequest],
    results: Iterable[ImageConfig],
    retry_key: str,
) -> ImageView:
    """Adds the results to the view. A failed inspection is tried again when `retry_key` changes."""
    known = {(c.ref, c.digest): c for c in view.configs if c.tried_for in ("", retry_key)}
    for each in results:
        tried_for = retry_key if each.problem else ""
        known.pop((each.ref, each.digest), None)
        known[each.ref, each.digest] = msgspec.structs.replace(each, tried_for=tried_for)
    for key in ((each.ref, each.digest) for each in asked if each.digest):
        if key in known:
            known[key] = known.pop(key)  # moves the entry to the end, as the newest
    view = replace(view, configs=tuple(known.values()))
    used = [view.find(each.ref, each.digest) for each in asked]
    oldest = [each for each in view.configs if each not in used][:-MAX_UNUSED_RESULTS]
    return replace(
        view,
        configs=tuple(each for each in view.configs if each not in oldest),
        open=tuple(q for q, config in zip(asked, used, strict=True) if not is_answered(config, q)),
    )


def is_answered(config: ImageConfig | None, asked: InspectionRequest) -> bool:
    if config is None:
        return False
    return bool(config.problem) or config.entrypoint is not None or not asked.of_command


def results_of(
    pods: Sequence[InspectionPod], now: datetime, is_urgent: bool = False
) -> list[ImageConfig]:
    results = []
    for ref, group in _group_by_image(pods).items():
        found, first = _inspection_outcome(group, now, is_urgent), group[0].question
        if isinstance(found, ImageConfig):
            alias = "" if first.digest or first.pull == ref else first.pull
            results.append(msgspec.structs.replace(found, alias=alias))
    return results


def with_next_pods(
    view: ImageView, pods: Sequence[InspectionPod], now: datetime, is_urgent: bool
) -> ImageView:
    """Lets one inspection run for each name at a time. `view` has the pods' results already."""
    waiting = {each.ref: each for each in reversed(view.open)}
    create, delete = list[tuple[InspectionRequest, Program | None]](), list[str]()
    groups = _group_by_image(pods)
    for ref, group in groups.items():
        found = _inspection_outcome(group, now, is_urgent)
        if isinstance(found, ImageConfig) or ref not in waiting:
            delete += [pod.metadata.name for pod in group]
        elif found is not None:
            create.append((group[0].question, found))
    not_started = [each for ref, each in waiting.items() if ref not in groups]
    create += [
        (each, None) for each in not_started[: max(MAX_CONCURRENT_INSPECTIONS - len(groups), 0)]
    ]
    return replace(view, to_create=tuple(create), to_delete=tuple(delete))


def command_is_due(pods: Sequence[InspectionPod], now: datetime) -> bool:
    """Returns whether a pod may report a part of an image's command at any moment."""
    last = (group[-1] for group in _group_by_image(pods).values() if group[-1].question.of_command)
    return any(seconds_since(pod.metadata.creation_timestamp, now) < USUAL_SECONDS for pod in last)


def _inspection_outcome(
    group: Sequence[InspectionPod], now: datetime, is_urgent: bool
) -> ImageConfig | Program | None:
    """The second pod names the node of the first, which may be full by then. If that node rejects
    the second pod, that pod is created once more, and the scheduler places it."""
    first, *others = group
    if len(others) == 1 and others[0].is_rejected:
        program = outcome(first, now)
        if isinstance(program, Program):
            return replace(program, node="", is_repeated=True)
    return outcome(group[-1], now, is_urgent and first.question.of_command)


def _group_by_image(pods: Sequence[InspectionPod]) -> dict[str, list[InspectionPod]]:
    """Groups the pods by their image, each group in the order of its steps."""
    groups: dict[str, list[InspectionPod]] = {}
    for pod in sorted(pods, key=lambda pod: (not pod.finds_program, not pod.is_rejected)):
        if not (pod.metadata.deletion_timestamp or pod.checks_for):
            groups.setdefault(pod.question.ref, []).append(pod)
    return groups
