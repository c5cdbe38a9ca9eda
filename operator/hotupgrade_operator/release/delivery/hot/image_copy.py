"""Decides which files of an image a pod gets for a process in the app's own container, and how.

A hot upgrade replaces one file or folder. All other files stay those of the pod's first image. So
for each first image, one pod compares that image with the followed image, and reports the path that
contains all differences. If there is no such path, a rolling update delivers the image.

The agent itself fetches files from a server. The files of a container image are copied by an
ephemeral container with that image, and the agent waits for the copy. The copy starts during the
comparison if the spec, the last release or the container's command suggests a path.
"""

import hashlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime

import msgspec

from hotupgrade_api.agent_messages import Progress
from hotupgrade_api.artifact import IMAGE_REVISION, OciSource
from hotupgrade_api.image_copy import AppContainer, CopyKind, CopyResult, copy_name, image_digest
from hotupgrade_api.image_status import ResolvedImage
from hotupgrade_api.json_input import decode_or
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.revision import program_of, revision_of
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.init_command import may_be_compiled
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.objects.records.image_container import (
    COMPARER,
    LISTER,
    PREFIX,
    ImageContainer,
)
from hotupgrade_operator.release.delivery.checks import pod_checks
from hotupgrade_operator.release.delivery.checks.table import image_obstacle
from hotupgrade_operator.release.delivery.checks.workload_checks import SCOPE_FIELD, SET_SCOPE
from hotupgrade_operator.release.delivery.hot import image_check
from hotupgrade_operator.release.delivery.replace import rolling
from hotupgrade_operator.release.model.actions import Action, AddImageContainer, StartUpgrade
from hotupgrade_operator.release.model.app_command import named_path, runner
from hotupgrade_operator.release.model.causes import NO_CAUSE, Cause, CauseId
from hotupgrade_operator.release.model.image_source import (
    copied_source,
    is_resolved,
    name_to_pull,
    name_with_digest,
    scope_image_command,
    with_digest,
)
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.resolution import (
    Comparison,
    Invalid,
    Pulling,
    Resolution,
    Resolved,
    Unavailable,
    pinned_spec,
    pulling,
    unavailable,
)
from hotupgrade_operator.release.model.revisions import Target, stable
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted
from hotupgrade_operator.release.pods.rollout_state import RolloutStates, needs_no_copy

PULL_SECONDS = 60.0  # the node tries again; artifact servers get as long
STARTING_STATES = (PodState.STAGED, PodState.STARTING, PodState.PROBING)


@dataclass(frozen=True)
class _Match:
    """The path whose copy upgrades the pods with this first image to the new image."""

    first_image: str
    image: str  # as the node reports it
    copy_result: CopyResult


def resolve(
    seen: Observation, release: Release, spec: HotUpgradeSpec, source: OciSource
) -> Resolution:
    """Finds the digest of the followed image and its path, or why running pods cannot get it."""
    found = _compare(seen, spec, source)
    if found.comparisons and (why := pod_checks.forbidden_container(seen.pods)):
        obstacle = Cause(CauseId.NO_COPY, f"{pod_checks.MAY_NOT_UPGRADE}: {why}")
        return rolling.resolve(seen, spec, source, obstacle)
    may_still_roll = release.holds_rollout and spec.strategy.may_roll
    if not isinstance(found, Resolved) or found.image.refused or not may_still_roll:
        return found
    obstacle = image_obstacle(pinned_spec(spec, found.image), seen.pods)
    return rolling.resolve(seen, spec, source, obstacle) if obstacle else found


def with_copiers(wanted: Wanted, target: Target, commands: list[Action]) -> list[Action]:
    """Adds the container that copies a followed image at once, because it takes a second to start.
    Leaves out the upgrade of a pod whose first image is not compared yet."""
    source = copied_source(target.artifact)
    if source is None or not target.image or source.ref != wanted.image.image:
        return commands
    actions = list[Action]()
    for action in commands:
        pod = action.pod if isinstance(action, StartUpgrade) and action.target == target else None
        if pod and not needs_no_copy(pod, target.revision, target.image):
            if pod.first_image_key not in wanted.image.compared:
                continue
            if not (pod.copiers(source) or pod.image_container_error):
                actions.append(_copier(wanted, pod, source, target.image))
        actions.append(action)
    return actions


