"""Decides when a pod's containers get the whole new image, while the other container serves.

The twin, and then the app's container, get the image that the pod's agent waits for.
hotupgrade_api/twin.py has the order. To the rest of the plan, this is one upgrade of the pod.

An app that stops first never runs in the twin: keeper.py changes its image.
"""

from dataclasses import replace
from datetime import datetime

from hotupgrade_api.agent_messages import AgentStatus, FailureReason, Progress
from hotupgrade_api.artifact import OciSource
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.image_status import ResolvedImage
from hotupgrade_api.pod_state import FINAL
from hotupgrade_api.revision import program_of
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_api.twin import ContainerVersion, Part, Role
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.objects.twin_pod import ImageChange, TwinPod
from hotupgrade_operator.release.delivery.checks.table import image_obstacle
from hotupgrade_operator.release.delivery.hot import keeper, whole_image
from hotupgrade_operator.release.delivery.hot.image_comparison import no_digest
from hotupgrade_operator.release.delivery.hot.whole_image import Image
from hotupgrade_operator.release.delivery.plan_so_far import PlanSoFar
from hotupgrade_operator.release.model.actions import (
    Action,
    ChangeImage,
    CheckImage,
    RequestCpu,
    StartUpgrade,
    TwinAction,
)
from hotupgrade_operator.release.model.causes import NO_CAUSE
from hotupgrade_operator.release.model.image_source import (
    image_source,
    is_of_repository,
    is_resolved,
    name_with_digest,
    with_image_digest,
)
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.resolution import (
    ImageCheck,
    Resolution,
    Resolved,
    Unresolved,
    pulling,
    unavailable,
)
from hotupgrade_operator.release.model.revisions import Target
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted
from hotupgrade_operator.release.pods.standing import Standing

MOST_CHECKS = 3  # before the return: an image that has passed once fails only by accident
FIRST_CHANGE_SECONDS = 30.0  # the other pods wait no longer for the first one: its node may be gone


def resolve(
    seen: Observation, release: Release, spec: HotUpgradeSpec, source: OciSource
) -> Resolution:
    """An image that cannot start is accepted, and then fails in a pod as any bad version does."""
    known, ref = seen.memory.image, source.ref
    if is_resolved(source, known) and known.refused:
        return Resolved(known)
    if release.holds_rollout and (obstacle := image_obstacle(spec, seen.pods)):
        return Resolved(obstacle.written_to(ResolvedImage(ref=ref, image=ref)))
    tried = (each for pod in seen.pods for each in whole_image.checks_of(pod, ref)[-1:])
    cannot_start = release.holds_rollout and any(each.cannot_start for each in tried)
    if is_resolved(source, known):
        return Resolved(known, cannot_start=cannot_start)
    # A tag may have moved since an earlier upgrade to it.
    name = whole_image.check_name(ref, f"{seen.uid} {seen.generation} {seen.memory.attempt}")
    found = [c for pod in seen.pods if not pod.terminating and (c := pod.image_container(name))]
    ended = next((each for each in found if each.finished_at or each.cannot_start), None)
    if ended is None:
        why = next((each.problem for each in found if each.problem), "")
        waits = unavailable(ref, why) if why else pulling(seen, ref)
        return replace(waits, check=ImageCheck(name, ref, "", whole=True))
    pinned = name_with_digest(ref, ended.image)
    refused = NO_CAUSE if pinned or ended.cannot_start else no_digest(ref)
    image = refused.written_to(ResolvedImage(ref=ref, image=pinned or ref))
    return Resolved(image, cannot_start=cannot_start)


def prepare(wanted: Wanted, target: Target, commands: list[Action]) -> list[Action]:
    """No image comes before the command: the agent asks for each."""
    found = list[Action]()
    for each in commands:
        found += keeper.after_check(wanted, each) if isinstance(each, StartUpgrade) else [each]
    return found


def actions(wanted: Wanted, so_far: PlanSoFar, now: datetime) -> list[Action]:
    return [
        *_check_image(wanted),
        *_change_images(wanted, so_far, now),
        *keeper.actions(wanted, so_far, now),
        *_restore(so_far, now),
    ]


def failure(wanted: Wanted, pod: AssessedPod, now: datetime) -> tuple[FailureReason, str] | None:
    why = _start_problem(pod, wanted.target, now) or keeper.start_problem(pod, now)
    return (FailureReason.START_FAILED, why) if why else None


