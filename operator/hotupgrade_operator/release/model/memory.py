"""Decodes the stored status into what decisions may know about earlier reconciles.

A status has two parts. The operator remembers the fields of RememberedStatus for itself. The others
are a human-readable report, which may be truncated and reworded. A decision that read the report
would change with its wording. So decisions get only a Memory, and the few facts that are stored
nowhere but in the report are taken from it here.
"""

from itertools import takewhile
from typing import Any, Self

import msgspec
from msgspec.structs import replace

from hotupgrade_api.json_input import decode
from hotupgrade_api.resource_status import HotUpgradeStatus, PreflightLevel, RememberedStatus
from hotupgrade_api.revision import program_of
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_api.upgrade_record import Method, Result, UpgradeRecord
from hotupgrade_operator.release.model.causes import Cause
from hotupgrade_operator.release.model.condition import ConditionType, PreflightCheck, Reason
from hotupgrade_operator.release.model.delivery import OVERLAP_FIELD, FallbackReason

OVERLAP_CHECKS = (PreflightCheck.OVERLAP, PreflightCheck.SHARED_VOLUMES)


class Memory(RememberedStatus, frozen=True, kw_only=True):
    """Each phase of a plan returns a changed copy. The fields below are never written back."""

    # From status.upgrades, which has the last spec.revisionHistoryLimit releases.
    released_images: frozenset[str]
    unproven_images: frozenset[str]  # of the releases that have not become stable
    once_rejected: frozenset[str]  # revisions, even if they have been tried again since
    last_stable_image: str
    images_since_stable: tuple[tuple[str, str], ...]  # with their start times, the newest first
    has_open_release: bool
    hold_obstacles: dict[str, Cause]  # by image: why its hold ended, until its rollout begins
    # The last rejection came after the decision to end the hold for a rolling update.
    rejection_follows_end_of_hold: bool
    # From status.failedPods, by the pod's name. Beyond 20 pods, a pod's time begins only when
    # another one has left the list.
    unreachable_since: dict[str, str]
    not_injected_since: dict[str, str]
    # From the conditions and the preflight checks.
    image_unavailable_since: str
    forbids_overlap: bool
    last_workload_generation: int  # status.workloadGeneration
    # From features/analysis, in each plan: the version may still fail, so its release must not end.
    awaits_verdict: bool = False

    @classmethod
    def of(cls, status: HotUpgradeStatus) -> Self:
        records = _with_touched_image(status)
        stable = [each.image for each in records if each.result == Result.STABLE]
        rejected = [each for each in records if each.result == Result.REJECTED]
        recent = takewhile(lambda each: each.result != Result.STABLE, reversed(records))
        stalled = status.condition(ConditionType.STALLED)
        lacks_image = stalled.reason == Reason.IMAGE_UNAVAILABLE
        return cls(
            **_remembered_fields(status),
            released_images=frozenset(each.image for each in records if each.image),
            unproven_images=frozenset(e.image for e in records if e.result != Result.STABLE),
            once_rejected=frozenset(each.revision for each in rejected),
            last_stable_image=stable[-1] if stable else "",
            images_since_stable=tuple((e.image, e.started_at) for e in recent if e.image),
            has_open_release=any(not each.result for each in records[-1:]),
            hold_obstacles={
                each.image: Cause(each.cause, each.message)
                for each in records[-1:]
                if each.reason == FallbackReason.REQUIRES_RESTART.value
                and not (each.result or each.method)
            },
            rejection_follows_end_of_hold=any(
                each.cause and each.method == Method.HOT for each in rejected[-1:]
            ),
            unreachable_since=_failed_since(status, FallbackReason.UNREACHABLE),
            not_injected_since=_failed_since(status, FallbackReason.NOT_INJECTED),
            image_unavailable_since=stalled.last_transition_time if lacks_image else "",
            forbids_overlap=any(
                each.check == PreflightCheck.STOP_FIRST
                or (each.check in OVERLAP_CHECKS and each.level == PreflightLevel.BLOCK)
                for each in status.preflight
                if each.field != OVERLAP_FIELD  # only the answer is missing
            ),
            last_workload_generation=status.workload_generation,
        )

    @property
    def is_updating(self) -> bool:
        """Returns whether an upgrade has begun, and its revision is not the stable one."""
        return self.update_revision not in ("", self.stable_revision)

    def has_stable_program(self, revision: str) -> bool:
        """Returns whether the revision is the stable one, or differs only by a restart."""
        return program_of(revision) == program_of(self.stable_revision)

    def written_to(self, status: HotUpgradeStatus) -> HotUpgradeStatus:
        """Returns the status with the remembered fields of this memory. Its report stays."""
        return replace(status, **_remembered_fields(self))


def accepted_spec(memory: RememberedStatus) -> HotUpgradeSpec | None:
    """Returns None if no spec was accepted yet, or if this release cannot read the stored one."""
    try:
        return decode(memory.accepted_spec, HotUpgradeSpec) if memory.accepted_spec else None
    except msgspec.DecodeError:
        return None


def _with_touched_image(status: HotUpgradeStatus) -> list[UpgradeRecord]:
    """Adds a record for the image that may have changed the data, if status.upgrades lacks one.

    A restore drops status.upgrades, and recovers only that version. A restored pod may crash with
    its image, and without the record nothing would replace that pod in the next release.
    """
    records, image = status.upgrades, status.touched.image
    if not image or any(each.image == image for each in records):
        return records
    at = max((n for n, each in enumerate(records, 1) if each.result == Result.STABLE), default=0)
    lost = UpgradeRecord(number=0, image=image, result=Result.SUPERSEDED.value)
    return [*records[:at], lost, *records[at:]]


def _remembered_fields(source: RememberedStatus) -> dict[str, Any]:
    return {name: getattr(source, name) for name in RememberedStatus.__struct_fields__}


def _failed_since(status: HotUpgradeStatus, cause: FallbackReason) -> dict[str, str]:
    return {pod.name: pod.since for pod in status.failed_pods if pod.reason == cause.value}


NO_MEMORY = Memory.of(HotUpgradeStatus())  # of a new HotUpgrade