def inspection_waits(wanted: Wanted, planned: Sequence[Action]) -> bool:
    """Returns whether an inspection that reports only a stop signal waits until the copies and the
    new processes have started. The inspection's pod would delay them on its node, and its result is
    not needed until later."""
    if not wanted.images.open or wanted.images.awaits_command:
        return False
    starts = any(isinstance(each, StartUpgrade) for each in planned)
    # Unless it stops first, a pod starts its second process without waiting for a command.
    busy = (
        p
        for p in wanted.pods
        if p.state is PodState.FETCHING or (p.state in STARTING_STATES and not p.stop)
    )
    return starts or any(pod.responds for pod in busy)


def actions(wanted: Wanted, rollout_states: RolloutStates) -> Iterator[AddImageContainer]:
    """Adds a comparison to one pod of each first image, unless one has it already. A pod that has
    the file list from an earlier upgrade is preferred. Then adds the copies that agents wait
    for."""
    for each in () if isinstance(wanted.resolution, Invalid) else wanted.resolution.comparisons:
        pods = [p for p in wanted.live_pods if p.injected and p.first_image_key == each.first_image]
        for pod in image_check.choose_pod(pods, each.container, each.lister):
            yield AddImageContainer(pod, each.container, each.ref, "", comparison=each)
    yield from _copiers(wanted, rollout_states)
    yield from _early_copiers(wanted)


def _early_copiers(wanted: Wanted) -> Iterator[AddImageContainer]:
    """Lets all pods copy the likely path while one compares the image. If another path is found,
    the copy is removed unused.

    The pods wait until one node has pulled the image. Then its digest is known, and a wrong tag
    does not leave each pod with a container that tries to pull it for ever.
    """
    waits, spec = wanted.resolution, wanted.spec
    artifact = wanted.seen.spec.artifact  # the spec in force has none before the first release
    if not (isinstance(waits, Pulling) and waits.comparisons and artifact):
        return
    if spec.paused or not (spec.strategy.early_start and wanted.release.holds_rollout):
        return
    comparison = waits.comparisons[0]
    path = _likely_path(wanted, comparison.wanted)
    found = (pod.image_container(comparison.container) for pod in wanted.live_pods)
    pulled = next((each.image for each in found if each and not each.problem), "")
    if not (path and pulled and (image := name_with_digest(comparison.ref, pulled))):
        return
    source = OciSource(ref=image, path=path)
    for pod in wanted.live_pods:
        is_needed = not (pod.copiers(source) or pod.first_image == comparison.ref)
        if is_needed and _can_copy_early(pod, artifact.size_limit_bytes):
            yield _copier(wanted, pod, source, comparison.ref)


def _likely_path(wanted: Wanted, asked: AppContainer) -> str:
    """Returns the path that the spec names, the last release's, or the command's program.

    A wrong guess delays the release. So there is none for an interpreter, and none with a written
    scope, for which the comparison prefers the program's folder.
    """
    if asked.path:
        return asked.path
    if last := copied_source(stable(wanted.memory).artifact):
        return last.path
    program = named_path(wanted.seen.spec, wanted.seen.workload)
    is_likely = asked.prefers_file and program.startswith("/") and may_be_compiled(program)
    return program if is_likely else ""


def _can_copy_early(pod: AssessedPod, max_bytes: int) -> bool:
    """An agent removes all copies when an upgrade ends, and makes room only when one begins."""
    has_room = pod.agent is not None and (pod.agent.store_room_bytes or 0) >= max_bytes
    is_idle = pod.responds and pod.open_upgrade is None
    return has_room and is_idle and not (pod.image_container_error or pod.record.stop_first)


def _copiers(wanted: Wanted, rollout_states: RolloutStates) -> Iterator[AddImageContainer]:
    """Adds a container to each pod whose agent waits for a copy that no container is making yet."""
    for pod in rollout_states.present:
        progress = pod.upgrade_in(PodState.FETCHING)
        if progress is None or pod.image_container_error:
            continue
        known = wanted.known(progress.revision)
        source = copied_source(known.artifact)
        if source is None or needs_no_copy(pod, known.revision, known.image):
            continue
        if all(_is_older(each, progress) for each in pod.copiers(source)):
            yield _copier(wanted, pod, source, known.image)


def copy_problem(wanted: Wanted, pod: AssessedPod) -> str:
    """Returns why the pod does not get the copy that its agent waits for; empty if the copy may
    still come. An agent stops waiting by itself if the container was able to tell it the reason."""
    progress = pod.upgrade_in(PodState.FETCHING)
    if progress is None or wanted.now.timestamp() - progress.started_at < PULL_SECONDS:
        return ""
    if wanted.followed_image and wanted.spec.strategy.may_roll:
        return ""  # a new pod needs no copy
    problems = (c.problem for c in pod.image_containers if c.problem and not _is_older(c, progress))
    return next(problems, "") or pod.image_container_error


