"""Decides when each container of a pod gets the new image, while the other one serves.

The twin, and then the app's container, get the image that the pod's agent waits for.
hotupgrade_api/twin.py has the order. To the rest of the plan, this is one upgrade of the pod.

An app that stops first never runs in the twin, which is only its keeper. The image is tried first,
so that no app stops for one that cannot start:

1. The upgrade is staged, and a pod on the same node pulls and tries the image: image_check.py.
   Until that has passed, the agent gets no permit.
2. The agent lets the twin keep the sockets, and waits for the image of the app's container.
3. The operator sets it while the app still serves. The kubelet stops the app.

The agent's recovery is 2 and 3 again. The node still has that image, so it needs no check.
"""

from dataclasses import replace
from datetime import datetime

import msgspec

from hotupgrade_api.agent_messages import AgentStatus, Progress
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.pod_state import FINAL
from hotupgrade_api.restart import Values
from hotupgrade_api.revision import program_of
from hotupgrade_api.twin import ContainerVersion, Part, Role
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.objects.twin_pod import ImageChange, TwinPod
from hotupgrade_operator.release.delivery.hot import image_check
from hotupgrade_operator.release.delivery.hot.image_check import Image, add_check, check_name
from hotupgrade_operator.release.delivery.partial_plan import PartialPlan
from hotupgrade_operator.release.model.actions import (
    Action,
    ChangeImage,
    RequestCpu,
    StartUpgrade,
    TwinAction,
)
from hotupgrade_operator.release.model.image_source import (
    image_source,
    is_of_repository,
    with_image_digest,
)
from hotupgrade_operator.release.model.observation import PodObservation
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import AssessedPod, Wanted
from hotupgrade_operator.release.pods.rollout_state import stable_target

# Before the app leaves its twin: an image that has passed once fails only by accident.
MAX_CHECKS = 3
FIRST_CHANGE_SECONDS = 30.0  # the longest wait for the first pod, whose node may be gone
STATUS_SECONDS = 10.0  # after a change, the container's status may be that of its earlier image


def actions(wanted: Wanted, partial_plan: PartialPlan) -> list[TwinAction]:
    """Changes an image in each pod whose agent waits for one, and resets the idle twins."""
    pods = [(pod, pod.twin) for pod in partial_plan.rollout_states.present if pod.twin]
    found, free = list[TwinAction](), _allowed_twin_restarts([twin for _, twin in pods], wanted.now)
    for pod, twin in pods:
        if change := recovery_change(twin, pod.recovery, wanted.now):
            found.append(ChangeImage(pod, change))
        planned = _upgrade_actions(wanted, partial_plan.target, pod, twin)
        restarts = sum(isinstance(e, ChangeImage) and e.change.role is Role.TWIN for e in planned)
        if restarts <= free:
            found += planned
            free -= restarts
    begins = {each.pod.name for each in partial_plan.actions if isinstance(each, StartUpgrade)}
    idle = ((pod, twin) for pod, twin in pods if pod.name not in begins)
    return found + [each for pod, twin in idle for each in _reset_idle_twin(pod, twin, wanted.now)]


def order_after_check(wanted: Wanted, command: Action) -> list[Action]:
    """Orders an upgrade command and the check of its image. Usually the command comes first,
    because the agent asks for each image. But with new configuration, the check comes first: it
    makes the kubelet update the pod's volumes, which the agent reads as soon as it has the
    command."""
    if not isinstance(command, StartUpgrade):
        return [command]
    pod, configuration, target = command.pod, command.configuration, command.target
    if not (
        configuration
        and configuration.values is Values.READ
        and reads_settings_itself(wanted, pod, target)
    ):
        return [command]
    if check := image_check.check_for(pod, command.id):
        return [command] if check.finished_at or check.problem else []
    image = _image_of(wanted, pod, target.revision)
    checks = add_check(pod, check_name(image.ref, command.id), image.to_pull)
    return [*checks] if image.ref else [command]


def reads_settings_itself(wanted: Wanted, pod: PodObservation, target: Target) -> bool:
    """Returns whether the app's container restarts for the target, and so gets the current
    values."""
    is_release = wanted.release.holds_rollout and target.revision == wanted.target.revision
    return is_release and pod.record.stop_first and image_check.has_other_image(pod, target)


def is_checked(wanted: Wanted, pod: PodObservation) -> bool:
    """A pod may stop if its upgrade needs no other image, or if that image has passed its check."""
    if (progress := _needs_image(pod)) is None:
        return True
    # The image is named by its tag, because the nodes of other platforms report other digests.
    image = _image_of(wanted, pod, progress.revision, by_tag=True)
    check = image_check.last_check(pod, progress, image, wanted.now)
    return check is not None and check.passed