def return_change(twin: TwinPod, progress: Progress, now: datetime) -> ImageChange | None:
    """Returns the change of the app's container once the app runs in the twin, and else None."""
    image = twin.changes.next_image
    if not image or twin.app.version.upgrade == progress.id or twin.back_off_left(image, now):
        return None
    return twin.change(Role.APP, image, twin.twin.version, now)


def cpu_to_give_back(twin: TwinPod, agent: AgentStatus) -> dict[str, int]:
    """Returns a new pod's CPU requests by container, unless the pod has them or must still wait."""
    is_due = twin.twin.millicores > twin.idle_millicores and _is_at_rest(agent)
    return _requests(twin, twin.idle_millicores) if is_due else {}


def _check_image(wanted: Wanted) -> list[CheckImage]:
    """Resolves the tag: in one pod, or with earlyStart in all, which then need no other check."""
    check = wanted.resolution.check if isinstance(wanted.resolution, Unresolved) else None
    if check is None or not check.whole:
        return []
    pods = [pod for pod in wanted.pods if pod.twin and pod.runs and pod.is_live]
    able = [p for p in pods if not (p.image_container(check.container) or p.image_container_error)]
    if wanted.spec.strategy.early_start is None:
        is_begun = any(pod.image_container(check.container) for pod in pods)
        able = [] if is_begun else sorted(able, key=lambda pod: not pod.responds)[:1]
    return [CheckImage(pod, check.container, check.ref) for pod in able]


def _change_images(wanted: Wanted, so_far: PlanSoFar, now: datetime) -> list[TwinAction]:
    """Changes an image in each pod whose agent waits for one."""
    memory, target = wanted.memory, so_far.target
    pods = [pod for pod, where in so_far.standings if pod.twin and where is not Standing.ABSENT]
    waiting = [(pod, progress) for pod in pods if (progress := _awaited(pod))]
    if not waiting:
        return []
    actions, free = list[TwinAction](), _free_changes(pods, now)
    by_tag = wanted.seen.digests_are_of_one_platform
    for pod, progress in waiting:
        if progress.awaits is Role.APP:
            actions += _to_app(pod, progress, now)
            continue
        image = whole_image.image_of(pod, progress.revision, memory, target, by_tag)
        if image and whole_image.is_wanted(wanted, so_far, pod, progress.revision):
            planned = _to_twin(pod, progress, image, now)
            if not any(isinstance(each, ChangeImage) for each in planned):
                actions += planned
            elif free > 0:
                actions += planned
                free -= 1
    return actions


def _start_problem(pod: PodObservation, target: Target, now: datetime) -> str:
    """Returns why no container of the pod can start with the target's image, if that is sure."""
    progress = pod.progress
    if pod.twin is None or progress is None or progress.awaits is not Role.TWIN:
        return ""
    twin = pod.twin.twin
    if twin.version.upgrade == progress.id:
        why = f"container {twin.name} cannot start: {twin.status.reason}"
        return why if twin.cannot_start and not _may_be_of_last_image(pod.twin, now) else ""
    source = image_source(target.artifact)
    check = whole_image.last_check(
        pod, Image(target.image, image_digest(source.ref) if source else ""), progress.id, now
    )
    return f"the image cannot start: {check.problem}" if check and check.cannot_start else ""


def _may_be_of_last_image(pod: TwinPod, now: datetime) -> bool:
    """Returns whether the twin's failure may be from before its change, as after a kill. Any other
    failure counts at once, because the pod is unready until the twin runs."""
    status, changes = pod.twin.status, pod.changes
    if status.restart_count != changes.restarts:
        return False
    was_down = not changes.ready_since or status.reason == "CrashLoopBackOff"
    return was_down and seconds_since(changes.at, now) < keeper.STATUS_SECONDS


def _restore(so_far: PlanSoFar, now: datetime) -> list[TwinAction]:
    """Between upgrades, a twin has almost no CPU request, and the image of the app's container."""
    pods = [pod for pod, where in so_far.standings if pod.twin and where is not Standing.ABSENT]
    begins = {a.pod.name for a in so_far.actions if isinstance(a, StartUpgrade)} if pods else ()
    return [each for pod in pods if pod.name not in begins for each in _restored(pod, now)]


def _awaited(pod: PodObservation) -> Progress | None:
    progress = pod.progress
    if progress is None or progress.awaits is None or progress.stop_first or pod.twin is None:
        return None
    return None if pod.twin.of(progress.awaits).version.upgrade == progress.id else progress


