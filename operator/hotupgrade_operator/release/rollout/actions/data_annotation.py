"""Phase 7 of a plan: decides the workload's record in objects/records/data_version.py.

Without the record, a pod would start its image's old program once the status is gone.
"""

from msgspec.structs import replace

from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.revision import program_of
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_api.stop_first import TouchedData
from hotupgrade_operator.objects.records.data_version import DataVersion
from hotupgrade_operator.release.delivery.data import named_version
from hotupgrade_operator.release.delivery.replace.rolling import token_of_fallback
from hotupgrade_operator.release.model.actions import Action, StartRollingUpdate, StoreVersion
from hotupgrade_operator.release.model.image_source import follows_workload
from hotupgrade_operator.release.model.revisions import Target, stable
from hotupgrade_operator.release.model.wanted import Wanted
from hotupgrade_operator.release.rollout.decision import AFTER_REJECTION, Decision
from hotupgrade_operator.release.wanted import recovery
from hotupgrade_operator.release.wanted.drift import launcher_settings


def actions(
    wanted: Wanted, decision: Decision, planned: tuple[Action, ...], proven: Target | None
) -> list[StoreVersion]:
    """`proven` is the version that becomes stable."""
    seen, record, lost = wanted.seen, None, ""
    if wanted.memory.superseded_artifact:  # after a restore, only the record of 0.5.0 shows this
        return []
    # A user who has removed the template's label wants plain pods.
    if seen.workload.hot_upgrade == seen.name and not follows_workload(seen.spec.artifact):
        record = _record(wanted, proven, *_unproven_version(wanted, decision, planned))
        lost = "" if decision.goal in AFTER_REJECTION else recovery.lost_fallback(seen)
    would_lose = lost and not (record and record.has(lost))
    if record == seen.workload.data_version or would_lose or not named_version.can_record(wanted):
        return []
    guards = wanted.delivery.keeps_data
    return [StoreVersion((), goes_back=False, in_hold=False, named=record, guards_data=guards)]


def _unproven_version(
    wanted: Wanted, decision: Decision, planned: tuple[Action, ...]
) -> tuple[TouchedData, str]:
    """Returns the unproven version that new pods start, and the token of their template. A rolling
    update may have changed the data before any operator sees its pod, so the record then covers all
    pods."""
    begun = next((each.token for each in planned if isinstance(each, StartRollingUpdate)), "")
    revision = decision.target.revision if begun else wanted.memory.fallback_revision
    if not revision or decision.goal in AFTER_REJECTION:
        return wanted.memory.touched, ""
    token = "" if wanted.delivery.keeps_data else begun or token_of_fallback(wanted.memory)
    return TouchedData(revision=revision), token


def _record(
    wanted: Wanted, proven: Target | None, touched: TouchedData, token: str
) -> DataVersion | None:
    memory, seen, spec = wanted.memory, wanted.seen, wanted.spec
    newest = proven if proven and proven.revision != memory.stable_revision else stable(memory)
    boot = named_version.boot_config(wanted, newest)
    found = DataVersion(seen.uid, seen.workload.uid, boot and replace(boot, proven=True))
    if program_of(touched.revision) not in ("", program_of(newest.revision)):
        later = named_version.boot_config(wanted, wanted.known(touched.revision)) or BootConfig()
        found = replace(found, touched=later, pods=touched.pods, token=token)
    if not any(each and each.artifact for each in (found.stable, found.touched)):
        return None
    for_injection = HotUpgradeSpec(
        workload_ref=spec.workload_ref,
        container=spec.container,
        command=wanted.images.own_command(spec),
        handoff=launcher_settings(spec.handoff),
    )
    config = wanted.images.find(wanted.app.image)
    return replace(found, spec=for_injection, images=[config] if config else [])
