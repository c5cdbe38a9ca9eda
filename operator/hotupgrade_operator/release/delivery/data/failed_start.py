"""Decides what follows if a version fails after the old process has stopped.

That depends on spec.handoff.goBack. Auto goes back unless the previous version could meet migrated
data, or the template cannot be read (`goes_back` in delivery/checks/overlap_checks.py).

If the app goes back, the agent starts the previous version by itself, in a recovery (the agent's
upgrade/stop_first.py). With Recreate and several pods, the operator rolls all pods back together.
The release is rolled back, unless `is_undecided` still waits to see whether the previous version
starts: if that version fails too, the pod may be at fault.

Otherwise the pod keeps the new version, because the previous one must not return to migrated data.
No further pod may stop meanwhile.

    the agent tries again --> it keeps failing: a fresh pod --> that fails too: the release halts

The kubelet keeps restarting the container. Whenever the version becomes healthy, the release
continues. With HotOnly, and outside a hold, the operator may not delete the pod, so it gets no
fresh pod.
"""

from datetime import datetime

from msgspec.structs import replace

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource_status import HistoryEntry
from hotupgrade_api.stop_first import TouchedData
from hotupgrade_operator.objects.kube.timestamps import is_before, seconds_since
from hotupgrade_operator.objects.records.hold import HoldState
from hotupgrade_operator.objects.records.revision_labels import REVISION_HASH
from hotupgrade_operator.release.delivery.checks.table import is_gated
from hotupgrade_operator.release.delivery.data.data_versions import DataVersions
from hotupgrade_operator.release.delivery.replace.wrong_image import restored_in_hold
from hotupgrade_operator.release.model.actions import ReplacePods
from hotupgrade_operator.release.model.condition import DELIBERATE_REJECTIONS
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.observation import PodObservation
from hotupgrade_operator.release.model.revisions import last_rejected, without_rejection
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted
from hotupgrade_operator.release.pods.budget import safe_to_delete

MAX_FAILURES = 2
GRACE_SECONDS = 30.0  # the kubelet starts a container four times meanwhile
BACK_OFF_STATES = (PodState.FETCHING, PodState.STAGED)
SERVING_STATES = (PodState.FLIPPING, PodState.WATCHING, PodState.COMMITTING)


def is_undecided(wanted: Wanted, pod: AssessedPod) -> bool:
    """Returns whether it is not yet known if the version caused this pod's failed upgrade."""
    recovery = pod.recovery
    if recovery is None or pod.stop is None:
        return False
    if recovery.revision != wanted.target.revision:  # the previous version shows whose fault it is
        if (
            not wanted.spec.strategy.may_roll
            or is_gated(wanted.spec)
            or recovery.state in SERVING_STATES
        ):
            return False
        return recovery.failures > 0 or _clients_wait(wanted, pod)
    if not wanted.delivery.keeps_data:
        return False
    is_next = _clients_wait(wanted, pod) and _can_replace(wanted, pod)
    return is_next or not _keeps_failing(wanted, pod) or _needs_fresh_pod(wanted, pod)


def persistent_start_problem(wanted: Wanted, pod: AssessedPod) -> str:
    """Returns why the version does not start in a pod that stays; empty if the version may still
    start."""
    has_version = _has_target(wanted, pod) and wanted.memory.touched.includes(pod.name)
    if pod.ready or pod.is_shutting_down or not has_version:
        return ""
    since = max(pod.created, pod.unready_since, wanted.memory.upgrade_started_at)
    is_late = seconds_since(since, wanted.now) >= GRACE_SECONDS
    is_lasting = is_late and pod.keeps_crashing and not _can_replace(wanted, pod)
    return pod.start_problem if is_lasting else ""


def replacements(wanted: Wanted, *, goes_back: bool, rolls: bool) -> list[ReplacePods]:
    """Chooses the failed pods to delete. With `goes_back`, new pods get the good version. With
    `rolls`, this plan ends the hold."""
    pods = {pod.name: pod for pod in _failed_pods(wanted, goes_back, rolls)}
    # Pods that await replacement never start again, so they are deleted with any strategy. In a
    # workload other than a StatefulSet, a rolling update replaces them.
    if wanted.seen.workload.hold.record and (wanted.kind.is_ordered or not rolls):
        pods |= {pod.name: pod for pod in wanted.live_pods if pod.awaits_replacement}
    return [ReplacePods(tuple(pods.values()))] if pods else []


