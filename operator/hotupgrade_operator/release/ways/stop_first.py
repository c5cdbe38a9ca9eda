"""Decides which pod stops next, where the old process must end before the new one starts.
hotupgrade_api/stop_first.py has the states in a pod.

The files come as for side by side, or with the twin. This module adds what the workload's
controller would do: it chooses the pods that may stop, and keeps a version that may have changed
data from being replaced by an older one.

An app stops first if a check of ALONE in delivery/table.py finds a reason. `permits` then goes
through the pods: those of a StatefulSet from the highest ordinal, others by name with the unready
ones first. A pod stops when all of this is true:

    - Its agent has staged the version. With scope Image, the image has passed its check (keeper.py)
    - Fewer pods are stopping than spec.strategy.maxConcurrent allows. No further one begins during
      a pause, a halt or a rolling update, or while a failed pod tries the version again
    - The other available pods satisfy the workload's maxUnavailable
    - In a StatefulSet, no pod before it still waits

A pod that is down need not wait for its turn; `_may_stop_out_of_turn` has the rule for an unready
one. With Recreate, all pods stop together. failed_start.py says what follows a failure.
"""

import dataclasses
from collections.abc import Collection, Iterable
from datetime import UTC, datetime

from msgspec.structs import replace

from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.launcher_messages import Base
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.resource import IMAGE_REVISION
from hotupgrade_api.resource_status import RememberedStatus
from hotupgrade_api.revision import program_of
from hotupgrade_api.stop_first import GapStatus, Permit, StartedVersion, StopFirst
from hotupgrade_operator.objects.kube.timestamps import format_time, is_before, seconds_since
from hotupgrade_operator.objects.records import running_version
from hotupgrade_operator.release.delivery.table import pod_obstacles
from hotupgrade_operator.release.model.actions import (
    Action,
    PlanSoFar,
    ReplacePods,
    ReportHold,
    SetPermit,
    StoreVersion,
)
from hotupgrade_operator.release.model.image_source import follows_workload
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.origin import is_other_release
from hotupgrade_operator.release.model.revisions import Target, from_history
from hotupgrade_operator.release.model.stability import starts_soon
from hotupgrade_operator.release.model.standing import Standing, Standings, runs_its_image
from hotupgrade_operator.release.model.standings import find_rollback_standings, stable_target
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted
from hotupgrade_operator.release.ways import keeper

# A load balancer drops an unready pod, and takes it back only after its own health checks. If the
# next pod stopped before that, the load balancer could have none left.
LOAD_BALANCER_SECONDS = 60
# A restarted kubelet may report healthy pods as unready until their next probe. That takes up to
# 10 s by default.
BRIEFLY_UNREADY_SECONDS = 20
NOT_BEGUN = (Standing.WAITING, Standing.OTHER, Standing.UNREACHABLE)
BEFORE_START = (PodState.STAGED, PodState.STARTING, PodState.STOPPING, PodState.STOPPED)


def options(wanted: Wanted, memory: Memory, pod: AssessedPod, target: Target) -> StopFirst | None:
    """Returns the options for an upgrade's command. With Recreate, all pods go back together."""
    if pod.may_overlap:
        return None
    is_back = memory.going_back or target.revision == stable_target(memory, pod).revision
    alone = wanted.delivery.goes_back and not (is_back or stop_together(wanted))
    hook = pod.termination.command(wanted.spec.handoff)
    return StopFirst(go_back=alone, pre_stop=hook, stays_ready=not pod.has_readiness_gate)


def stop_together(wanted: Wanted) -> bool:
    delivery = wanted.delivery
    return not delivery.may_overlap and delivery.rules.recreates and len(wanted.pods) > 1


def in_order(wanted: Wanted, standings: Standings) -> Standings:
    """A StatefulSet begins with its highest ordinal, other workloads with their unready pods."""
    if wanted.delivery.may_overlap:
        return standings
    turn = wanted.delivery.rules.turn
    return tuple(sorted(standings, key=lambda each: turn(each[0].name, each[0].ready)))


