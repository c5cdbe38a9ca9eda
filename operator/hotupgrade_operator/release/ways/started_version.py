"""Decides which version may have changed a workload's data, so that no older one follows it.

A version has started once a pod may stop for it, or has been created with it. status.started
records that, and the workload's annotations repeat it for the webhook and for a backup. Each record
is written before the pod gets its permit. stop_first.py decides which pod that is.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.launcher_status import Base
from hotupgrade_api.resource_status import RememberedStatus
from hotupgrade_api.revision import program_of
from hotupgrade_api.stop_first import Permit, StartedVersion
from hotupgrade_operator.objects.records import running_version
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
from hotupgrade_operator.release.model.metric_results import is_paused
from hotupgrade_operator.release.model.origin import is_other_release
from hotupgrade_operator.release.model.revisions import Target, from_history
from hotupgrade_operator.release.model.standing import Standing, runs_its_image
from hotupgrade_operator.release.model.standings import find_rollback_standings
from hotupgrade_operator.release.model.wanted import AssessedPod, Release, Wanted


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
    if is_paused(wanted, memory):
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


def _pods_that_stop(actions: Iterable[Action]) -> set[str]:
    """Names the pods whose process these actions end."""
    names = set[str]()
    for each in actions:
        if isinstance(each, ReplacePods):
            names |= {pod.name for pod in each.pods}
        elif isinstance(each, SetPermit) and each.permit.includes(Permit.STOP):
            names.add(each.pod.name)
    return names