def _failed_pods(wanted: Wanted, goes_back: bool, rolls: bool) -> list[AssessedPod]:
    hold = wanted.seen.workload.hold
    is_stale = rolls and hold.state is HoldState.STALE  # the webhook has missed the next image
    may_delete = (hold.record or is_stale) and wanted.spec.strategy.may_roll
    if wanted.delivery.may_overlap or not may_delete:
        return []
    pods = [pod for pod in wanted.live_pods if not (pod.ready or pod.is_being_restored)]
    if is_stale:  # a successor may have that image already
        pods = [pod for pod in pods if pod.stop or pod.origin != wanted.app.image]
    if rolls:  # a StatefulSet replaces no pod while one is not ready
        touched, began = wanted.seen.memory.touched, wanted.seen.memory.upgrade_started_at
        if not pods and len(wanted.pods) > 1:  # the StatefulSet would delete the pod that serves
            pods = [pod for pod in wanted.pods if may_be_down(pod, touched, began)]
        restored = {pod.name for pod in restored_in_hold(wanted)}
        stopped = (
            p
            for p in pods
            if p.is_down or p.is_stopping_first or touched.includes(p.name) or p.name in restored
        )
        pods = [p for p in stopped if wanted.kind.is_ordered and not _is_fresh(wanted, p)]
        return safe_to_delete(pods, wanted.pods, wanted.delivery.rules.replicas)
    is_due = _is_failing_and_deletable if goes_back else _needs_fresh_pod
    return [pod for pod in pods if is_due(wanted, pod)]


def may_be_down(pod: PodObservation, touched: TouchedData, upgraded_at: str) -> bool:
    """Returns whether the pod may be down although it is ready. The only pod of a workload stays
    ready while its clients wait, so only its agent can tell that it is down. This applies if that
    agent does not respond."""
    has_stayed_ready = pod.ready and not is_before(upgraded_at, pod.ready_since)
    return pod.is_live and pod.agent is None and touched.pods == [pod.name] and has_stayed_ready


def resume_after_halt(wanted: Wanted) -> Memory:
    """Ends a halt whose version has become healthy, or may have got its fix. The release begins
    with its first step."""
    memory = wanted.memory
    failed = last_rejected(memory)
    if not (failed and wanted.is_rejected and memory.touched.revision == failed.revision):
        return memory
    pods = [pod for pod in wanted.pods if _has_target(wanted, pod)]
    are_ready = all(pod.serves for pod in pods)
    is_healthy = are_ready and any(_has_recovered(pod, failed, wanted.now) for pod in pods)
    may_be_fixed = _is_edited(wanted) and not _awaits_deletion(wanted, failed)
    if failed.reason in DELIBERATE_REJECTIONS or not (is_healthy or may_be_fixed):
        return memory
    return replace(without_rejection(memory), update_revision="", halted_template="")


def halted_template(wanted: Wanted) -> str:
    """Returns status.haltedTemplate. The value stays until an edit can reach the pods."""
    is_edited = _is_edited(wanted)
    return wanted.memory.halted_template if is_edited else wanted.seen.workload.template_digest


def _is_edited(wanted: Wanted) -> bool:
    """Returns whether the pod template has changed during the halt of a named version, which has no
    hold to say so."""
    return wanted.memory.halted_template not in ("", wanted.seen.workload.template_digest)


def pods_that_block_edit(wanted: Wanted) -> list[str]:
    """Names the broken pods that a StatefulSet waits for, although they lack the edit that may fix
    a named version. Without a hold, the operator may not delete them."""
    if wanted.release is not Release.NAMED or not wanted.seen.workload.update_revision:
        return []
    return [pod.name for pod in _awaited_pods(wanted) if _lacks_edit(wanted, pod)]


def _awaits_deletion(wanted: Wanted, failed: HistoryEntry) -> bool:
    """A StatefulSet applies no edit until a person deletes its broken pod. A pod that was created
    between the failure and the edit also lacks the edit, and may hang without a crash."""
    return any(
        pod.created <= failed.time or pod.keeps_crashing or _lacks_edit(wanted, pod)
        for pod in _awaited_pods(wanted)
    )


def _awaited_pods(wanted: Wanted) -> list[AssessedPod]:
    """Returns the pods that keep a StatefulSet from replacing any pod."""
    pods = wanted.active_pods if wanted.kind.is_ordered else ()
    return [pod for pod in pods if pod.is_down or not pod.ready]


def _lacks_edit(wanted: Wanted, pod: AssessedPod) -> bool:
    return pod.labels.get(REVISION_HASH, "") != wanted.seen.workload.update_revision


