"""Decides when an app that stops first gets its whole image, while the twin keeps its sockets.

The image is tried first, so that no app stops for one that cannot start:

1. The upgrade is staged, and a pod on the same node pulls and tries the image. Until that has
   passed, the agent gets no permit.
2. The agent lets the twin keep the sockets, and waits for the image of the app's container.
3. The operator sets it while the app still serves. The kubelet stops the app.

The agent's recovery is 2 and 3 again. The node still has that image, so it needs no check.

The app's pod gets no ephemeral container, because the API server refuses to restore such a pod.
"""

from collections.abc import Iterable
from dataclasses import replace
from datetime import UTC, datetime

import msgspec

from hotupgrade_api.agent_messages import Progress
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.pod_state import FINAL
from hotupgrade_api.restart import Values
from hotupgrade_api.revision import program_of
from hotupgrade_api.twin import ContainerVersion, Role
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.objects.records.image_container import ImageContainer
from hotupgrade_operator.objects.records.inspection import InspectionPod
from hotupgrade_operator.objects.twin_pod import ImageChange, TwinPod
from hotupgrade_operator.release.delivery.hot.whole_image import (
    Image,
    add_check,
    check_for,
    check_name,
    image_of,
    is_wanted,
    last_check,
    unique_name,
)
from hotupgrade_operator.release.delivery.plan_so_far import PlanSoFar
from hotupgrade_operator.release.model.actions import (
    Action,
    ChangeImage,
    CheckImage,
    StartUpgrade,
    TwinAction,
)
from hotupgrade_operator.release.model.image_source import with_image_digest
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.pods.standing import Standing

STATUS_SECONDS = 10.0  # after a change, the container's status may be that of its earlier image


def actions(wanted: Wanted, so_far: PlanSoFar, now: datetime) -> list[TwinAction]:
    memory, target, found = wanted.memory, so_far.target, list[TwinAction]()
    for pod, standing in so_far.standings:
        if pod.twin is None or pod.agent is None or standing is Standing.ABSENT:
            continue
        if change := way_back(pod.twin, pod.agent.recovery, now):
            found.append(ChangeImage(pod, change))
        progress = _needs_image(pod)
        if progress and is_wanted(wanted, so_far, pod, progress.revision):
            by_tag = wanted.seen.digests_are_of_one_platform
            image = image_of(pod, progress.revision, memory, target, by_tag)
            found += _forward(pod, progress, image, now) if image else []
    return found


def reads_settings_itself(wanted: Wanted, pod: PodObservation, target: Target) -> bool:
    """Returns whether the app's container restarts for the target, and so gets today's values."""
    is_release = wanted.release.holds_rollout and target.revision == wanted.target.revision
    return is_release and pod.record.stop_first and _lacks_image(pod, target)


def after_check(wanted: Wanted, command: StartUpgrade) -> list[TwinAction | StartUpgrade]:
    """With new configuration, the check comes first. It makes the kubelet update the pod's volumes,
    which the agent reads as soon as it has the command."""
    pod, given, target = command.pod, command.configuration, command.target
    if not (given and given.values is Values.READ and reads_settings_itself(wanted, pod, target)):
        return [command]
    if check := check_for(pod, command.id):
        return [command] if check.finished_at or check.problem else []
    by_tag = wanted.seen.digests_are_of_one_platform
    if image := image_of(pod, target.revision, wanted.memory, target, by_tag):
        return [*add_check(pod, check_name(image.ref, command.id), image.to_pull)]
    return [command]


def checks_beside(seen: Observation, action: CheckImage) -> bool:
    """Returns whether the check gets a pod. If it has one, that could not tell. It gets a second
    one, without requests, if the node had no room for those of the first."""
    tried = pods_of_check(seen, action.pod.uid, action.name)
    is_possible = action.pod.record.stop_first and seen.stored_images.enabled
    return is_possible and (not tried or (len(tried) == 1 and tried[0].lacks_room))


def pods_of_check(seen: Observation, pod_uid: str, name: str) -> list[InspectionPod]:
    return [e for e in seen.check_pods if (e.checks_for, e.check_name) == (pod_uid, name)]


def has_check_pods(seen: Observation, planned: Iterable[Action]) -> bool:
    return bool(seen.check_pods) or any(isinstance(a, CheckImage) and a.beside for a in planned)


def unused_checks(wanted: Wanted) -> list[str]:
    """Names the check pods to delete. One that has ended keeps its result, and keeps its image on
    the node. One that has expired or was interrupted is created again."""
    pods = {pod.uid: pod for pod in wanted.pods} if wanted.seen.check_pods else {}
    return [
        each.metadata.name
        for each in wanted.seen.check_pods
        if each.has_expired
        or each.is_interrupted
        or not _needs_check(wanted, pods.get(each.checks_for), each.check_name)
    ]


