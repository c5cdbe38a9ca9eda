"""Decides how a pod gets the files of a process that starts in the app's own container.

The agent fetches its files. Those of a container image are copied by an ephemeral container with
that image, and the agent waits for the copy.
"""

from collections.abc import Sequence
from datetime import UTC, datetime

from hotupgrade_api.agent_messages import FailureReason, Progress
from hotupgrade_api.artifact import OciSource
from hotupgrade_api.image_copy import copy_name
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.objects.records.image_container import PREFIX, ImageContainer
from hotupgrade_operator.release.delivery.checks.pod_checks import (
    MAY_NOT_UPGRADE,
    forbidden_container,
)
from hotupgrade_operator.release.delivery.checks.table import image_obstacle
from hotupgrade_operator.release.delivery.hot.image_comparison import compare
from hotupgrade_operator.release.delivery.plan_so_far import PlanSoFar
from hotupgrade_operator.release.delivery.replace import rolling
from hotupgrade_operator.release.model import resolution
from hotupgrade_operator.release.model.actions import Action, AddImageContainer, StartUpgrade
from hotupgrade_operator.release.model.app_command import runner
from hotupgrade_operator.release.model.causes import CauseId, Why
from hotupgrade_operator.release.model.image_source import copied_source, name_to_pull
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.resolution import Invalid, Resolution, Resolved, Unresolved
from hotupgrade_operator.release.model.revisions import Target, entry
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted
from hotupgrade_operator.release.pods.standing import Standing, needs_no_copy

PULL_SECONDS = 60.0  # the node tries again; artifact servers get as long


def resolve(
    seen: Observation, release: Release, spec: HotUpgradeSpec, source: OciSource
) -> Resolution:
    found = compare(seen, spec, source)
    if found.comparisons and (why := forbidden_container(seen.pods)):
        return rolling.resolve(
            seen, spec, source, Why(CauseId.NO_COPY, f"{MAY_NOT_UPGRADE}: {why}")
        )
    may_still_roll = release.holds_rollout and spec.strategy.may_roll
    if not isinstance(found, Resolved) or found.image.refused or not may_still_roll:
        return found
    obstacle = image_obstacle(resolution.pinned_spec(spec, found.image), seen.pods)
    return rolling.resolve(seen, spec, source, obstacle) if obstacle else found


def prepare(wanted: Wanted, target: Target, commands: list[Action]) -> list[Action]:
    """Adds the container that copies a followed image at once, because it takes a second to start.
    Leaves out the upgrade of a pod whose first image is not compared yet."""
    source = copied_source(target.artifact)
    if source is None or not target.image or source.ref != wanted.image.image:
        return commands
    actions = list[Action]()
    for action in commands:
        if (
            isinstance(action, StartUpgrade)
            and action.target == target
            and not needs_no_copy(action.pod, target.revision, target.image)
        ):
            pod = action.pod
            if pod.first_image_key not in wanted.image.compared:
                continue
            if not (pod.copiers(source) or pod.image_container_error):
                actions.append(_copier(wanted, pod, source, target.image))
        actions.append(action)
    return actions


def actions(wanted: Wanted, so_far: PlanSoFar, now: datetime) -> list[Action]:
    return [*_check_image(wanted), *_compare_images(wanted), *_copy_images(wanted, so_far)]


def failure(wanted: Wanted, pod: AssessedPod, now: datetime) -> tuple[FailureReason, str] | None:
    rolls_instead = (
        wanted.followed_image and wanted.spec.strategy.may_roll
    )  # a new pod needs no copy
    why = "" if rolls_instead else _copy_problem(pod, now)
    return (FailureReason.FETCH_FAILED, why) if why else None


def inspection_waits(wanted: Wanted, planned: Sequence[Action]) -> bool:
    """Returns whether a pod that reports only a stop signal starts after the copies and the new
    processes. It would delay them on its node, and its result is needed later."""
    if not wanted.images.open or wanted.images.awaits_command:
        return False
    starts = any(isinstance(each, StartUpgrade) for each in planned)
    return starts or any(pod.responds and (_fetching(pod) or _starts(pod)) for pod in wanted.pods)


def _check_image(wanted: Wanted) -> list[AddImageContainer]:
    """Adds the check to the first pod that can run it, unless one has it. That needs the launcher's
    file, not one that responds: the image may be the fix for an app that crashes."""
    check = wanted.resolution.check if isinstance(wanted.resolution, Unresolved) else None
    if check is None or check.whole:
        return []
    pods = [pod for pod in wanted.pods if pod.injected and pod.runs and pod.is_live]
    if any(each.name == check.container for pod in pods for each in pod.image_containers):
        return []
    able = [pod for pod in pods if not pod.image_container_error]
    able.sort(key=lambda pod: not pod.responds)
    return [AddImageContainer(pod, check.container, check.ref, check.path) for pod in able[:1]]


def _compare_images(wanted: Wanted) -> list[AddImageContainer]:
    """Adds a comparison to one pod of each first image, unless one has it already. The best pod has
    the listing from an earlier upgrade."""
    actions = []
    for each in () if isinstance(wanted.resolution, Invalid) else wanted.resolution.comparisons:
        pods = [p for p in wanted.pods if p.first_image_key == each.first_image and p.is_live]
        if any(pod.image_container(each.container) for pod in pods):
            continue
        able = [pod for pod in pods if pod.injected and pod.runs]
        able = [pod for pod in able if not pod.image_container_error]
        able.sort(key=lambda pod: (not pod.responds, not pod.image_container(each.lister)))
        actions += [
            AddImageContainer(pod, each.container, each.ref, "", comparison=each)
            for pod in able[:1]
        ]
    return actions


def _copy_images(wanted: Wanted, so_far: PlanSoFar) -> list[AddImageContainer]:
    """Adds a container to each pod whose agent waits for a copy that none makes yet."""
    actions, memory, target = [], wanted.memory, so_far.target
    for pod, standing in so_far.standings:
        progress = _fetching(pod)
        if progress is None or standing is Standing.ABSENT or pod.image_container_error:
            continue
        known = target if progress.revision == target.revision else entry(memory, progress.revision)
        source = copied_source(known.artifact) if known else None
        if known and needs_no_copy(pod, known.revision, known.image):
            continue
        if known and source and all(_is_older(each, progress) for each in pod.copiers(source)):
            actions.append(_copier(wanted, pod, source, known.image))
    return actions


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


def _copy_problem(pod: AssessedPod, now: datetime) -> str:
    """Returns why the pod does not get the copy that its agent waits for; empty if it still may. An
    agent does not wait any longer if the container could tell it the reason."""
    progress = _fetching(pod)
    if progress is None or now.timestamp() - progress.started_at < PULL_SECONDS:
        return ""
    problems = (c.problem for c in pod.image_containers if c.problem and not _is_older(c, progress))
    return next(problems, "") or pod.image_container_error


def _fetching(pod: AssessedPod) -> Progress | None:
    progress = pod.progress
    return progress if progress and progress.state is PodState.FETCHING else None


def _starts(pod: AssessedPod) -> bool:
    """Returns whether a second process is on its way, for which the pod waits for nobody."""
    progress = pod.progress
    states = (PodState.STAGED, PodState.STARTING, PodState.PROBING)
    return progress is not None and progress.state in states and progress.stop_first is None


def _is_older(container: ImageContainer, progress: Progress) -> bool:
    """Returns whether it ended before this upgrade began. Its copy may have been removed since. The
    kubelet reports whole seconds."""
    if not container.finished_at:
        return False
    began = datetime.fromtimestamp(progress.started_at, tz=UTC)
    return seconds_since(container.finished_at, began) > 1