def _has_recovered(pod: AssessedPod, failed: HistoryEntry, now: datetime) -> bool:
    """Returns whether a ready pod has recovered from its failure. Readiness alone is not enough,
    because the kubelet may never have noticed the failure."""
    if pod.recovery is not None:
        return pod.recovery.state in SERVING_STATES
    if not pod.injected:  # the pod has no agent, so only the kubelet can tell
        return pod.ready_since > failed.time
    is_old = seconds_since(failed.time, now) >= 2 * GRACE_SECONDS
    is_over = pod.name == failed.pod and (is_old or pod.state is PodState.COMMITTED)
    return pod.responds and (pod.ready_since > failed.time or is_over)


def _needs_fresh_pod(wanted: Wanted, pod: AssessedPod) -> bool:
    """A pod is replaced only when its successor can get a launcher, which needs the command."""
    if wanted.images.awaits_command or not _can_replace(wanted, pod):
        return False
    # A ReplicaSet starts the successor at once, so no process may be about to open the data.
    may_run = _app_may_run(pod) or _awaits_restart_by_image(pod)
    if pod.keeps_crashing and not (wanted.kind.starts_successor_at_once and may_run):
        return True
    return _is_failing_and_deletable(wanted, pod)


def _app_may_run(pod: AssessedPod) -> bool:
    """The kubelet reports a container's start only after its postStart hook. So only the agent can
    tell that the app does not run. If the agent does not respond, the app may be running."""
    if pod.injected and pod.runs and pod.agent is None:
        return True
    launchers = pod.agent.launchers if pod.agent else None
    return launchers.app is not None if launchers else pod.responds


def _awaits_restart_by_image(pod: AssessedPod) -> bool:
    """Returns whether a recovery is about to start the crashed container. The recovery gives the
    image a new name, which ends the kubelet's back-off."""
    twin, recovery = pod.twin, pod.recovery
    if twin is None or recovery is None or recovery.awaits is None:
        return False
    if not pod.crash_looping or pod.image_change_refused:
        return False
    has_new_name = twin.app.version.upgrade == recovery.id
    has_restarted = has_new_name and twin.app.status.restart_count != twin.changes.restarts
    return not has_restarted


def _can_replace(wanted: Wanted, pod: AssessedPod) -> bool:
    """Returns whether the pod's replacement would have the present template, which this pod
    lacks."""
    hold, is_undone = wanted.seen.workload.hold, wanted.release is Release.UNDO
    may_delete = hold.record is not None and not hold.is_edited and wanted.spec.strategy.may_roll
    is_touched = DataVersions(wanted).has_touched(pod)
    return may_delete and (is_undone or is_touched) and not _is_fresh(wanted, pod)


def _has_target(wanted: Wanted, pod: AssessedPod) -> bool:
    return _is_fresh(wanted, pod) or pod.committed_revision == wanted.target.revision


def _is_fresh(wanted: Wanted, pod: AssessedPod) -> bool:
    """Returns whether the pod was created from the present template."""
    hold = wanted.seen.workload.hold
    if hold.is_edited or not wanted.image_of_hold or pod.origin != wanted.image_of_hold:
        return False
    has_settings = not hold.new_settings or pod.restart >= wanted.memory.restart.number
    has_own = pod.runs_own_program and pod.program_of_container in ("", IMAGE_REVISION)
    return has_settings and has_own


def _keeps_failing(wanted: Wanted, pod: AssessedPod) -> bool:
    """A second try that is only slow does not count."""
    recovery = pod.recovery
    if recovery is None or recovery.state in SERVING_STATES:
        return False
    is_over = recovery.state is not PodState.PROBING and not _clients_wait(wanted, pod)
    return recovery.failures >= MAX_FAILURES or (pod.is_down and is_over)


def _is_failing_and_deletable(wanted: Wanted, pod: AssessedPod) -> bool:
    """Returns whether the pod keeps failing, and may be deleted. A ReplicaSet starts the successor
    at once, so no process may have the data open."""
    backs_off = pod.recovery is not None and pod.recovery.state in BACK_OFF_STATES
    return _keeps_failing(wanted, pod) and (backs_off or not wanted.kind.starts_successor_at_once)


def _clients_wait(wanted: Wanted, pod: AssessedPod) -> bool:
    if not (pod.agent and pod.stop and pod.is_down):
        return False
    return pod.agent.clock < pod.stop.gap_since + wanted.spec.handoff.max_wait_seconds