def permits(wanted: Wanted, so_far: PlanSoFar, wave: int, now: datetime) -> list[SetPermit]:
    """At most `wave` pods may stop at a time. With 0, only those go on that have begun."""
    if wanted.delivery.may_overlap:
        return []
    choose = _together if stop_together(wanted) else _one_by_one
    chosen = choose(wanted, so_far, wave, now)
    return [
        SetPermit(pod, pod.progress.id, pod.progress.revision, chosen[pod.name])
        for pod in wanted.pods
        if pod.progress and pod.stop and chosen.get(pod.name, pod.stop.permit) != pod.stop.permit
    ]


def stored_first(
    wanted: Wanted, actions: list[Action], after: StartedVersion, *, goes_back: bool
) -> list[Action]:
    """Before a version can touch the data, Kubernetes must create no pod with the one before.
    after: status.started, as this plan writes it."""
    hold = wanted.seen.workload.hold
    is_changed = after != hold.started
    if not (hold.record and (wanted.delivery.keeps_data or is_changed)):
        return actions
    names = _pods_that_stop(actions)
    before, is_news = wanted.seen.memory, any(isinstance(each, ReportHold) for each in actions)
    is_late = before.started.revision and (is_news or before.lacks_stored_version)
    if is_late:
        names |= {*before.started.pods}
    if not (names or is_late or is_changed or (goes_back and is_news)):
        return actions
    return [StoreVersion(tuple(sorted(names)), goes_back, after), *actions]


def is_outdated(wanted: Wanted, pod: AssessedPod, target: Target) -> bool:
    """Returns whether the target is the pod's first image, which is older than its data. That is so
    if a rolling update takes over from a hot upgrade."""
    is_left = wanted.release is Release.LEFT_TO_WORKLOAD
    is_other = program_of(pod.committed_revision) != program_of(target.revision)
    return is_left and is_other and wanted.delivery.keeps_data and pod.origin != wanted.app.image


def misses_pods(wanted: Wanted, memory: RememberedStatus) -> bool:
    """Returns whether a pod that may have started the version is still being replaced."""
    present = sum(pod.started and not pod.is_ending for pod in wanted.pods)
    has_started = memory.started.revision not in ("", memory.stable_revision)
    return has_started and present < (wanted.seen.workload.replicas or 0)


def keeps_failed_version(wanted: Wanted, memory: Memory) -> bool:
    """Returns whether a rejected version stays in the pods that have it."""
    if not memory.started.revision or wanted.delivery.goes_back:
        return False
    if not {pod.name for pod in wanted.pods}.issuperset(memory.started.pods):
        return True  # its claim outlasts a scale-down
    standings = find_rollback_standings(wanted, memory)
    untouched = sum(standing is Standing.DONE for _, standing in standings)
    counted = wanted.seen.workload.replicas or 1
    if wanted.delivery.rules.is_ordered:
        # Just after a scale-down, a StatefulSet has more pods than replicas, each with its claim.
        # Another workload's extra pod is a surge, whose failure must not prevent a rollback.
        counted = max(counted, len(standings))
    return untouched < counted or bool(created_with(wanted, memory.started))


def created_with(wanted: Wanted, version: StartedVersion) -> set[str]:
    """Names the pods whose first image is that version."""
    is_new = version.image not in ("", version.replaces)
    return {pod.name for pod in wanted.pods if is_new and pod.origin == version.image}


def allow_going_back(wanted: Wanted, memory: Memory) -> Memory:
    """Forgets the started version at a user's request, unless a pod was created with its image.
    Such a pod goes back only with its workload."""
    is_stuck = created_with(wanted, memory.started)
    return memory if is_stuck else replace(memory, started=StartedVersion())


def started(wanted: Wanted, so_far: PlanSoFar) -> StartedVersion:
    """Returns status.started. It includes the pods that stop now, because the status is written
    before they get that permit. From then on, a new sandbox may start the version."""
    memory, target, before = so_far.memory, so_far.target, so_far.memory.started
    is_stable = target.revision == memory.stable_revision
    is_undone = wanted.release.has_good_image and before.image != before.replaces
    # A return to any other stable version keeps the record. New pods would otherwise get the last
    # stable one, which may be older than their data and than what the user has asked for.
    if before.revision != target.revision and (is_stable or is_undone):
        before = StartedVersion()
    if is_stable:
        return before if wanted.release.holds_rollout else StartedVersion()
    names = _pods_that_stop(
        a for a in so_far.actions if not isinstance(a, SetPermit) or a.revision == target.revision
    )
    names |= _pods_that_start(wanted, memory, target) | pods_that_miss_fix(wanted, memory, target)
    return _with_pods(wanted, before, target, names)


