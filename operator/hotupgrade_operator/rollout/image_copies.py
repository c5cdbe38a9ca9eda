"""Brings files of container images into pods. An ephemeral container with the image copies them.

The agent of a pod that fetches such an artifact waits for the copy.
"""

from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property
from itertools import combinations

from hotupgrade_api.agent_messages import PodState, Progress
from hotupgrade_api.image_copy import copy_name
from hotupgrade_api.resource import OciSource
from hotupgrade_api.resource_status import HotUpgradeStatus
from hotupgrade_operator.kube.image_container import PREFIX, ImageContainer
from hotupgrade_operator.kube.timestamps import seconds_since
from hotupgrade_operator.model.actions import Action, AddImageContainer, StartUpgrade
from hotupgrade_operator.model.image_source import copied_source, is_uncompared, name_to_pull
from hotupgrade_operator.model.observation import Observation, PodObservation
from hotupgrade_operator.model.revisions import Target, entry
from hotupgrade_operator.model.standing import Standing, Standings
from hotupgrade_operator.rollout.restarted_pods import needs_no_copy
from hotupgrade_operator.validation.workload import runner

PULL_SECONDS = 60.0  # the node tries again; artifact servers get as long


def check_image(seen: Observation) -> list[AddImageContainer]:
    """In the first pod that can run it, unless one has it already. That needs the launcher's file,
    not one that responds: the image may be the fix for an app that crashes."""
    check = seen.image_check
    if check is None or check.whole:
        return []
    pods = [pod for pod in seen.pods if pod.injected and pod.started and not pod.is_ending]
    if any(each.name == check.container for pod in pods for each in pod.image_containers):
        return []
    able = [pod for pod in pods if not pod.image_container_error]
    able.sort(key=lambda pod: not pod.responds)
    return [AddImageContainer(pod, check.container, check.ref, check.path) for pod in able[:1]]


def compare_images(seen: Observation) -> list[AddImageContainer]:
    """For each first image in one pod, unless one has the container already. The best pod has the
    listing from an earlier upgrade."""
    actions = []
    for each in seen.comparisons:
        pods = [p for p in seen.pods if p.first_image_key == each.first_image and not p.is_ending]
        if any(pod.image_container(each.container) for pod in pods):
            continue
        able = [pod for pod in pods if pod.injected and pod.started]
        able = [pod for pod in able if not pod.image_container_error]
        able.sort(key=lambda pod: (not pod.responds, not pod.image_container(each.lister)))
        actions += [
            AddImageContainer(pod, each.container, each.ref, "", comparison=each)
            for pod in able[:1]
        ]
    return actions


def with_copiers(seen: Observation, target: Target, commands: list[Action]) -> list[Action]:
    """Adds the container that copies a followed image at once, because it takes a second to start.
    Leaves out the upgrade of a pod whose first image is not compared yet."""
    source = copied_source(target.artifact)
    if source is None or not target.image or source.ref != seen.image.image:
        return commands
    copiers, actions = _Copiers(seen), list[Action]()
    for action in commands:
        if (
            isinstance(action, StartUpgrade)
            and action.target == target
            and not needs_no_copy(action.pod, target.revision, target.image)
        ):
            if not (action.pod.first_image_key in seen.image.compared or is_uncompared(seen.image)):
                continue
            if not (action.pod.copiers(source) or action.pod.image_container_error):
                actions.append(copiers.copier(action.pod, source, target.image))
        actions.append(action)
    return actions


def copy_images(
    seen: Observation, status: HotUpgradeStatus, target: Target, standings: Standings
) -> list[AddImageContainer]:
    """In each pod whose agent waits for a copy that no container makes yet."""
    copiers, actions = _Copiers(seen), []
    for pod, standing in standings:
        progress = _fetching(pod)
        if progress is None or standing is Standing.ABSENT or pod.image_container_error:
            continue
        known = target if progress.revision == target.revision else entry(status, progress.revision)
        source = copied_source(known.artifact) if known else None
        if known and needs_no_copy(pod, known.revision, known.image):
            continue
        if known and source and all(_is_older(each, progress) for each in pod.copiers(source)):
            actions.append(copiers.copier(pod, source, known.image))
    return actions


@dataclass(frozen=True)
class _Copiers:
    seen: Observation

    def copier(self, pod: PodObservation, source: OciSource, followed: str) -> AddImageContainer:
        """followed: the image as the workload names it; empty if the spec names it."""
        seen, name = self.seen, copy_name(source)
        tag = followed or (seen.image.ref if seen.image.image == source.ref else source.ref)
        ref = tag if self._digests_are_of_one_platform else name_to_pull(source.ref, tag)
        # The comparison of a followed image includes the program that runs a folder.
        is_earlier = source.ref == seen.image.image and is_uncompared(seen.image)
        compared = bool(followed) and not is_earlier
        program = "" if compared else runner(seen.spec, seen.workload)
        container = f"{PREFIX}{name}-{len(pod.copiers(source)) + 1}"
        return AddImageContainer(pod, container, ref, source.path, name, program, compared)

    @cached_property
    def _digests_are_of_one_platform(self) -> bool:
        return digests_are_of_one_platform(self.seen)


def digests_are_of_one_platform(seen: Observation) -> bool:
    """CRI-O may report the digest of its node's platform, which is wrong for other nodes."""
    found = {
        (pod.first_image, pod.agent.launcher.architecture, pod.image_digest)
        for pod in seen.pods
        if pod.agent and pod.agent.launcher and pod.agent.launcher.architecture
    }
    return any(
        one[1] != other[1] and (one[0] != other[0] or one[2] != other[2])
        for one, other in combinations(found, 2)
    )


def copy_problem(pod: PodObservation, now: datetime) -> str:
    """Why the pod does not get the copy that its agent waits for; empty if it still may. An agent
    does not wait any longer if the container could tell it the reason."""
    progress = _fetching(pod)
    if progress is None or now.timestamp() - progress.started_at < PULL_SECONDS:
        return ""
    problems = (c.problem for c in pod.image_containers if c.problem and not _is_older(c, progress))
    return next(problems, "") or pod.image_container_error


def _fetching(pod: PodObservation) -> Progress | None:
    progress = pod.agent.progress if pod.agent else None
    return progress if progress and progress.state is PodState.FETCHING else None


def _is_older(container: ImageContainer, progress: Progress) -> bool:
    """Whether it ended before this upgrade began. Its copy may have been removed since. The kubelet
    reports whole seconds."""
    if not container.finished_at:
        return False
    began = datetime.fromtimestamp(progress.started_at, tz=UTC)
    return seconds_since(container.finished_at, began) > 1
