"""The twin between upgrades: it has almost no CPU request, and the image of the app's container."""

from collections.abc import Iterable
from datetime import datetime

from hotupgrade_api.agent_messages import FINAL, AgentStatus
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.twin import ContainerVersion, Part, Role
from hotupgrade_operator.kube.twin_pod import TwinPod
from hotupgrade_operator.model.actions import (
    Action,
    ChangeImage,
    RequestCpu,
    StartUpgrade,
    TwinAction,
)
from hotupgrade_operator.model.image_checks import add_check, check_name, unique_name
from hotupgrade_operator.model.image_source import is_of_repository
from hotupgrade_operator.model.observation import PodObservation
from hotupgrade_operator.model.standing import Standing, Standings


def restore(actions: Iterable[Action], standings: Standings, now: datetime) -> list[TwinAction]:
    """For each pod without an upgrade. actions: of this plan."""
    pods = [pod for pod, where in standings if pod.twin and where is not Standing.ABSENT]
    begins = {each.pod.name for each in actions if isinstance(each, StartUpgrade)} if pods else ()
    return [each for pod in pods if pod.name not in begins for each in _restored(pod, now)]


def cpu_to_give_back(twin: TwinPod, agent: AgentStatus) -> dict[str, int]:
    """The CPU requests of a new pod, by container; empty if it has them, or cannot get them yet."""
    is_due = twin.twin.millicores > twin.idle_millicores and _is_at_rest(agent)
    return _requests(twin, twin.idle_millicores) if is_due else {}


def split_cpu(pod: PodObservation, twin: TwinPod) -> list[RequestCpu]:
    """Without a request, the twin gets almost no CPU while the app starts in its own container."""
    half = (twin.app.millicores + twin.twin.millicores) // 2
    if twin.twin.millicores >= half or twin.app.notices_cpu_request:
        return []
    return [RequestCpu(pod, _requests(twin, half))]


def _requests(twin: TwinPod, of_twin: int) -> dict[str, int]:
    total = twin.app.millicores + twin.twin.millicores
    return {twin.app.name: total - of_twin, twin.twin.name: of_twin}


def _restored(pod: PodObservation, now: datetime) -> list[TwinAction]:
    """The twin gives its CPU back. After a rollback, it gets the image of the app's container."""
    twin, agent = pod.twin, pod.agent
    if twin is None or agent is None or not _is_at_rest(agent):
        return []
    cpu = cpu_to_give_back(twin, agent)
    actions: list[TwinAction] = [RequestCpu(pod, cpu)] if cpu else []
    app, last = twin.app, agent.progress.id if agent.progress else ""
    if twin.twin.version.revision == app.version.revision or twin.became_unready:
        return actions
    digest = image_digest(app.image) or twin.first_digest
    image = unique_name(app.image, digest, last + Role.TWIN)
    if not image_digest(app.image) and not is_of_repository(app.status.image_id, app.image):
        name = check_name(app.image, last)  # the node may know the digest only by another name
        if (check := pod.image_container(name)) is None:
            return [*actions, *add_check(pod, name, image)]
        if not check.passed:
            return actions
    version = ContainerVersion(revision=app.version.revision)
    return [*actions, ChangeImage(pod, twin.change(Role.TWIN, image, version, now))]


def _is_at_rest(agent: AgentStatus) -> bool:
    """Whether the app runs in its own container, and the twin is idle or down."""
    both, progress = agent.launchers, agent.progress
    if both is None or both.app is None or (progress and progress.state not in FINAL):
        return False
    return both.app.part is Part.ALONE and (both.twin is None or both.twin.part is Part.IDLE)
