"""Phase 8 of a plan: decides the workload's record in objects/records/data_version.py.

Without it, a pod would start its image's old program once the status is gone.
"""

from msgspec.structs import replace

from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.revision import program_of
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_api.stop_first import TouchedData
from hotupgrade_operator.objects.records.data_version import DataVersion
from hotupgrade_operator.release.delivery.data import named_version
from hotupgrade_operator.release.delivery.plan_so_far import PlanSoFar
from hotupgrade_operator.release.delivery.replace.rolling import token_of_fallback
from hotupgrade_operator.release.model.actions import Action, StartRollingUpdate, StoreVersion
from hotupgrade_operator.release.model.image_source import follows_workload
from hotupgrade_operator.release.model.revisions import Target, stable
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.rollout.decision import AFTER_REJECTION, Goal
from hotupgrade_operator.release.wanted import recovery
from hotupgrade_operator.release.wanted.drift import launcher_settings


def stored_first(
    wanted: Wanted, goal: Goal, so_far: PlanSoFar, proven: Target | None
) -> tuple[Action, ...]:
    """Puts the record before the plan's actions. `proven` is the version that becomes stable."""
    workload = wanted.seen.workload
    if not named_version.can_record(wanted):
        return so_far.actions
    # A user who has removed the template's label wants plain pods.
    is_enabled = workload.hot_upgrade == wanted.seen.name
    is_named = is_enabled and not follows_workload(wanted.seen.spec.artifact)
    record = _record(wanted, goal, so_far, proven) if is_named else None
    lost = recovery.lost_fallback(wanted.seen) if is_named and goal not in AFTER_REJECTION else ""
    if record == workload.data_version or (lost and not (record and record.has(lost))):
        return so_far.actions
    guards = wanted.delivery.keeps_data
    store = StoreVersion((), goes_back=False, of_hold=False, named=record, guards_data=guards)
    return store, *so_far.actions


def _record(
    wanted: Wanted, goal: Goal, so_far: PlanSoFar, proven: Target | None
) -> DataVersion | None:
    memory, seen = wanted.memory, wanted.seen
    newest = proven if proven and proven.revision != memory.stable_revision else stable(memory)
    found = DataVersion(seen.uid, seen.workload.uid, named_version.to_boot(wanted, newest))
    touched, token = _unproven(wanted, goal, so_far)
    if program_of(touched.revision) not in ("", program_of(newest.revision)):
        newest = named_version.known(wanted, touched.revision)
        later = named_version.to_boot(wanted, newest) or BootConfig()
        found = replace(found, touched=later, pods=touched.pods, token=token)
    if not any(each and each.artifact for each in (found.stable, found.touched)):
        return None
    config = wanted.images.find(wanted.app.image)
    return replace(
        found,
        superseded=named_version.is_superseded(memory, newest.revision),
        spec=_for_injection(wanted),
        images=[config] if config else [],
    )


def _unproven(wanted: Wanted, goal: Goal, so_far: PlanSoFar) -> tuple[TouchedData, str]:
    """Returns the unproven version that new pods start, and the token of their template. A rolling
    update may have changed the data before any operator sees its pod, so that concerns all pods."""
    memory = wanted.memory
    begun = next((a.token for a in so_far.actions if isinstance(a, StartRollingUpdate)), "")
    revision = so_far.target.revision if begun else memory.fallback_revision
    if not revision or goal in AFTER_REJECTION:
        return memory.touched, ""
    token = "" if wanted.delivery.keeps_data else begun or token_of_fallback(memory)
    return TouchedData(revision=revision), token


def _for_injection(wanted: Wanted) -> HotUpgradeSpec:
    spec = wanted.spec
    return HotUpgradeSpec(
        workload_ref=spec.workload_ref,
        container=spec.container,
        command=wanted.images.own_command(spec),
        handoff=launcher_settings(spec.handoff),
    )
