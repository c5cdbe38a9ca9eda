"""Observation -> Wanted: classifies the release, and chooses its delivery.

Both decisions are made once, here, so that no two parts of a plan can disagree about them.
"""

from dataclasses import replace
from datetime import datetime
from functools import partial

import msgspec

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.image_status import ResolvedImage
from hotupgrade_api.revision import program_of
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.release.delivery.checks.facts import Facts
from hotupgrade_operator.release.delivery.checks.table import delivery, forecast
from hotupgrade_operator.release.delivery.replace import missed_injection
from hotupgrade_operator.release.model.causes import Cause
from hotupgrade_operator.release.model.image_source import followed_scope, image_source, version_of
from hotupgrade_operator.release.model.image_view import ImageView
from hotupgrade_operator.release.model.memory import Memory, accepted_spec
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.resolution import (
    Invalid,
    Resolution,
    Resolved,
    pinned_spec,
    spec_with_ref,
)
from hotupgrade_operator.release.model.revisions import (
    is_rejected,
    last_accepted,
    target_of,
)
from hotupgrade_operator.release.model.wanted import ImageFacts, Release, Wanted
from hotupgrade_operator.release.pods.health import is_down_with_data
from hotupgrade_operator.release.wanted import image, pods, recovery, restart
from hotupgrade_operator.release.wanted.injection import next_injection
from hotupgrade_operator.release.wanted.inspections import update_image_view
from hotupgrade_operator.release.wanted.rejected_version import with_kept_rejection
from hotupgrade_operator.release.wanted.spec import same_apply
from hotupgrade_operator.release.wanted.spec.same_apply import Edit
from hotupgrade_operator.release.wanted.spec.sources import find_unverified_sources
from hotupgrade_operator.release.wanted.spec.spec_in_force import checked_spec

MAX_NAME_CHARACTERS = 128  # as of artifact.version and of a tag


def find_wanted(seen: Observation, now: datetime) -> Wanted:
    wanted = recovery.recover(seen, partial(_find, now=now))
    if unchecked := image.resolve_without_launcher(wanted):
        wanted = _find(wanted.seen, now, unchecked)
    return wanted


def _find(seen: Observation, now: datetime, unchecked: Resolution | None = None) -> Wanted:
    """`unchecked` is the resolution of a named image that no pod can check."""
    # 1. The spec, the image that it names or follows, and the kind of release.
    named, invalid = checked_spec(seen)
    scope, followed = None if invalid else followed_scope(named.artifact), ""
    if scope and (why := _why_not_followed(seen)):
        invalid = Invalid(why)
    elif scope:
        followed = image.followed_image(seen)
        named = spec_with_ref(named, followed)
    release = _classify(seen, follows=scope is not None, is_delivered_hot=bool(followed))
    # 2. The image's digest, command and stop signal. The spec is not accepted without them. Nor is
    # it accepted while it names a known digest at a source that no pod has fetched from.
    unverified = find_unverified_sources(seen, None if invalid else named, now)
    found = (
        invalid or unchecked or unverified.resolution or image.resolve(seen, release, named, scope)
    )
    spec, resolved = _spec_and_image_in_force(seen, named, found)
    facts = ImageFacts(seen.stored_images, spec, seen.workload, seen.pods)
    images = update_image_view(seen, facts, resolved, now)
    if followed and release.holds_rollout and isinstance(found, Resolved):
        found = image.resolve_after_inspection(seen, replace(facts, images=images), found)
        spec, resolved = _spec_and_image_in_force(seen, named, found)
    is_accepted = isinstance(found, Resolved)
    # 3. Whether a restart begins, and the revision.
    rolls = _rolls_out_image(seen, is_left=scope is not None and not followed)
    memory, edit = seen.memory, Edit.NONE
    if is_accepted:
        memory = restart.next_memory(seen, spec, with_kept_rejection(seen, spec), now)
        memory = msgspec.structs.replace(memory, superseded_artifact="")
        if release is Release.NAMED:
            memory = same_apply.without_early_rejection(seen, memory, now)
            edit = same_apply.find_edit(seen, spec, memory, now)
            rolls = rolls and not same_apply.goes_before_image(seen, edit)
        memory = _reset_upgrade_for_new_pods(
            seen, release, memory, rolls or edit is Edit.COMES_FIRST, now
        )
    injection = next_injection(seen, now)
    memory = msgspec.structs.replace(memory, injection=injection, sources=unverified.states)
    target = target_of(spec, memory, followed) if is_accepted else last_accepted(memory)
    # 4. The delivery, with what the nodes have found in the image.
    image_findings = (Cause.of_image(resolved), images.unknown_stop_signal)
    known = Facts.of_reconcile(seen, spec, scope if followed else None, *image_findings)
    decided = delivery(known)
    next_forecast = (
        forecast(seen, spec, scope, *image_findings) if scope and not followed else decided
    )
    # 5. The pods. Those without a launcher may stay if the next image replaces them anyway.
    all_roll = spec.strategy.may_roll and any(each.check for each in next_forecast.obstacles)
    memory = msgspec.structs.replace(memory, expects_rolling=all_roll)
    has_rolled = memory.fallback_revision or missed_injection.may_stay(seen, memory.rollout)
    stay = bool(scope and (all_roll or has_rolled))
    assessed = pods.assess(
        seen, release, _without_image_command(spec, images), decided, now, uninjected_pods_stay=stay
    )
    if release is Release.NAMED and not is_rejected(memory, target.revision, seen.generation):
        assessed = pods.assess_for_named_version(assessed, known, target.revision)
    if edit is Edit.BRINGS_VERSION:
        assessed = same_apply.mark_outgoing(assessed, target.revision)
    if memory.restart.number:
        goal = _destination_revision(
            seen, memory, target.revision if is_accepted else memory.update_revision
        )
        assessed = pods.assess_for_restart(
            assessed, known, decided.why_not_hot, goal, memory.stable_revision
        )
    source = None if is_accepted or invalid else image_source(named.artifact)
    name = (version_of(named.artifact) or source.ref) if source else ""
    name = named.artifact.version if unverified.resolution and named.artifact else name
    return Wanted(
        seen=seen,
        now=now,
        release=release,
        spec=spec,
        memory=memory,
        target=target,
        resolution=found,
        delivery=decided,
        forecast=next_forecast,
        pods=assessed,
        images=images,
        scope=scope,
        followed_image=followed,
        rolls_out_image=rolls,
        awaits_edit=edit is Edit.COMES_FIRST,
        comes_with_edit=edit is Edit.BRINGS_VERSION,
        unresolved_name=name[:MAX_NAME_CHARACTERS],
        source_checks=unverified.checks,
    )


