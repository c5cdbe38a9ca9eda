"""Checks running pods, so that no release waits for a pod that cannot be upgraded hot.

Each check returns why the pod cannot be upgraded hot, or "".
"""

from collections.abc import Collection, Iterable, Mapping

from hotupgrade_api.artifact import is_whole_image
from hotupgrade_api.handoff import Handoff, HandoffResources
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.launcher_status import Mode, ProcessGeneration, ProcessState
from hotupgrade_api.resource_status import PreflightLevel
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_api.strategy import StrategyType
from hotupgrade_operator.objects.records.image_container import NO_PERMISSION, reader_name
from hotupgrade_operator.release.delivery.checks.overlap_checks import MUST_STOP
from hotupgrade_operator.release.model.causes import NO_CAUSE, Cause, CauseId
from hotupgrade_operator.release.model.image_source import image_source
from hotupgrade_operator.release.model.observation import Observation, PodObservation
from hotupgrade_operator.release.model.revisions import STABLE
from hotupgrade_operator.release.model.wanted import AssessedPod
from hotupgrade_operator.release.pods import rollout_state, room

MAY_NOT_UPGRADE = "the operator may not upgrade running pods"
CREATED_BEFORE = "it was created before scope Image was set; a new pod gets one"
MORE_MEMORY = "raise the limit, or set spec.handoff.resources to Resize or Ignore"
NO_HOT_RESTART = "it cannot restart hot"
# The limit for a pod's ephemeral containers. Kubernetes never removes one, and their results share
# 12 KiB.
MAX_CONTAINERS = 100
MAX_IMAGES = 10  # per pod: the kubelet removes no image that a pod's container has used
CONSEQUENCE = "during a probe, the old version may answer in place of the new one"
SET_FALSE = "set spec.handoff.callsItself to false if the probe needs no such call"


def no_launcher(_: HotUpgradeSpec, pod: PodObservation) -> str:
    return f"{pod.name} has no launcher"


def no_hot_restart(spec: HotUpgradeSpec, pod: AssessedPod) -> str:
    return not_capable(spec, pod) if pod.incapable_reason.startswith(NO_HOT_RESTART) else ""


def old_values(_: HotUpgradeSpec, pod: AssessedPod) -> str:
    return pod.stale_values_reason and f"{pod.name}: {pod.stale_values_reason}"


def outdated(spec: HotUpgradeSpec, pod: AssessedPod) -> str:
    """Finds a pod whose agent is hot capable, but which lacks something that the spec asks for."""
    return not_capable(spec, pod) if pod.incapable_reason else ""


def not_capable(_: HotUpgradeSpec, pod: AssessedPod) -> str:
    return f"{pod.name}: {pod.reason}"


def no_response(_: HotUpgradeSpec, pod: AssessedPod) -> str:
    why = pod.reason
    if pod.lacks_image:
        why = f"its container cannot restart, because the node cannot pull {pod.first_image}"
    return f"{pod.name} does not respond: {why}" if pod.needs_replacement else ""


def no_memory(spec: HotUpgradeSpec, pod: AssessedPod) -> str:
    if not room.lacks_memory(pod, spec):
        return ""
    # The message has no figures, because they change all the time. The preflight check reports
    # them.
    text = f"{pod.name}: its memory limit leaves no room for a second process"
    why = room.why_not_enlarged(pod, spec)
    return f"{text}; {why or MORE_MEMORY}"


def no_room_beside_sidecars(spec: HotUpgradeSpec, pod: AssessedPod) -> str:
    """The launcher cannot see what other containers use, so it would not protect the old process.
    As with a tight limit, HotOnly starts the process anyway."""
    is_asked = spec.handoff.resources is HandoffResources.IGNORE
    if is_asked or spec.strategy.type is StrategyType.HOT_ONLY:
        return ""
    if not (pod.limits.is_overcommitted and pod.may_overlap):
        return ""
    return (
        f"{pod.name}: its sidecars may use the room for a second process in the memory limit of "
        "spec.resources; give each sidecar a memory limit that equals its request, and keep the "
        "sum of all limits within the pod's, or set spec.handoff.resources to Ignore"
    )


def no_cpu(spec: HotUpgradeSpec, pod: AssessedPod) -> str:
    """A throttled start is not an obstacle with HotOnly, because the release would otherwise never
    complete."""
    why = room.why_throttled(pod, spec)
    return f"{pod.name}: {why}" if why and spec.strategy.may_roll else ""


