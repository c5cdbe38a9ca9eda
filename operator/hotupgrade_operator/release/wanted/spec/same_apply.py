"""Decides what happens if one apply changes both the pod template and the named version.

The two changes belong together: the new program may need a new variable, and the old program may
not know a new argument. The pods are replaced anyway, so the rolling update delivers the version,
as it would an image. If only a hot upgrade may deliver the version, the upgrade waits for the new
pods. A new image counts as such an edit too, because the stable version may not run on it.
"""

from datetime import datetime
from enum import Enum, auto

from msgspec.structs import replace

from hotupgrade_api.resource_status import RememberedStatus
from hotupgrade_api.revision import program_of
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.kube.timestamps import seconds_since
from hotupgrade_operator.release.delivery.checks.table import is_gated
from hotupgrade_operator.release.model import revisions
from hotupgrade_operator.release.model.condition import DELIBERATE_REJECTIONS
from hotupgrade_operator.release.model.memory import Memory
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.revisions import (
    is_rejected,
    last_rejected,
    wanted_revision,
)
from hotupgrade_operator.release.model.wanted import AssessedPod

SAME_APPLY_SECONDS = 30.0  # one apply writes HotUpgrade and workload within this time
# A program that lacks a variable may fail before the workload is written. A later edit must not
# roll out a version that was rejected for a good reason.
FAILED_EARLY_SECONDS = 10.0
UNSEEN_TEMPLATE = "unseen"  # differs from the digest of every template


class Edit(Enum):
    """How an edit of the pod template affects a release that has not become stable."""

    NONE = auto()
    BRINGS_VERSION = auto()
    COMES_FIRST = auto()


def has_just_begun(memory: RememberedStatus, now: datetime) -> bool:
    return seconds_since(memory.upgrade_started_at, now) <= SAME_APPLY_SECONDS


def without_early_rejection(seen: Observation, memory: Memory, now: datetime) -> Memory:
    known = last_rejected(memory)
    if (
        not (known and _rolls_out_edit(seen))
        or known.reason in DELIBERATE_REJECTIONS
        or memory.touched.revision
    ):
        return memory
    is_early = seconds_since(known.time, now) <= FAILED_EARLY_SECONDS
    return revisions.without_rejection(memory) if is_early else memory


def find_edit(seen: Observation, spec: HotUpgradeSpec, memory: Memory, now: datetime) -> Edit:
    revision = wanted_revision(spec.artifact, memory)
    is_stable = memory.has_stable_program(revision)
    if is_stable or is_rejected(memory, revision, seen.generation) or not _rolls_out_edit(seen):
        return Edit.NONE
    is_new = memory.update_revision != revision or has_just_begun(memory, now)
    # A return to the image's program skips the steps.
    if spec.strategy.may_roll and not (spec.artifact and is_gated(spec)):
        return Edit.BRINGS_VERSION if is_new or memory.fallback_revision == revision else Edit.NONE
    return Edit.COMES_FIRST if is_new and not _is_stuck(seen) else Edit.NONE


def goes_before_image(seen: Observation, edit: Edit) -> bool:
    """Returns whether the release must not wait for the end of an image's rollout."""
    return edit is Edit.BRINGS_VERSION or (seen.spec.artifact is not None and _is_stuck(seen))


def _is_stuck(seen: Observation) -> bool:
    """Returns whether a pod keeps crashing. If the stable version crashes with the edit, the
    rollout cannot end without the new version."""
    return any(pod.keeps_crashing and not pod.is_shutting_down for pod in seen.pods)


def mark_outgoing(pods: tuple[AssessedPod, ...], revision: str) -> tuple[AssessedPod, ...]:
    """For BRINGS_VERSION: marks the pods that were not created with the version, or no longer run
    it. The program in such a pod's own image may be older than the one in the template's image."""

    def has_version(pod: AssessedPod) -> bool:
        had = {pod.boot_revision, program_of(pod.committed_revision) or pod.boot_revision}
        return had == {program_of(revision)}

    return tuple(pod if has_version(pod) else replace(pod, is_outgoing=True) for pod in pods)


def replaces_pods(seen: Observation) -> bool:
    """A workload shows no rollout between the end of its last old pod and its first new one."""
    return seen.workload.rolling or are_all_pods_terminating(seen)


def are_all_pods_terminating(seen: Observation) -> bool:
    """Returns whether the workload asks for pods, and all its pods are shutting down."""
    return bool(seen.workload.replicas) and all(pod.is_shutting_down for pod in seen.pods)


def known_template(seen: Observation) -> str:
    """Returns the digest of the template before an edit. A new HotUpgrade has seen no earlier
    template, but it may have been created by the apply whose edit is replacing the pods. The edit
    that adds the label does not count, because no version can start in a pod without the label."""
    workload, is_new = seen.workload, not seen.memory.observed_generation
    was_enabled = any(pod.agent for pod in seen.pods) and workload.created_pods <= len(seen.pods)
    if is_new and workload.rolling and was_enabled:
        return UNSEEN_TEMPLATE
    return seen.memory.known_template


def _rolls_out_edit(seen: Observation) -> bool:
    workload = seen.workload
    is_edited = known_template(seen) not in ("", workload.own_template_digest)
    return is_edited and replaces_pods(seen) and not workload.unrollable