def _free_changes(pods: list[AssessedPod], now: datetime) -> int:
    """Returns how many twins may restart now. One goes first until a pod has shown that it stays
    ready: Kubernetes does not promise that."""
    twins = [pod.twin for pod in pods if pod.twin]
    if any(each.stayed_ready for each in twins):
        return len(twins)
    pending = (each.changes.at for each in twins if each.changes.at and not each.has_restarted)
    return 0 if any(seconds_since(at, now) < FIRST_CHANGE_SECONDS for at in pending) else 1


def _to_twin(
    pod: PodObservation, progress: Progress, image: Image, now: datetime
) -> list[TwinAction]:
    check, twin = whole_image.last_check(pod, image, progress.id, now), pod.twin
    if check is None:
        return whole_image.add_check(
            pod, whole_image.check_name(image.ref, progress.id), image.to_pull
        )
    digest = image.digest or image_digest(check.image)
    if twin is None or not (check.passed and digest):
        return []
    unique = whole_image.unique_name(image.ref, digest, progress.id)
    final = with_image_digest(image.ref, digest)
    version = ContainerVersion(revision=program_of(progress.revision), upgrade=progress.id)
    # With its present name, the app's container would not restart.
    next_image = unique if final == twin.app.image else final
    change = twin.change(Role.TWIN, unique, version, now, next_image)
    return [ChangeImage(pod, change), *_split_cpu(pod, twin)]


def _to_app(pod: PodObservation, progress: Progress, now: datetime) -> list[TwinAction]:
    change = return_change(pod.twin, progress, now) if pod.twin else None
    if change is None:
        return []
    if change.container.pulls_always:  # so it needs the registry, although the node has the image
        for number in range(MOST_CHECKS):
            name = whole_image.check_name(change.image, f"{progress.id} {Role.APP} {number}")
            if (check := pod.image_container(name)) is None:
                return whole_image.add_check(pod, name, change.image)
            if check.passed or not check.finished_at:
                return [ChangeImage(pod, change)] if check.passed else []
        return []  # the agent gives up
    return [ChangeImage(pod, change)]


def _split_cpu(pod: PodObservation, twin: TwinPod) -> list[RequestCpu]:
    """Without a request, the twin gets almost no CPU while the app starts in its own container."""
    half = (twin.app.millicores + twin.twin.millicores) // 2
    if twin.twin.millicores >= half or twin.app.notices_cpu_request:
        return []
    return [RequestCpu(pod, _requests(twin, half))]


def _requests(twin: TwinPod, of_twin: int) -> dict[str, int]:
    total = twin.app.millicores + twin.twin.millicores
    return {twin.app.name: total - of_twin, twin.twin.name: of_twin}


def _restored(pod: PodObservation, now: datetime) -> list[TwinAction]:
    """The twin gives its CPU back. After a rollback, it gets the image of the app's container. A
    keeper has neither."""
    twin, agent = pod.twin, pod.agent
    if twin is None or agent is None or pod.record.stop_first or not _is_at_rest(agent):
        return []
    cpu = cpu_to_give_back(twin, agent)
    actions: list[TwinAction] = [RequestCpu(pod, cpu)] if cpu else []
    app, last = twin.app, agent.progress.id if agent.progress else ""
    if twin.twin.version.revision == app.version.revision or twin.became_unready:
        return actions
    digest = image_digest(app.image) or twin.first_digest
    image = whole_image.unique_name(app.image, digest, last + Role.TWIN)
    if not image_digest(app.image) and not is_of_repository(app.status.image_id, app.image):
        # The node may know the digest only by another name.
        name = whole_image.check_name(app.image, last)
        if (check := pod.image_container(name)) is None:
            return [*actions, *whole_image.add_check(pod, name, image)]
        if not check.passed:
            return actions
    version = ContainerVersion(revision=app.version.revision)
    return [*actions, ChangeImage(pod, twin.change(Role.TWIN, image, version, now))]


def _is_at_rest(agent: AgentStatus) -> bool:
    """Returns whether the app runs in its own container, and the twin is idle or down."""
    both, progress = agent.launchers, agent.progress
    is_upgrading = agent.recovery or (progress and progress.state not in FINAL)
    if both is None or both.app is None or is_upgrading:
        return False
    return both.app.part is Part.ALONE and (both.twin is None or both.twin.part is Part.IDLE)