def _why_not_followed(seen: Observation) -> str:
    can_follow, whole = seen.can_follow, seen.can_change_images
    return image.why_not_followed(
        seen.spec, seen.workload, can_follow=can_follow, can_change_images=whole
    )


def _destination_revision(seen: Observation, memory: Memory, revision: str) -> str:
    """Returns the revision that the pods go to if this one is wanted."""
    return memory.stable_revision if is_rejected(memory, revision, seen.generation) else revision


def _classify(seen: Observation, *, follows: bool, is_delivered_hot: bool) -> Release:
    hold = seen.workload.hold
    if hold.has_good_image:
        return Release.RESTART if hold.new_settings else Release.UNDO
    if hold.state.is_held:
        return Release.NEW_IMAGE
    if not follows:
        return Release.NAMED
    return Release.DELIVERED_HOT if is_delivered_hot else Release.LEFT_TO_WORKLOAD


def _spec_and_image_in_force(
    seen: Observation, spec: HotUpgradeSpec, found: Resolution
) -> tuple[HotUpgradeSpec, ResolvedImage]:
    if isinstance(found, Resolved):
        return pinned_spec(spec, found.image), found.image
    return accepted_spec(seen.memory) or spec, seen.memory.image


def _without_image_command(spec: HotUpgradeSpec, images: ImageView) -> HotUpgradeSpec:
    """Drops a command that only repeats an image's: a pod with another command is then not
    outdated."""
    is_chosen = images.own_command(spec) == spec.command
    return spec if is_chosen else msgspec.structs.replace(spec, command=[])


def _rolls_out_image(seen: Observation, *, is_left: bool) -> bool:
    """Returns whether some pods do not have the template's image yet. With `is_left`, a followed
    image is left to the workload."""
    images = set(filter(seen.workload.lacks_image, {pod.base_image for pod in seen.pods} - {""}))
    old = [pod.agent for pod in seen.pods if pod.agent and pod.agent.base.image in images]
    # With a partition or OnDelete, a user replaces the pods. Until then the pods keep the version
    # that was delivered hot: the program of their own image is an older version.
    stays_hot = is_left and any(program_of(agent.revision) != IMAGE_REVISION for agent in old)
    return bool(old) and (seen.workload.rolling or stays_hot)


def _reset_upgrade_for_new_pods(
    seen: Observation, release: Release, memory: Memory, rolls: bool, now: datetime
) -> Memory:
    """Restarts the upgrade if one `kubectl apply` has changed both the revision and the pod
    template. `rolls` means that the workload's own rollout comes first."""
    if not memory.is_updating:
        return memory
    if release is Release.NAMED and is_down_with_data(seen.pods, memory.touched):
        rolls = False  # the upgrade would begin again in every reconcile, and never time out
    # With a fallback revision, the rollout is the one that the operator started.
    is_one_apply = same_apply.has_just_begun(memory, now) and not memory.fallback_revision and rolls
    return msgspec.structs.replace(memory, update_revision="") if is_one_apply else memory