def _copier(
    wanted: Wanted, pod: AssessedPod, source: OciSource, followed: str
) -> AddImageContainer:
    """`followed` is the image as the workload names it, or empty if the spec names it."""
    name, is_wanted = copy_name(source), source.ref == wanted.image.image
    tag = followed or (wanted.image.ref if is_wanted else source.ref)
    ref = tag if wanted.seen.digests_are_of_one_platform else name_to_pull(source.ref, tag)
    # The comparison of a followed image includes the program that runs a folder.
    compared = bool(followed)
    program = "" if compared else runner(wanted.spec, wanted.seen.workload)
    container = f"{PREFIX}{name}-{len(pod.copiers(source)) + 1}"
    return AddImageContainer(pod, container, ref, source.path, name, program, compared)


def _is_older(container: ImageContainer, progress: Progress) -> bool:
    """Returns whether the container exited before this upgrade began. Its copy may have been
    removed since. The kubelet reports whole seconds."""
    if not container.finished_at:
        return False
    began = datetime.fromtimestamp(progress.started_at, tz=UTC)
    return seconds_since(container.finished_at, began) > 1


def _compare(
    seen: Observation, spec: HotUpgradeSpec, source: OciSource
) -> Resolved | Pulling | Unavailable:
    """Resolves the followed image, which `source` names, and the path to copy from it."""
    known, replaces = seen.memory.image, spec.artifact.replaces if spec.artifact else ""
    path = source.path or (replaces if replaces.startswith("/") else "")
    asked = AppContainer(path=path, replaces=replaces, only_file=spec.handoff.signal is not None)
    if not (is_resolved(source, known) and (asked.path in ("", known.path) or known.refused)):
        free = msgspec.structs.replace(asked, prefers_file=spec.lacks_scope)
        first = _compare_all(seen, source.ref, free)
        if not isinstance(first, Resolved):
            return first
        known = first.image
    return _compare_others(seen, spec, known, asked)


def _compare_all(
    seen: Observation, ref: str, asked: AppContainer
) -> Resolved | Pulling | Unavailable:
    """Compares all first images at once, and chooses the widest path. It does not wait for unready
    pods, because their node may be gone."""
    able = _usable_pods(seen.pods)
    pods = [pod for pod in able if not _runs_own_image(pod, ref)] or able
    # A tag may have moved since an earlier upgrade to it.
    retry_key = f"{seen.generation} {seen.memory.attempt}"
    found, others, why = _results(seen, pods, ref, asked, retry_key)
    refused = ResolvedImage(ref=ref, image=ref, path=asked.path)
    # An image that cannot be pulled would stop a rolling update, too.
    if obstacle := next((each for each in why if each.id != CauseId.CANNOT_PULL), NO_CAUSE):
        return Resolved(obstacle.written_to(refused))
    needed = {pod.first_image_key for pod in [pod for pod in pods if pod.ready] or pods}
    if not found or any(each.first_image in needed for each in others):
        what = f"{ref} and compares it with its own"
        waits = unavailable(ref, why[0].text) if why else pulling(seen, what)
        return replace(waits, comparisons=tuple(others))
    widest = min(found, key=lambda each: len(each.copy_result.path))
    if not (name := name_with_digest(ref, widest.image)):
        return Resolved(image_check.no_digest(ref).written_to(refused))
    copy_result = widest.copy_result
    same = [e for e in found if (e.copy_result.path, e.image) == (copy_result.path, widest.image)]
    image = ResolvedImage(
        ref=ref,
        image=name,
        path=copy_result.path,
        replaces=copy_result.replaces,
        differences=copy_result.differences,
        compared=sorted(each.first_image for each in same),
    )
    return Resolved(image)


def _compare_others(
    seen: Observation, spec: HotUpgradeSpec, known: ResolvedImage, asked: AppContainer
) -> Resolved:
    """Compares the pods that were created after the path was chosen, or that found another path.
    Their upgrades wait for this comparison."""
    if known.refused:
        return Resolved(known)
    revision = revision_of(with_digest(spec.artifact, known))
    pods = [
        pod
        for pod in _usable_pods(seen.pods)
        if not (pod.first_image_key in known.compared or program_of(pod.revision_label) == revision)
        and not _runs_own_image(pod, known.ref)
    ]
    replaces = asked.replaces or known.replaces
    fixed = msgspec.structs.replace(asked, path=known.path, replaces=replaces)
    ref = name_to_pull(known.image, known.ref)
    found, others, why = _results(seen, pods, ref, fixed, known.image)
    compared = [*known.compared, *(each.first_image for each in found)]
    image = msgspec.structs.replace(known, compared=compared)
    return Resolved(why[0].written_to(image)) if why else Resolved(image, tuple(others))