def pods_that_miss_fix(wanted: Wanted, memory: Memory, target: Target) -> set[str]:
    """Names a StatefulSet's pods that crash with an unproven named version before the target. No
    command may reach their launcher, and all other pods wait for them. So their successors must
    start the target, as they would have a newer template without hotupgrade."""
    if target.image or target.artifact is None or memory.update_revision != target.revision:
        return set()
    if wanted.spec.paused or memory.paused:
        return set()
    has_other = (pod for pod in wanted.pods if pod.committed_revision != target.revision)
    return {p.name for p in has_other if p.keeps_crashing and p.name in memory.started.pods}


def with_unnoted_start(wanted: Wanted, memory: Memory) -> Memory:
    """A pod may get the wanted version without a permit: by a restore, a rolling update or a missed
    webhook. That must count before a failure is judged, or the old version would follow."""
    target = wanted.target
    if memory.started.revision or program_of(target.revision) == program_of(memory.stable_revision):
        return memory
    if not target.image and wanted.is_rejected(memory):
        return memory  # a user may have allowed these pods to go back
    found = _with_pods(wanted, memory.started, target, _pods_that_start(wanted, memory, target))
    return replace(memory, started=found) if found.revision else memory


def _pods_that_start(wanted: Wanted, memory: Memory, target: Target) -> set[str]:
    """Names the pods that start this version by themselves."""
    pods = wanted.pods
    if not wanted.delivery.keeps_data:
        return set()
    if wanted.is_image_of_hold(target):
        without_agent = {p.name for p in pods if not p.injected and p.origin == target.image}
        return without_agent | {pod.name for pod in pods if runs_its_image(pod, target.image)}
    is_restart = program_of(target.revision) == program_of(memory.stable_revision)
    if target.image or target.artifact is None or is_restart:
        return set()
    # A restored pod keeps its former label until its agent answers.
    silent = {p.name for p in pods if p.agent is None and p.first_revision == target.revision}
    return silent | {pod.name for pod in pods if pod.committed_revision == target.revision}


def _with_pods(
    wanted: Wanted, before: StartedVersion, target: Target, names: set[str]
) -> StartedVersion:
    hold = wanted.seen.workload.hold
    if not names or not wanted.delivery.keeps_data:
        return before
    return StartedVersion(
        revision=target.revision,
        pods=sorted(names.union(before.pods)) if wanted.delivery.rules.is_ordered else [],
        image=target.image,
        replaces=hold.record.good_image if hold.record else "",
    )


def data_revision(wanted: Wanted, memory: RememberedStatus) -> str:
    """Returns the named version that a new pod must get, because its image's program may be older
    than the data. The chart's admission-data.yaml refuses a pod that the webhook has missed."""
    if follows_workload(wanted.seen.spec.artifact) or not wanted.delivery.keeps_data:
        return ""
    newest_first = memory.fallback_revision, memory.started.revision, memory.stable_revision
    named = (each for each in newest_first if program_of(each) not in ("", IMAGE_REVISION))
    known = (from_history(memory, each) for each in named)
    return next((e.revision for e in known if not (e.image or _is_superseded(wanted, e))), "")


def _is_superseded(wanted: Wanted, version: Target) -> bool:
    """Returns whether new pods have another image than it was made for, so none would get it. The
    template alone cannot tell: a webhook may rename its image, or a rollout be unfinished."""
    base, image = version.base_image, wanted.app.image
    if not base or image in ("", base) or any(p.first_image in ("", base) for p in wanted.pods):
        return False
    if wanted.pods and not wanted.seen.workload.rolling:
        return True
    return not wanted.seen.memory.data_revision and is_other_release(image, base)


def version_to_restore(wanted: Wanted, revision: str) -> BootConfig | None:
    """Returns what a restored pod starts with once this revision may have changed its data; None if
    its image decides. It waits for its artifact, whatever spec.newPods says."""
    return _boot_config(_known(wanted, revision)) if wanted.delivery.keeps_data else None


