"""Decides which sources are unverified, which pod checks each, and whether the spec waits.

A source is unverified if the spec names it with a digest that the pods already have, or if a new
pod could not use it. The source stays in status.sources until an agent has fetched the right file
from it. So the entry outlasts the pod that found the problem, which may have got the file from
another pod.
"""

import hashlib
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime

from msgspec.structs import replace

from hotupgrade_api.agent_messages import FailureReason, FetchFailure, Progress, SourceCheck
from hotupgrade_api.artifact import Artifact
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.revision import program_of, revision_of
from hotupgrade_api.source_status import SourceStatus
from hotupgrade_api.sources import source_id
from hotupgrade_api.spec import HotUpgradeSpec, MissedInjection
from hotupgrade_operator.objects.kube.timestamps import format_time, seconds_since
from hotupgrade_operator.release.model.condition import Reason
from hotupgrade_operator.release.model.memory import accepted_spec
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.resolution import BadSource, CheckingSource
from hotupgrade_operator.release.model.wanted import DueCheck
from hotupgrade_operator.release.pods.sources import (
    SOURCE_FAILURES,
    KnownDigest,
    artifact_of,
    can_fetch,
    has_secret,
    known_digest,
    status_of,
)

FIRST_PAUSE_SECONDS, MAX_PAUSE_SECONDS = 10.0, 300.0
NO_RESPONSE_SECONDS = 30.0  # until a spec is refused because no pod responds
START_SECONDS = 120.0  # a younger pod may be about to answer
BOOT_POLL_SECONDS = 1.0
TOKEN = "source."  # noqa: S105  (no secret)
MAX_CHARACTERS = 2000


@dataclass(frozen=True)
class UnverifiedSources:
    """`resolution` is None if the spec waits for no source."""

    states: list[SourceStatus]
    checks: tuple[DueCheck, ...]
    resolution: CheckingSource | BadSource | None


def find_unverified_sources(
    seen: Observation, spec: HotUpgradeSpec | None, now: datetime
) -> UnverifiedSources:
    """`spec` is the present spec, or None if that is invalid."""
    found = [*_sources_of_new_pods(seen, now)]
    accepted, artifact = accepted_spec(seen.memory), spec.artifact if spec else None
    known = artifact and known_digest(seen, artifact, accepted.artifact if accepted else None)
    resolution = None
    if spec and artifact and known:
        state, check = _advance_check(
            seen, _spec_source_status(seen, artifact, now), known.files, now
        )
        found.append((state, check))
        resolution = _resolution(seen, spec, known, state, now) if state else None
    states = [state for state, _ in found if state]
    return UnverifiedSources(states, tuple(check for _, check in found if check), resolution)


def next_poll_seconds(seen: Observation, now: datetime) -> float | None:
    """No watch reports that a failed boot has begun to listen, or that a listening boot has failed.
    Returns the time until a reconcile must poll, or None if no poll is needed."""
    between = (pod for pod in seen.pods if (pod.boot_failure is None) != (pod.waiting is None))
    return BOOT_POLL_SECONDS if any(_is_young(pod, now) for pod in between) else None


def _spec_source_status(seen: Observation, artifact: Artifact, now: datetime) -> SourceStatus:
    """Each edit of the spec starts a new check, because the edit may have fixed the cause of the
    last failure."""
    known = (each for each in seen.memory.sources if each.generation == seen.generation)
    return next(known, None) or SourceStatus(
        revision=revision_of(artifact),
        source=source_id(artifact),
        generation=seen.generation,
        time=format_time(now),
    )


def _sources_of_new_pods(
    seen: Observation, now: datetime
) -> Iterator[tuple[SourceStatus | None, DueCheck | None]]:
    """Yields the state of each source that a new pod could not use, and its check. A pod that still
    fails retries its source by itself, so no other pod checks that source."""
    memory = seen.memory
    before = {each.revision: each for each in memory.sources if not each.generation}
    failing: dict[str, SourceStatus] = {}
    for pod in seen.pods:
        if pod.is_live and (failure := _failure_in(seen, pod)):
            failing.setdefault(failure.revision, failure)
    for revision, failure in failing.items():
        artifact, last = artifact_of(memory, revision), before.get(revision)
        source = source_id(artifact) if artifact else ""
        source, time = (last.source, last.time) if last else (source, format_time(now))
        yield replace(failure, source=source, time=time, failures=1), None
    in_use = {memory.stable_revision, memory.update_revision, memory.fallback_revision}
    for revision in sorted(before.keys() & set(map(program_of, in_use)) - failing.keys()):
        artifact = artifact_of(memory, revision)
        if artifact is None or source_id(artifact) != before[revision].source:
            continue
        # A pod that cannot be asked gets no file from other pods, so it has fetched from the
        # source.
        if any(can_fetch(pod, artifact) or status_of(pod) is None for pod in _injected_pods(seen)):
            yield _advance_check(seen, before[revision], artifact, now)


def _failure_in(seen: Observation, pod: PodObservation) -> SourceStatus | None:
    """Returns why the pod lacks its first version. With BootImage, that version is an upgrade."""
    if pod.boot_failure:
        return _with_failure(SourceStatus(revision=pod.awaited_revision), pod, pod.boot_failure)
    last = pod.upgrade_in(PodState.FAILED)
    if last and last.reason in SOURCE_FAILURES and last.revision == seen.memory.stable_revision:
        state = SourceStatus(revision=program_of(last.revision))
        return _with_failure(state, pod, last) if artifact_of(seen.memory, last.revision) else None
    return None