def _needs_check(wanted: Wanted, pod: PodObservation | None, name: str) -> bool:
    if pod is None:
        return False
    if pod.is_stopping_first:
        return True
    # After an undo, a restart may bring the pod's first image back.
    if not name.startswith(check_name(wanted.followed_image or pod.first_image, "")):
        return False
    is_due = wanted.release.holds_rollout and not wanted.is_rejected
    return not wanted.is_accepted or (is_due and _lacks_image(pod, wanted.target))


def _lacks_image(pod: PodObservation, target: Target) -> bool:
    return pod.twin is not None and pod.twin.app.version.revision != program_of(target.revision)


def is_checked(wanted: Wanted, pod: PodObservation, so_far: PlanSoFar) -> bool:
    """A pod may stop if its upgrade needs no other image, or that has passed its check."""
    if (progress := _needs_image(pod)) is None:
        return True
    # By its tag, because the nodes of other platforms report other digests.
    image = image_of(pod, progress.revision, wanted.memory, so_far.target, by_tag=True)
    check = _check(pod, progress, image)
    return check is not None and check.passed


def _check(pod: PodObservation, progress: Progress, image: Image | None) -> ImageContainer | None:
    """Returns the upgrade's own check, or the one that resolved its tag if that has just passed."""
    own = check_for(pod, progress.id)
    if own or image is None:
        return own
    last = last_check(pod, image, progress.id, datetime.fromtimestamp(progress.started_at, UTC))
    return last if last and last.passed else None


def way_back(twin: TwinPod, recovery: Progress | None, now: datetime) -> ImageChange | None:
    """Returns the change to the image that the agent waits for after a failure, if it does."""
    if recovery is None or recovery.awaits is None or twin.app.version.upgrade == recovery.id:
        return None
    known = {twin.changes.last_revision: twin.changes.last_image}
    name = (known | {twin.app.version.revision: _present(twin)}).get(program_of(recovery.revision))
    return _change(twin, recovery, Image(name, image_digest(name)), now) if name else None


def start_problem(pod: PodObservation, now: datetime) -> str:
    """Returns why the app's container cannot start with its upgrade's image, if that is sure."""
    progress, twin = pod.progress, pod.twin
    if twin is None or progress is None or progress.stop_first is None:
        return ""
    app = twin.app
    if app.version.upgrade != progress.id:
        check = check_for(pod, progress.id)
        return f"the image cannot start: {check.problem}" if check and check.cannot_start else ""
    is_down = progress.awaits is not None and app.cannot_start
    if is_down and seconds_since(twin.changes.at, now) >= STATUS_SECONDS:
        return f"container {app.name} cannot start: {app.status.reason}"
    return ""


def _needs_image(pod: PodObservation) -> Progress | None:
    """Returns the pod's upgrade if that stops first, and has not got its image yet."""
    progress = pod.progress
    if pod.twin is None or progress is None or not progress.stop_first or progress.state in FINAL:
        return None
    has = pod.twin.app.version
    is_other = has.revision != program_of(progress.revision) or progress.awaits is not None
    return progress if is_other and has.upgrade != progress.id else None


def _forward(
    pod: PodObservation, progress: Progress, image: Image, now: datetime
) -> list[TwinAction]:
    check = _check(pod, progress, image)
    if check is None:
        return add_check(pod, check_name(image.ref, progress.id), image.to_pull)
    digest = image.digest or image_digest(check.image)
    if pod.twin is None or progress.awaits is None or not (check.passed and digest):
        return []
    return [ChangeImage(pod, _change(pod.twin, progress, Image(image.ref, digest), now))]


def _change(twin: TwinPod, progress: Progress, image: Image, now: datetime) -> ImageChange:
    """The kubelet's back-off would begin after the stop, so the name is one that it does not know.
    The pod may well become unready, so its readiness says nothing about the cluster."""
    name = image.to_pull
    if twin.has_had(name, now):
        name = unique_name(image.ref, image.digest, progress.id)
    version = ContainerVersion(revision=program_of(progress.revision), upgrade=progress.id)
    change, has = twin.change(Role.APP, name, version, now), twin.app.version.revision
    changes = msgspec.structs.replace(change.changes, ready_since="")
    if has == program_of(progress.previous_revision):
        changes = msgspec.structs.replace(changes, last_image=_present(twin), last_revision=has)
    return replace(change, changes=changes)


def _present(twin: TwinPod) -> str:
    """Returns the image of the app's container, with its digest."""
    return with_image_digest(twin.app.image, image_digest(twin.app.image) or twin.first_digest)
