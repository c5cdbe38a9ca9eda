"""Runs the init containers that have the app's image again, for every hot way.

hotupgrade_api/init_run.py has the order. The init containers also get the new image in the pod's
spec, because the kubelet runs them again for a new sandbox, such as after a restart of the node.
"""

from collections.abc import Iterator
from dataclasses import replace

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.init_run import InitRuns, container_name
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.revision import program_of
from hotupgrade_operator.objects.kube.pod_template import InitContainer
from hotupgrade_operator.release.model.actions import (
    Action,
    AddInitContainers,
    ChangeImage,
    ChangeInitImages,
    InitCopy,
    StartUpgrade,
)
from hotupgrade_operator.release.model.image_source import (
    image_source,
    name_to_pull,
    with_image_digest,
)
from hotupgrade_operator.release.model.revisions import Target, from_history
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import RolloutState, RolloutStates


def init_runs_for(wanted: Wanted, pod: AssessedPod, target: Target) -> InitRuns | None:
    """Returns the init containers for the pod's upgrade, or None if it needs none."""
    reruns = wanted.delivery.reruns
    if not reruns.containers:
        return None
    every = reruns.runs()
    writes = bool(reruns.shared_mounts()) or any(each.changes_data for each in every)
    # In a pod that is down, the init containers of another version may have run last, or failed.
    if _has_program(pod, target) and not (pod.is_down and writes):
        return None
    # Pods that a rolling update leaves alone run no earlier migration either.
    writers = [each for each in every if each.volumes or each.changes_data]
    needed = (writers if writes else []) if _goes_back(wanted, target) else every
    if not needed:
        return None
    memory = max(pod.record.init_containers.values(), default=0)
    has_twins_share = pod.twin is not None and not pod.twin.shares_memory
    return InitRuns(
        runs=needed,
        back=writers,
        in_gap=writes or bool(memory) or not wanted.delivery.rules.surge,
        memory_bytes=0 if has_twins_share else memory,
    )


def limit_to_first_pod(
    wanted: Wanted, rollout_states: RolloutStates, commands: list[Action]
) -> list[Action]:
    """Lets no second pod start the init containers until they have passed in one: a migration may
    not expect to run twice at the same time. Init containers that run after the stop follow the
    order of the stops."""
    begun = rollout_states.at(RolloutState.RUNNING, RolloutState.AWAITING_PROMOTION)
    if rollout_states.has(RolloutState.DONE) or any(
        pod.state is not PodState.FETCHING for pod in begun
    ):
        return commands
    early, may_overlap = list[str](), wanted.delivery.may_overlap
    for each in (each for each in commands if isinstance(each, StartUpgrade)):
        if (found := init_runs_for(wanted, each.pod, each.target)) and (
            may_overlap or not found.in_gap
        ):
            early.append(each.pod.name)
    waiting = set(early if begun else early[1:])
    return [c for c in commands if not (isinstance(c, StartUpgrade) and c.pod.name in waiting)]


def with_app_image(wanted: Wanted, action: Action) -> Action:
    """With a keeper, one write changes the image of the init containers and that of the app. So a
    new sandbox never runs the migration of one version with the app of another."""
    if not (isinstance(action, ChangeImage) and action.pod.record.stop_first):
        return action
    return replace(action, init_containers=tuple(wanted.delivery.reruns.names))


def actions(wanted: Wanted, rollout_states: RolloutStates) -> Iterator[Action]:
    if wanted.delivery.reruns.containers and wanted.seen.can_change_images:
        for pod in (pod for pod in rollout_states.present if pod.agent):
            yield from _add_containers(wanted, pod)
            yield from _change_images(wanted, pod)


def _add_containers(wanted: Wanted, pod: AssessedPod) -> list[Action]:
    recovery = pod.recovery
    progress = recovery if recovery and recovery.awaits_init else pod.progress
    if progress is None or not progress.awaits_init or pod.image_container_error:
        return []
    target = wanted.known(progress.revision)
    serving = from_history(wanted.memory, progress.previous_revision)
    copies = [
        InitCopy(container_name(progress.id, init.name, back), init.name, image, tuple(command))
        for back, version in ((False, target), (True, serving))
        if (image := _image(wanted, pod, version))
        for init in wanted.delivery.reruns.containers
        if (command := _command_of_image(wanted, init, version.image or image, image)) is not None
    ]
    asked = (each for each in copies if each.name in progress.awaits_init)
    missing = tuple(each for each in asked if pod.image_container(each.name) is None)
    return [AddInitContainers(pod, missing)] if missing else []


def _command_of_image(
    wanted: Wanted, init: InitContainer, ref: str, image: str
) -> list[str] | None:
    """Returns the command from the image. It is empty if the init container has its own command,
    and None until a node has reported the image's."""
    if init.command:
        return []
    config = wanted.images.find(ref, image_digest(image)) or wanted.images.find(ref)
    return config.command(bool(init.args)) if config else None


def _change_images(wanted: Wanted, pod: AssessedPod) -> list[Action]:
    """Gives the init containers the image of the version that the app's container would start."""
    keeper = pod.twin if pod.record.stop_first else None
    if keeper and any(image == keeper.app.image for _, image in pod.init_images):
        return []  # see `with_app_image`
    version = from_history(wanted.memory, pod.committed_revision)
    is_own = program_of(version.revision) == IMAGE_REVISION
    ref, image = pod.first_image if is_own else version.image, _image(wanted, pod, version)
    if not image or not (wanted.release.holds_rollout or ref == wanted.app.image):
        return []  # an earlier release changed only the app's image
    images = {
        name: image
        for name, now in pod.init_images
        if name in wanted.delivery.reruns.names
        if not _is_same(now, image) and not (is_own and now == ref)
    }
    return [ChangeInitImages(pod, images)] if images else []


def _image(wanted: Wanted, pod: AssessedPod, version: Target) -> str:
    """Returns an empty text if the version is not of a followed image."""
    if program_of(version.revision) == IMAGE_REVISION:
        return pod.first_image
    source, app = image_source(version.artifact), pod.twin.app if pod.twin else None
    if source is None and app and app.version.revision == program_of(version.revision):
        return app.image  # a restore has dropped the artifact with the status
    if source is None or not version.image:
        return ""
    by_tag = wanted.seen.digests_are_of_one_platform
    digest = "" if by_tag else image_digest(name_to_pull(source.ref, version.image))
    return with_image_digest(version.image, digest) if digest else version.image


def _is_same(one: str, other: str) -> bool:
    """Compares two images by their digests if possible, because an admission rule may change the
    name."""
    return (image_digest(one) or one) == (image_digest(other) or other)


def _has_program(pod: AssessedPod, target: Target) -> bool:
    running = program_of(pod.committed_revision)
    is_first = running == IMAGE_REVISION and pod.origin == target.image
    return is_first or running == program_of(target.revision)


def _goes_back(wanted: Wanted, target: Target) -> bool:
    """Returns whether the target goes back from a release that has not reached every pod."""
    record = wanted.seen.workload.hold.record
    if record is None:
        return False
    is_stable = wanted.memory.has_stable_program(target.revision)
    return target.image == record.good_image or (is_stable and target.image != record.image)