def found_tls(spec: HotUpgradeSpec, pod: AssessedPod) -> str:
    return failed_in_pod(spec, pod) if pod.progress and pod.progress.ends_tls else ""


def found_shared_file(spec: HotUpgradeSpec, pod: AssessedPod) -> str:
    return failed_in_pod(spec, pod) if pod.progress and pod.progress.shares_file else ""


def failed_in_pod(_: HotUpgradeSpec, pod: AssessedPod) -> str:
    """Finds a failure that the pod or its old process has caused. The version may be good."""
    failed = rollout_state.failed_hand_over(pod)
    return f"{pod.name}: {failed.message}" if failed else ""


def incomplete_program(spec: HotUpgradeSpec, pod: AssessedPod) -> str:
    failed = rollout_state.found_other_libraries(pod)
    if failed is None and image_source(spec.artifact) is not None:
        failed = rollout_state.fetch_failed(pod)
    return f"{pod.name}: {failed.message}" if failed else ""


def forbidden_container(pods: Iterable[PodObservation]) -> str:
    """Returns why the cluster refuses ephemeral containers, or another write that they need."""
    return next((pod.image_container_error for pod in pods if pod.image_container_forbidden), "")


def no_copy(spec: HotUpgradeSpec, pod: PodObservation) -> str:
    source = image_source(spec.artifact)
    own = pod.copiers(source) if source else []
    why = own[-1].problem if own and own[-1].finished_at else ""
    why = forbidden_container([pod]) or why
    return f"{pod.name} cannot get a copy: {why}" if why else ""


def no_init_container(_: HotUpgradeSpec, pod: PodObservation) -> str:
    """Finds an init container that cannot run again, while the pod's agent waits for it."""
    found = map(pod.image_container, pod.progress.awaits_init if pod.progress else ())
    why = next((each.problem for each in found if each and each.cannot_start), "")
    return f"{pod.name} cannot run an init container again: {why}" if why else ""


def abandoned_container(_: HotUpgradeSpec, pod: PodObservation) -> str:
    name = next((each.name for each in pod.image_containers if each.abandoned), "")
    return f"the kubelet of {pod.name} has not started container {name}" if name else ""


def no_init_run(pod: PodObservation, names: Collection[str]) -> str:
    """Says why the pod cannot run the init containers with these names again."""
    for name in names:
        if name not in pod.record.init_containers:
            why = "it had another image than the app when the pod was injected"
            return f"it cannot run init container {name} again: {why}"
    return ""


def no_image_change(_: HotUpgradeSpec, pod: PodObservation) -> str:
    why = _why_no_image_change(pod)
    return f"{pod.name}: {why}" if why else ""


def too_many_images(seen: Observation, spec: HotUpgradeSpec, digest: str) -> Cause:
    """Returns why new pods must deliver the image with this digest, although a hot upgrade could.
    The check runs once, before the image's release begins. It never applies to HotOnly, or to a
    return to an earlier image."""
    stable = (image_source(each.artifact) for each in seen.memory.history if each.result == STABLE)
    had = {image_digest(each.ref) for each in stable if each} | {p.image_digest for p in seen.pods}
    if digest in had or not spec.strategy.may_roll:
        return NO_CAUSE
    for pod in seen.pods:
        kept = {pod.first_image_key, *(image_digest(each.image) for each in pod.image_containers)}
        if (count := len(kept - {"", digest})) >= MAX_IMAGES and not pod.terminating:
            why = f"{pod.name} keeps {count} images on its node, which only a new pod frees"
            return Cause(CauseId.TOO_MANY_IMAGES, why)
    return NO_CAUSE


def missing_twin(pod: PodObservation) -> str:
    """Returns why a pod with a launcher has no twin; empty if it has one."""
    if pod.twin is not None or not pod.injected:
        return ""
    return f"it has no twin: {pod.no_twin or CREATED_BEFORE}"


def no_restart(
    pod: PodObservation, revision: str, kinds: set[str], others: Mapping[str, str]
) -> str:
    """Says why the pod cannot restart hot. Its agent must watch objects of these `kinds`. `others`
    is Workload.objects_of_others."""
    for name, container in others.items():
        # Otherwise the agent sees whether the object has changed.
        if name not in pod.record.objects_of_others:
            return f"container {container} uses {name}, and would not start again"
    if not kinds <= {*pod.watches}:
        return "it was created before spec.restartOn, and would miss the next change"
    if error := forbidden_container([pod]):
        advice = "; install the chart with images.enabled: true"
        return f"{MAY_NOT_UPGRADE}: {error}{advice if NO_PERMISSION in error else ''}"
    own = [each for each in pod.image_containers if each.name.startswith(reader_name(revision))]
    if not own and len(pod.image_containers) >= MAX_CONTAINERS:
        return f"it has {MAX_CONTAINERS} ephemeral containers, which Kubernetes never removes"
    return own[-1].problem if own else ""