def start_problem(wanted: Wanted, pod: PodObservation) -> str:
    """Returns why no container of the pod can start with the target's image, if that is sure."""
    progress, twin = pod.progress, pod.twin
    if twin is None or progress is None or not (pod.stop or progress.awaits is Role.TWIN):
        return ""
    container = twin.app if pod.stop else twin.twin
    if container.version.upgrade != progress.id:
        source = image_source(wanted.target.artifact)
        image = Image(wanted.target.image, image_digest(source.ref) if source else "")
        check = image_check.last_check(pod, progress, image, wanted.now)
        return f"the image cannot start: {check.problem}" if check and check.cannot_start else ""
    is_recent = seconds_since(twin.changes.at, wanted.now) < STATUS_SECONDS
    is_unsure = is_recent and (pod.stop or _was_down_before(twin))
    is_down = progress.awaits and container.cannot_start and not is_unsure
    return f"container {container.name} cannot start: {container.status.reason}" if is_down else ""


def recovery_change(twin: TwinPod, recovery: Progress | None, now: datetime) -> ImageChange | None:
    """Returns the change to the image that the agent waits for after a failure, if it does."""
    if recovery is None or recovery.awaits is None or twin.app.version.upgrade == recovery.id:
        return None
    known = {twin.changes.last_revision: twin.changes.last_image}
    name = (known | {twin.app.version.revision: _current_image(twin)}).get(
        program_of(recovery.revision)
    )
    return _stopping_change(twin, recovery, Image(name, image_digest(name)), now) if name else None


def return_change(twin: TwinPod, progress: Progress, now: datetime) -> ImageChange | None:
    """Returns the change of the app's container once the app runs in the twin, and else None."""
    image = twin.changes.next_image
    if not image or twin.app.version.upgrade == progress.id or twin.back_off_left(image, now):
        return None
    return twin.change(Role.APP, image, twin.twin.version, now)


def cpu_requests_to_restore(twin: TwinPod, agent: AgentStatus) -> dict[str, int]:
    """Returns a new pod's CPU requests by container, unless the pod has them or must still wait."""
    is_due = twin.twin.millicores > twin.idle_millicores and _is_between_upgrades(agent)
    return _requests(twin, twin.idle_millicores) if is_due else {}


def _needs_image(pod: PodObservation) -> Progress | None:
    """Returns the pod's upgrade if it has not got its image yet. An upgrade that stops first needs
    the check before its agent asks for the image."""
    progress = pod.open_upgrade if pod.stop else pod.progress
    if pod.twin is None or progress is None:
        return None
    has = pod.twin.of(progress.awaits or Role.APP).version
    is_due = progress.awaits or (pod.stop and has.revision != program_of(progress.revision))
    return progress if is_due and has.upgrade != progress.id else None


def _image_of(wanted: Wanted, pod: PodObservation, revision: str, *, by_tag: bool = False) -> Image:
    """Returns the revision's image. Its `ref` is empty if the revision is not that of a followed
    image."""
    if program_of(revision) == IMAGE_REVISION:
        return Image(pod.first_image, image_digest(pod.first_image) or pod.image_digest)
    known = wanted.known(revision)
    if (source := image_source(known.artifact)) is None:
        return Image("", "")
    by_tag = by_tag or wanted.seen.digests_are_of_one_platform
    return Image(known.image, image_digest(known.image if by_tag else source.ref))


def _is_wanted(wanted: Wanted, target: Target, pod: AssessedPod, revision: str) -> bool:
    """Returns whether the pod may get the image of this revision. The target stays until the
    template's next image is resolved. But the chart's policy refuses an image that nothing names
    any longer, and that refusal would make the next release fall back to a rolling update."""
    present = wanted.seen.workload.app(pod.record.container).image
    is_target = revision == target.revision and target.image in ("", present)
    return is_target or revision == stable_target(wanted.memory, pod).revision


def _allowed_twin_restarts(twins: list[TwinPod], now: datetime) -> int:
    """Returns how many twins may restart now. Only one restarts until a pod has shown that it stays
    ready meanwhile, because Kubernetes does not promise that."""
    if any(each.stayed_ready for each in twins):
        return len(twins)
    pending = (each.changes.at for each in twins if each.changes.at and not each.has_restarted)
    return 0 if any(seconds_since(at, now) < FIRST_CHANGE_SECONDS for at in pending) else 1


def _upgrade_actions(
    wanted: Wanted, target: Target, pod: AssessedPod, twin: TwinPod
) -> list[TwinAction]:
    """Checks the image of the pod's upgrade, and then gives it to the container that needs it."""
    if (progress := _needs_image(pod)) is None:
        return []
    if progress.awaits is Role.APP and not pod.stop:
        return _return_actions(pod, twin, progress, wanted.now)
    image = _image_of(wanted, pod, progress.revision)
    if not (image.ref and _is_wanted(wanted, target, pod, progress.revision)):
        return []
    if (check := image_check.last_check(pod, progress, image, wanted.now)) is None:
        return add_check(pod, check_name(image.ref, progress.id), image.to_pull)
    image = Image(image.ref, image.digest or image_digest(check.image))
    if not (progress.awaits and check.passed and image.digest):
        return []
    if pod.stop:
        return [ChangeImage(pod, _stopping_change(twin, progress, image, wanted.now))]
    unique = image_check.unique_name(image.ref, image.digest, progress.id)
    version = ContainerVersion(revision=program_of(progress.revision), upgrade=progress.id)
    # With its present name, the app's container would not restart.
    next_image = unique if image.to_pull == twin.app.image else image.to_pull
    change = twin.change(Role.TWIN, unique, version, wanted.now, next_image)
    return [ChangeImage(pod, change), *_split_cpu(pod, twin)]


