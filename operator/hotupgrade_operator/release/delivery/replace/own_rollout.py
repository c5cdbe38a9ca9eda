"""Holds a workload's own rollout of an image midway, if the new pods respond with errors.

That rollout runs as without hotupgrade, so its image has no revision. If status.errors names the
image as failed, the prepared hold begins. The image then gets a revision, which is rejected like
any other that has failed its analysis. rolling_in_steps.py rolls the pods back.
"""

import dataclasses

from msgspec.structs import replace

from hotupgrade_api.analysis_status import ErrorsPhase
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.model import revisions
from hotupgrade_operator.release.model.actions import SettleHold
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.wanted import Wanted


def has_failed(memory: Memory, image: str) -> bool:
    """Returns whether the image has failed in its own rollout, and is not tried again."""
    errors = memory.errors
    is_in_force = errors.phase is ErrorsPhase.FAILED and errors.image == image
    return is_in_force and errors.revision in ("", memory.rejected_revision)


def as_held(workload: Workload, memory: Memory) -> Workload:
    """Returns the workload as held from the moment when the verdict is stored. Otherwise, if the
    operator were killed before it began the hold, the rollout could complete, and the image would
    become stable."""
    hold = workload.prepared_hold
    if not (hold.record and has_failed(memory, hold.record.image)):
        return workload
    return dataclasses.replace(workload, hold=hold, rolling=False)


def actions(wanted: Wanted) -> list[SettleHold]:
    """Begins or removes the prepared hold. A hold lets the operator replace pods, so no hold stays
    prepared after its release has ended."""
    workload = wanted.seen.workload
    if (record := workload.prepared_hold.record) is None:
        return []
    if has_failed(wanted.memory, record.image):
        return [SettleHold(begins=True)]
    return [] if workload.rolling or wanted.memory.has_open_release else [SettleHold(begins=False)]


def with_failed_revision(wanted: Wanted) -> Memory:
    """Once the rollout is held, the failure is that of the image's revision."""
    memory, target = wanted.memory, wanted.target
    is_new = has_failed(memory, target.image) and not memory.errors.revision
    if not (is_new and wanted.is_image_of_hold(target)):
        return memory
    limit = wanted.spec.revision_history_limit
    memory = revisions.record_attempt(memory, target, format_time(wanted.now), limit)
    errors = replace(memory.errors, revision=target.revision)
    return replace(memory, update_revision=target.revision, errors=errors)