def _why_no_image_change(pod: PodObservation) -> str:
    if pod.twin is None:
        return missing_twin(pod)
    if refused := forbidden_container([pod]) or pod.image_change_refused:
        return f"{MAY_NOT_UPGRADE}: {refused}"
    if pod.twin.became_unready:
        name = pod.twin.of(pod.twin.changes.role).name
        return (
            f"its kubelet reported it unready while the image of container {name} changed. "
            "Unless a container was killed then, scope Image does not work in this cluster"
        )
    if pod.twin.app.status.image_id and not pod.twin.first_digest:
        return f"its node reports no digest of {pod.first_image}, which a rollback would need"
    return ""


def not_created_for_way(spec: HotUpgradeSpec, pod: AssessedPod) -> str:
    needs_twin = is_whole_image(spec.artifact) and not pod.restarts_in_place
    if pod.may_overlap:
        has_only_keeper = pod.has_keeper and needs_twin
        return f"{pod.name}: its twin was made only to keep the sockets" if has_only_keeper else ""
    if pod.record.stop_first or (pod.probes_are_gated and not needs_twin):
        return ""
    remedy = "with spec.handoff.overlap Never, a new pod can, unless a probe names a host"
    return f"{pod.name}: {MUST_STOP}, and the pod was not created for that; {remedy}"


def no_version_starts(_: HotUpgradeSpec, pod: PodObservation) -> str:
    """If the previous version fails too, the pod is the cause, as with a leftover file."""
    back, failed = pod.recovery, pod.progress
    if back and failed and back.revision != failed.revision and back.failures:
        return f"{pod.name}: the previous version does not start in it either: {back.message}"
    return ""


def mixed_versions(spec: HotUpgradeSpec, pod: AssessedPod) -> str:
    """The old version must not answer a probe of the new one through a call between servers.
    sidecar/launcher/README.md has the cases: "Calls between servers in one container"."""
    level, why = old_version_may_answer(spec.handoff, pod) or (None, "")
    return f"{pod.name}: {why}" if level is PreflightLevel.BLOCK else ""


def old_version_may_answer(handoff: Handoff, pod: AssessedPod) -> tuple[PreflightLevel, str] | None:
    """Blocks if the program's listeners suggest that it calls itself, or warns if a setting asks
    for that risk. If such a call is merely possible, the check passes with a note. Returns None if
    the launcher keeps every call within its version."""
    launcher = pod.launcher
    if launcher is None or launcher.mode is Mode.PLAIN or not pod.may_overlap:
        return None
    serving = [each for each in launcher.generations if each.state is ProcessState.SERVING]
    if not serving:
        return None
    asked = "" if handoff.calls_itself else "spec.handoff.callsItself is false"
    if launcher.mode is not Mode.TRANSPARENT:
        asked = f"the mode is {launcher.mode.value}"
    call, is_likely = _unseparated_call(serving[-1], asked)
    text = f"{call} {CONSEQUENCE}"
    if not is_likely:
        return (PreflightLevel.PASSED, text) if call else None
    if asked:
        return PreflightLevel.WARN, text
    return PreflightLevel.BLOCK, f"{text}; {SET_FALSE}"


def _unseparated_call(process: ProcessGeneration, why: str) -> tuple[str, bool]:
    """Returns the condition on which a call reaches the other version, and whether it is likely."""
    if process.hidden and not why:
        why = "the launcher may not inspect all processes of the program"
    sockets = process.sockets
    # One port with several addresses, as for IPv4 and IPv6, is one server.
    if why and len({s.address.rpartition(":")[2] for s in sockets if not s.takes_datagrams}) > 1:
        return f"{why}: if one server of the program calls another", True
    datagrams = [socket for socket in sockets if socket.takes_datagrams]
    local = [socket for socket in datagrams if socket.is_local]
    if local and len(sockets) > 1:
        return f"if the program sends to {local[0].address}", True
    if why:
        return f"{why}: if the program calls itself", False
    return (f"if the program sends to {datagrams[0].address}" if datagrams else ""), False