def _with_failure(
    state: SourceStatus, pod: PodObservation, failure: FetchFailure | Progress
) -> SourceStatus:
    message = failure.message[:MAX_CHARACTERS]
    return replace(state, reason=str(failure.reason), message=message, pod=pod.name)


def _advance_check(
    seen: Observation, state: SourceStatus, files: Artifact, now: datetime
) -> tuple[SourceStatus | None, DueCheck | None]:
    """Returns the state after the agents' results, or None if the source is good, and the check
    that is under way or due. The check's ID changes with each failure, so no result counts
    twice."""
    named = f"{seen.uid} {state.source} {state.generation} {state.time} {state.failures}"
    check_id = hashlib.sha256(named.encode()).hexdigest()[:16]
    for pod, result in _results(seen, check_id):
        if not result.has_ended:
            return state, DueCheck(pod, check_id, files, has_begun=True)
        if (failure := result.failure) is None:
            return None, None
        again = replace(state, time=format_time(now), failures=state.failures + 1)
        return _with_failure(again, pod, failure), None
    pause = min(FIRST_PAUSE_SECONDS * 2 ** min(state.failures - 1, 10), MAX_PAUSE_SECONDS)
    if state.failures and seconds_since(state.time, now) < pause:
        return state, None
    able = [pod for pod in seen.pods if can_fetch(pod, files)]
    able = sorted([pod for pod in able if pod.agent] or able, key=lambda p: (p.created, p.name))
    if not able:
        return state, None
    # Pods take turns, because the cause of a failure may lie in one node.
    return state, DueCheck(able[state.failures % len(able)], check_id, files, has_begun=False)


def _results(seen: Observation, check_id: str) -> list[tuple[PodObservation, SourceCheck]]:
    """Returns the pods' results for this check, with the finished ones first."""
    found = (
        (pod, each)
        for pod in seen.pods
        if (status := status_of(pod))
        for each in status.checks
        if each.id == check_id
    )
    return sorted(found, key=lambda each: not each[1].has_ended)


def _resolution(
    seen: Observation, spec: HotUpgradeSpec, known: KnownDigest, state: SourceStatus, now: datetime
) -> CheckingSource | BadSource:
    files = known.files
    what = f"the new source of {files.version}" if files.version else "the new source"
    if state.reason:
        text = f"cannot use {what}: {state.pod}: {state.message}"
        if state.reason == FailureReason.DIGEST_MISMATCH:
            text += (
                f"; {known.field} is still the digest of the earlier version {known.version}: "
                "must be that of the new file"
            )
        return BadSource(text, reason=state.reason)
    if known.version != files.version:
        what += f", because its digest is that of version {known.version}"
    pods, waited = _injected_pods(seen), seconds_since(state.time, now)
    if not seen.pods or any(can_fetch(pod, files) for pod in pods):
        return CheckingSource(f"{'a pod' if seen.pods else 'the first pod'} checks {what}")
    why = next(filter(None, (_why_unable(pod, files) for pod in seen.pods if pod.is_live)), "")
    token, starts = TOKEN + state.source, any(_may_answer_soon(pod, now) for pod in pods)
    is_rolling = seen.workload.token == token and seen.workload.rolling
    if waited < spec.progress_deadline_seconds:
        is_due = why and not starts and seen.workload.token != token and _may_replace(seen, spec)
        if is_due or (why and is_rolling):
            text = f"a new pod will check {what}; a rolling update replaces the pods: {why}"
            return CheckingSource(text, token=token)
        if starts or is_rolling or waited < NO_RESPONSE_SECONDS:
            return CheckingSource(f"the next pod that answers checks {what}")
    advice = f"{why}; replace the pods (kubectl rollout restart)" if why else "no agent answers"
    return BadSource(
        f"a pod must check {what}, and none can: {advice}", reason=Reason.SOURCE_NOT_CHECKED
    )


def _why_unable(pod: PodObservation, files: Artifact) -> str:
    """Returns why the pod cannot check a source, if a new pod could."""
    if not pod.injected:
        return "" if pod.refused else f"{pod.name} has no agent"
    if files.secret_ref and not has_secret(pod, files):
        return f"{pod.name} was created without Secret {files.secret_ref.name}"
    return ""


def _may_replace(seen: Observation, spec: HotUpgradeSpec) -> bool:
    """Returns whether a rolling update may create a pod for the check. The new pods must start the
    stable version, and must not replace a pod that is trying another version."""
    memory = seen.memory
    is_settled = memory.update_revision in ("", memory.stable_revision, memory.rejected_revision)
    is_busy = memory.fallback_revision or memory.touched.revision or not is_settled
    is_kept = (
        spec.paused or spec.missed_injection is MissedInjection.KEEP or not spec.strategy.may_roll
    )
    return not (is_busy or is_kept or seen.workload.unrollable or seen.workload.rolling)


def _may_answer_soon(pod: PodObservation, now: datetime) -> bool:
    return _is_young(pod, now) and status_of(pod) is None


def _is_young(pod: PodObservation, now: datetime) -> bool:
    return pod.is_live and seconds_since(pod.created, now) < START_SECONDS


def _injected_pods(seen: Observation) -> list[PodObservation]:
    return [pod for pod in seen.pods if pod.injected and pod.is_live]