def version_to_publish(wanted: Wanted, pod: AssessedPod, revision: str) -> str | None:
    """Corrects the annotation of objects/records/running_version.py after a rollback or an upgrade
    side by side, which have no permit to stop. Adds it to a pod with data that has got its version
    at its creation, or from an earlier release. Empty: it is removed. None: it stays, also if the
    status does not know the pod's revision."""
    noted = running_version.read(pod.named_version) if pod.named_version else None
    may_have_data = program_of(revision), program_of(wanted.memory.started.revision)
    if pod.is_stopping_first or (noted and noted.revision in may_have_data):
        return None
    if noted is None:
        return running_version.encode(version_to_restore(wanted, revision)) or None
    known = _known(wanted, revision)
    if program_of(revision) == IMAGE_REVISION or known.image:
        return ""
    return running_version.encode(_boot_config(known)) or None


def _known(wanted: Wanted, revision: str) -> Target:
    is_target = revision == wanted.target.revision
    return wanted.target if is_target else from_history(wanted.memory, revision)


def _boot_config(known: Target) -> BootConfig | None:
    if known.artifact is None or known.image:
        return None
    return BootConfig(
        revision=program_of(known.revision),
        version=known.version,
        artifact=known.artifact,
        base=known.base or Base(),
    )


def gap(pods: Iterable[AssessedPod]) -> GapStatus:
    found = [(pod.stop, pod.name) for pod in pods if pod.stop and pod.stop.gap_ms]
    if not found:
        return GapStatus()
    longest, name = max((round(stop.gap_ms), name) for stop, name in found)
    waited = sum(stop.waited for stop, _ in found)
    return GapStatus(longest_milliseconds=longest, pod=name, waited_clients=waited)


def _one_by_one(wanted: Wanted, so_far: PlanSoFar, wave: int, now: datetime) -> dict[str, Permit]:
    """Lets pods stop in their order while maxUnavailable and the wave have room. In a StatefulSet,
    a pod that cannot stop yet makes all later ones wait."""
    rules, memory = wanted.delivery.rules, so_far.memory
    available = {pod.name for pod in wanted.pods if _is_available(wanted, memory, pod, now)}
    stopping = {p.name for p in wanted.pods if p.is_stopping_first and _has_permit(p, Permit.STOP)}
    obstacles = pod_obstacles(wanted, so_far.standings)
    chosen, later_pods_wait = dict[str, Permit](), False
    for pod, standing in in_order(wanted, so_far.standings):
        if not _is_staged(so_far, pod):
            is_late = standing in NOT_BEGUN or (pod.is_stopping_first and pod.name not in stopping)
            if rules.is_ordered and is_late and pod.name not in obstacles:
                later_pods_wait = True
            continue
        if _has_permit(pod, Permit.STOP) or (wave and pod.is_down):
            chosen[pod.name] = Permit.START
            continue
        others = available - {pod.name}
        fits = not later_pods_wait and len(stopping) < wave and rules.spare(len(others)) >= 0
        if fits or (wave and _may_stop_out_of_turn(wanted, memory, pod, now)):
            available = others
            stopping.add(pod.name)
            chosen[pod.name] = _next_permit(pod, others)
        else:
            chosen[pod.name] = Permit.STAGE
        if rules.is_ordered and chosen[pod.name] is not Permit.START:
            later_pods_wait = True
    return chosen


def _together(wanted: Wanted, so_far: PlanSoFar, wave: int, now: datetime) -> dict[str, Permit]:
    """With Recreate, no process of the version starts while one of another version runs."""
    staged = [pod for pod, _ in so_far.standings if _is_staged(so_far, pod)]
    has_begun = any(_has_permit(pod, Permit.STOP) for pod in staged)
    late = [
        pod
        for pod, standing in so_far.standings
        if not _is_staged(so_far, pod) and _may_run_another_version(pod, standing, now)
    ]
    if not has_begun and (late or not wave):
        return {}
    have_stopped = all(pod.progress and pod.progress.state is PodState.STOPPED for pod in staged)
    is_blocked = any(pod.started for pod in late)  # one that only starts cannot end the gap
    permit = Permit.START if have_stopped and not is_blocked else Permit.STOP
    return {pod.name: permit for pod in staged if not _has_permit(pod, permit)}