def _usable_pods(pods: Sequence[PodObservation]) -> list[PodObservation]:
    """Returns the pods that can run a container, or still have the result of one."""
    present = (pod for pod in pods if pod.injected and not (pod.terminating or pod.node_is_lost))
    return [pod for pod in present if pod.runs or pod.image_containers]


def _runs_own_image(pod: PodObservation, ref: str) -> bool:
    """Returns whether the pod was created with the image, and has got no other since."""
    return pod.first_image == ref and program_of(pod.revision_label) in ("", IMAGE_REVISION)


def _results(
    seen: Observation, pods: list[PodObservation], ref: str, asked: AppContainer, retry_key: str
) -> tuple[list[_Match], list[Comparison], list[Cause]]:
    """Compares each first image. Returns the matches, the comparisons that have no match, and the
    causes of those that have failed. A new `retry_key` leads to new containers."""
    matches, others, causes = list[_Match](), list[Comparison](), list[Cause]()
    able = _usable_pods(seen.pods) if pods else []
    for first_image in sorted({pod.first_image_key for pod in pods}):
        listing = _digest(first_image)
        name = f"{COMPARER}{_digest(seen.uid, retry_key, ref, asked, first_image)}"
        comparison = Comparison(name, ref, first_image, f"{LISTER}{listing}", listing, asked)
        # The container may be in a pod that does not need the result itself.
        chosen = next((pod for pod in able if pod.image_container(name)), None)
        result = _result(seen, comparison, chosen) if chosen else NO_CAUSE
        if isinstance(result, _Match):
            matches.append(result)
        else:
            others.append(comparison)
            causes += [result] if result else []
    return matches, others, causes


def _result(seen: Observation, comparison: Comparison, pod: PodObservation) -> _Match | Cause:
    """Returns NO_CAUSE until the comparison has ended."""
    listed = pod.image_container(comparison.lister) or ImageContainer("")
    compared = pod.image_container(comparison.container) or ImageContainer("")
    if compared.problem and not compared.finished_at:
        return Cause(CauseId.CANNOT_PULL, compared.problem)
    if listed.abandoned or compared.abandoned:
        return Cause(CauseId.ABANDONED_CONTAINER, pod_checks.abandoned_container(seen.spec, pod))
    has_moved = listed.finished_at and pod.image_digest not in ("", image_digest(listed.image))
    if listed.problem or has_moved:
        first = f"{pod.first_image}, the image that {pod.name} was created with"
        why = listed.problem or "the tag names another image now"
        return Cause(CauseId.CANNOT_COMPARE, f"cannot list {first}: {why}")
    command = scope_image_command(seen.spec.workload_ref)
    advice = f"scope Image brings such a release hot: {command} -n {seen.namespace}"
    if compared.problem:
        why = f"{compared.problem} (compared with {pod.first_image})"
        has_no_twin = comparison.wanted.only_file  # mode Signal
        return Cause(CauseId.IMAGE_DIFFERS, why if has_no_twin else f"{why}; {advice}")
    if not (listed.finished_at and compared.finished_at):
        return NO_CAUSE
    if (copy_result := decode_or(compared.message, CopyResult, None)) is None:
        # All containers of a pod share 12 KiB for their messages, and each upgrade adds some.
        return Cause(
            CauseId.CANNOT_COMPARE, f"{pod.name} has too many containers to report a result"
        )
    if comparison.wanted.prefers_file and copy_result.kind is CopyKind.FOLDER:
        why = f"{SCOPE_FIELD} is not set, and a copy of {copy_result.path} could read the old files"
        return Cause(CauseId.SCOPE_MISSING, f"{why}; {SET_SCOPE}")
    if copy_result.by_name and not all(map(_can_start_by_name, seen.pods)):
        why = f"a script starts {copy_result.path}, and a pod stops first or has no listener"
        return Cause(CauseId.IMAGE_DIFFERS, f"{why}; {advice}")
    return _Match(comparison.first_image, compared.image, copy_result)


def _can_start_by_name(pod: PodObservation) -> bool:
    """Only the running process shows whether the script has found the new file. After a stop,
    that would be too late."""
    launcher = pod.launcher
    is_able = launcher is None or not launcher.no_listener
    return is_able and not pod.record.stop_first


def _digest(*parts: object) -> str:
    return hashlib.sha256(msgspec.json.encode(parts)).hexdigest()[:16]