def _return_actions(
    pod: AssessedPod, twin: TwinPod, progress: Progress, now: datetime
) -> list[TwinAction]:
    if (change := return_change(twin, progress, now)) is None:
        return []
    # The kubelet then needs the registry, even for a cached image.
    if change.container.pulls_always:
        for number in range(MAX_CHECKS):
            name = check_name(change.image, f"{progress.id} {Role.APP} {number}")
            if (check := pod.image_container(name)) is None:
                return add_check(pod, name, change.image)
            if check.passed or not check.finished_at:
                return [ChangeImage(pod, change)] if check.passed else []
        return []  # the agent gives up
    return [ChangeImage(pod, change)]


def _stopping_change(twin: TwinPod, progress: Progress, image: Image, now: datetime) -> ImageChange:
    """Returns the image change for an app that stops first. It uses an image name that the kubelet
    does not know, because a back-off for a known name would delay the start after the stop. The pod
    is expected to become unready, so its readiness is not taken as evidence about the cluster."""
    name = image.to_pull
    if twin.has_had(name, now):
        name = image_check.unique_name(image.ref, image.digest, progress.id)
    version = ContainerVersion(revision=program_of(progress.revision), upgrade=progress.id)
    change, has = twin.change(Role.APP, name, version, now), twin.app.version.revision
    changes = msgspec.structs.replace(change.changes, ready_since="")
    if has == program_of(progress.previous_revision):
        changes = msgspec.structs.replace(
            changes, last_image=_current_image(twin), last_revision=has
        )
    return replace(change, changes=changes)


def _current_image(twin: TwinPod) -> str:
    """Returns the image of the app's container, with its digest."""
    return with_image_digest(twin.app.image, image_digest(twin.app.image) or twin.first_digest)


def _was_down_before(pod: TwinPod) -> bool:
    """Returns whether the twin's failure may be from before its change, as after a kill. Any other
    failure counts at once, because the pod is unready until the twin runs."""
    status, changes = pod.twin.status, pod.changes
    was_down = not changes.ready_since or status.reason == "CrashLoopBackOff"
    return was_down and status.restart_count == changes.restarts


def _split_cpu(pod: PodObservation, twin: TwinPod) -> list[RequestCpu]:
    """Without a request, the twin gets almost no CPU while the app starts in its own container."""
    half = (twin.app.millicores + twin.twin.millicores) // 2
    if twin.twin.millicores >= half or twin.app.notices_cpu_request:
        return []
    return [RequestCpu(pod, _requests(twin, half))]


def _requests(twin: TwinPod, twin_millicores: int) -> dict[str, int]:
    total = twin.app.millicores + twin.twin.millicores
    return {twin.app.name: total - twin_millicores, twin.twin.name: twin_millicores}


def _reset_idle_twin(pod: PodObservation, twin: TwinPod, now: datetime) -> list[TwinAction]:
    """Between upgrades, a twin has almost no CPU request, and the image of the app's container. So
    the twin gives its CPU back, and gets that image after a rollback. Neither applies to a
    keeper."""
    agent = pod.agent
    if agent is None or pod.record.stop_first or not _is_between_upgrades(agent):
        return []
    cpu = cpu_requests_to_restore(twin, agent)
    actions: list[TwinAction] = [RequestCpu(pod, cpu)] if cpu else []
    app, last = twin.app, agent.progress.id if agent.progress else ""
    if twin.twin.version.revision == app.version.revision or twin.became_unready:
        return actions
    digest = image_digest(app.image) or twin.first_digest
    image = image_check.unique_name(app.image, digest, last + Role.TWIN)
    if not image_digest(app.image) and not is_of_repository(app.status.image_id, app.image):
        # The node may know the digest only by another name.
        name = check_name(app.image, last)
        if (check := pod.image_container(name)) is None:
            return [*actions, *add_check(pod, name, image)]
        if not check.passed:
            return actions
    version = ContainerVersion(revision=app.version.revision)
    return [*actions, ChangeImage(pod, twin.change(Role.TWIN, image, version, now))]


def _is_between_upgrades(agent: AgentStatus) -> bool:
    """Returns whether the app runs in its own container, and the twin is idle or down."""
    both, progress = agent.launchers, agent.progress
    is_upgrading = agent.recovery or (progress and progress.state not in FINAL)
    if both is None or both.app is None or is_upgrading:
        return False
    return both.app.part is Part.ALONE and (both.twin is None or both.twin.part is Part.IDLE)