def _may_run_another_version(pod: AssessedPod, standing: Standing, now: datetime) -> bool:
    if standing is Standing.ABSENT:
        return pod.started or starts_soon(pod, now)
    if standing is Standing.RUNNING:
        return pod.stop is None or not pod.stop.started
    return standing in NOT_BEGUN or standing in (Standing.NOT_INJECTED, Standing.NOT_CAPABLE)


def _is_staged(so_far: PlanSoFar, pod: AssessedPod) -> bool:
    """Returns whether its agent may wait for a permit, in an upgrade that the plan does not end."""
    progress = pod.progress
    if progress is None or pod.stop is None or pod.is_ending or progress.state not in BEFORE_START:
        return False
    if not (_has_permit(pod, Permit.STOP) or keeper.is_checked(pod, so_far)):
        return False
    return progress.revision in (so_far.target.revision, stable_target(so_far.memory, pod).revision)


def _has_permit(pod: AssessedPod, permit: Permit) -> bool:
    return pod.stop is not None and pod.stop.permit.includes(permit)


def _is_available(wanted: Wanted, memory: Memory, pod: AssessedPod, now: datetime) -> bool:
    """Returns whether it is ready for minReadySeconds. A new process begins that time again."""
    may_be_down = pod.uid in memory.in_flight or memory.started.includes(pod.name)
    is_lost = may_be_down and pod.injected and not pod.responds
    if not pod.ready or pod.is_ending or is_lost:
        return False
    if pod.is_stopping_first and _has_permit(pod, Permit.WITHDRAW):
        return False
    since, rules = pod.ready_since, wanted.delivery.rules
    seconds = max(rules.min_ready_seconds, LOAD_BALANCER_SECONDS if pod.has_outdated_gate else 0)
    if (progress := pod.progress) and pod.stop and pod.stop.started:
        released = progress.weighted_at or progress.flipped_at or progress.finished_at
        since = max(since, format_time(datetime.fromtimestamp(released, UTC)))
        seconds = max(seconds, wanted.first_wave_seconds)
    return dataclasses.replace(rules, min_ready_seconds=seconds).is_available(since, now)


def _may_stop_out_of_turn(wanted: Wanted, memory: Memory, pod: AssessedPod, now: datetime) -> bool:
    """An unready pod serves nobody, but a StatefulSet's may still vote. That one may stop only if
    it was unready before this attempt, with a version that never became stable. Another pod with
    the stable version first gets time to recover, or a brief fault could stop all pods at once."""
    if pod.ready:
        return False
    is_unproven = pod.committed_revision != stable_target(memory, pod).revision
    if wanted.delivery.rules.is_ordered:
        return is_unproven and is_before(pod.unready_since, memory.upgrade_started_at)
    since = pod.readiness_changed
    is_lasting = not since or seconds_since(since, now) >= BRIEFLY_UNREADY_SECONDS
    return is_unproven or is_lasting or _has_permit(pod, Permit.WITHDRAW)


def _next_permit(pod: AssessedPod, available: Collection[str]) -> Permit:
    """A pod that is still ready takes its withdrawal back before it stops. Its agent would take it
    for out of its Services, and let its clients reach the new process before that is ready."""
    if _must_withdraw(pod, available):
        return Permit.WITHDRAW
    return Permit.STAGE if pod.ready and _has_permit(pod, Permit.WITHDRAW) else Permit.START


def _must_withdraw(pod: AssessedPod, available: Collection[str]) -> bool:
    """A pod turns unready first, so that clients go to other pods. An unready one stays so."""
    if not pod.has_readiness_gate:
        return False
    if not pod.ready:
        return not _has_permit(pod, Permit.WITHDRAW)
    listens = pod.launcher is not None and any(each.sockets for each in pod.launcher.generations)
    return bool(available) and listens


def _pods_that_stop(actions: Iterable[Action]) -> set[str]:
    """Names the pods whose process these actions end."""
    names = set[str]()
    for each in actions:
        if isinstance(each, ReplacePods):
            names |= {pod.name for pod in each.pods}
        elif isinstance(each, SetPermit) and each.permit.includes(Permit.STOP):
            names.add(each.pod.name)
    return names
