"""Phase 7 of a plan: decides the workload's annotation of objects/records/data_version.py.

A backup has no status. Without the annotation, a restored pod would start an old version on new
data.
"""

from msgspec.structs import replace

from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.revision import program_of
from hotupgrade_api.stop_first import StartedVersion
from hotupgrade_operator.objects.kube.resource import WORKLOAD_KINDS
from hotupgrade_operator.objects.records.data_version import DataVersion
from hotupgrade_operator.release.model.actions import (
    Action,
    PlanSoFar,
    StartRollingUpdate,
    StoreVersion,
)
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.rollout.decision import AFTER_REJECTION, Goal
from hotupgrade_operator.release.validation.workload import APPS
from hotupgrade_operator.release.ways.named_version import data_revision, version_to_restore


def stored_first(wanted: Wanted, goal: Goal, so_far: PlanSoFar) -> tuple[Action, ...]:
    """Puts the annotation before the plan's actions. No pod gets a permit to stop if that fails."""
    workload, ref = wanted.seen.workload, wanted.seen.spec.workload_ref
    if not (workload.found and ref.api_version == APPS and ref.kind in WORKLOAD_KINDS):
        return so_far.actions
    # A user who has removed the template's label wants plain pods.
    has_data = wanted.delivery.keeps_data and workload.hot_upgrade == wanted.seen.name
    version = _data_version(wanted, goal, so_far) if has_data else None
    if version == workload.data_version:
        return so_far.actions
    return StoreVersion((), goes_back=False, of_hold=False, named=version), *so_far.actions


def _data_version(wanted: Wanted, goal: Goal, so_far: PlanSoFar) -> DataVersion | None:
    memory, started = so_far.memory, _started(wanted, goal, so_far)
    if not data_revision(wanted, replace(memory, started=started)):
        return None
    stable = version_to_restore(wanted, memory.stable_revision)
    found = DataVersion(wanted.seen.uid, wanted.seen.workload.uid, stable)
    if program_of(started.revision) not in ("", program_of(memory.stable_revision)):
        later = version_to_restore(wanted, started.revision) or BootConfig()
        found = replace(found, started=later, pods=started.pods)
    return found if any(each and each.artifact for each in (stable, found.started)) else None


def _started(wanted: Wanted, goal: Goal, so_far: PlanSoFar) -> StartedVersion:
    """In a rolling update, every new pod starts the version."""
    rolls = any(isinstance(each, StartRollingUpdate) for each in so_far.actions)
    revision = so_far.target.revision if rolls else so_far.memory.fallback_revision
    if revision and goal not in AFTER_REJECTION:
        return StartedVersion(revision=revision)
    return so_far.memory.started
