"""Decides which image the spec asks for, and finds its digest.

An artifact without a ref follows the image of the workload. While the webhook holds a rollout, the
template's image is the artifact, and the module for its way of delivery resolves the digest.
Afterwards new pods have that image themselves.

An image that the spec names is pulled by one pod, which checks that the path is in it. The digest
is written to the status, so that every pod gets the same one.
"""

import hashlib
from dataclasses import replace

import msgspec

from hotupgrade_api.artifact import OciScope, OciSource
from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.image_status import ResolvedImage
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.kube.workload_kind import ROLLING_KINDS, can_be_held
from hotupgrade_operator.objects.records.image_container import NO_PERMISSION, PREFIX
from hotupgrade_operator.objects.workload import Workload
from hotupgrade_operator.release.delivery.checks.image_process import why_process_differs
from hotupgrade_operator.release.delivery.checks.pod_checks import (
    MAY_NOT_UPGRADE,
    forbidden_container,
    too_many_images,
)
from hotupgrade_operator.release.delivery.checks.table import forecast
from hotupgrade_operator.release.delivery.hot import image_check, image_copy
from hotupgrade_operator.release.delivery.replace import missed_injection, own_rollout, rolling
from hotupgrade_operator.release.model.app_command import named_path
from hotupgrade_operator.release.model.causes import NO_CAUSE, Cause, CauseId
from hotupgrade_operator.release.model.image_source import (
    followed_scope,
    image_source,
    is_resolved,
    name_with_digest,
)
from hotupgrade_operator.release.model.observation import Observation
from hotupgrade_operator.release.model.resolution import (
    ImageCheck,
    Invalid,
    Pulling,
    PullingForRollout,
    PullingInNewPod,
    Resolution,
    Resolved,
    pinned_spec,
    pulling,
    unavailable,
)
from hotupgrade_operator.release.model.revisions import is_rejected, stable, wanted_revision
from hotupgrade_operator.release.model.wanted import ImageFacts, Release, Wanted
from hotupgrade_operator.release.wanted.recovery import pods_with_good_image
from hotupgrade_operator.release.wanted.rejected_version import with_kept_rejection

NO_REF = "spec.artifact.source.oci.ref is not set"
NO_CONTAINER = "spec.container is not set: must name one of the containers, whose image is followed"
HAS_ROLLED = Cause(CauseId.ROLLOUT_UNDER_WAY, "the workload has begun to roll out the image")


def why_not_followed(
    spec: HotUpgradeSpec, workload: Workload, *, can_follow: bool, can_change_images: bool
) -> str:
    """The flags are the chart's images.follow and images.whole."""
    ref = spec.workload_ref
    if not can_be_held(ref):
        kinds = ", ".join(ROLLING_KINDS)
        return f"{NO_REF}: must be set for a {ref.kind}; followed are {kinds} of apps/v1"
    if not can_follow:
        return f"{NO_REF}: must be set, or the chart installed with images.follow: true"
    if followed_scope(spec.artifact) is OciScope.IMAGE and not can_change_images:
        what = "spec.artifact.source.oci.scope is Image"
        return f"{what}: must be Path, or the chart installed with images.whole: true"
    if not workload.app(spec.container).image:
        return NO_CONTAINER
    return ""


def followed_image(seen: Observation) -> str:
    """Returns the template's image if the rollout is held for it, or if it was delivered hot."""
    image, hold = seen.workload.app(seen.spec.container).image, seen.workload.hold
    only_restarts = hold.has_good_image and hold.record and hold.record.good_settings
    # Pods that a partition or OnDelete leaves behind must not follow the others.
    is_free = not (seen.workload.held or seen.workload.left_behind)
    # After a rolling update has taken over, the watch may still show a pod that got the image hot.
    is_free = is_free and not (seen.memory.image.refused and seen.memory.image.ref == image)
    upgraded_pods = pods_with_good_image(seen, image) if is_free else []
    in_pods = any(pod.first_image not in ("", image) for pod in upgraded_pods)
    is_delivered_hot = stable(seen.memory).image == image or in_pods
    return image if is_delivered_hot or (seen.workload.held and not only_restarts) else ""


def resolve(
    seen: Observation, release: Release, spec: HotUpgradeSpec, scope: OciScope | None
) -> Resolution:
    """Finds the digest of the image that `spec` names. `scope` is None unless the image is
    followed."""
    source = image_source(spec.artifact)
    if source is None:
        return Resolved(_rolled_out_image(seen, release, spec, scope)) if scope else Resolved()
    is_known = is_resolved(source, seen.memory.image)
    if scope:
        found = _resolve_followed(seen, release, spec, source, scope)
    else:
        found = Resolved(seen.memory.image) if is_known else _resolve_named(seen, spec, source)
    is_new = not is_known and release in (Release.NAMED, Release.NEW_IMAGE)
    if is_new and isinstance(found, Resolved):
        digest = image_digest(found.image.image)
        return _with_obstacle(found, too_many_images(seen, spec, digest))
    return found


def resolve_after_inspection(seen: Observation, facts: ImageFacts, found: Resolved) -> Resolution:
    """The image of a held rollout waits until its command is known, even if a rolling update will
    deliver it. The image's stop signal is needed only before the hold ends."""
    if _is_rejected(seen, facts.spec):
        return found
    ref = found.image.ref
    if seen.memory.image.ref != ref and facts.images.awaits_command:
        waits = pulling(seen, f"{ref} and reports its command")
        return replace(waits, comparisons=found.comparisons)
    why = Cause(CauseId.COMMAND_CHANGED, why_process_differs(facts, ref, found.image))
    return _with_obstacle(found, why)


def _with_obstacle(found: Resolved, why: Cause) -> Resolved:
    has_verdict = found.image.refused or found.cannot_start
    return found if has_verdict else replace(found, image=why.written_to(found.image))


def _rolled_out_image(
    seen: Observation, release: Release, spec: HotUpgradeSpec, scope: OciScope
) -> ResolvedImage:
    """Returns the template's image with the cause that prevented its hot upgrade, even if the
    webhook did not hold its rollout. Any other image is forgotten, so that its tag is resolved
    again later."""
    known, stable_images, workload = seen.memory.image, seen.memory.stable_images, seen.workload
    if known.refused and any(each.image == known.ref for each in workload.containers):
        return known
    image, why = workload.app(spec.container).image, NO_CAUSE
    if release is Release.LEFT_TO_WORKLOAD and stable_images and stable_images[-1].ref != image:
        why = forecast(seen, spec, scope).first_cause
    # The old pods that showed the obstacle may be gone by now.
    why = why or seen.memory.hold_obstacles.get(image, NO_CAUSE)
    return why.written_to(ResolvedImage(ref=image, image=image)) if why else ResolvedImage()


def _resolve_followed(
    seen: Observation, release: Release, spec: HotUpgradeSpec, source: OciSource, scope: OciScope
) -> Resolution:
    """No running pod pulls an image that only new pods can get."""
    if source.path and not source.path.startswith("/"):
        return _without_path(seen, source)
    known, is_edited = seen.memory.image, seen.workload.hold.rolls
    is_known = is_resolved(source, known)
    if release is Release.NEW_IMAGE and own_rollout.has_failed(seen.memory, source.ref):
        why = Cause.of_image(known) if known.ref == source.ref else NO_CAUSE
        return rolling.resolve(seen, spec, source, why or HAS_ROLLED)
    is_new = release.holds_rollout and not is_known
    if is_new or is_edited:
        expected = forecast(seen, spec, scope)
        can_go_back = expected.may_overlap or expected.can_roll_in_steps
        if is_edited and not can_go_back:
            return _left_to_workload(seen, source)
        if is_new and expected.obstacles and spec.strategy.may_roll:
            if can_go_back or spec.strategy.steps:
                return rolling.resolve(seen, spec, source, expected.first_cause)
            return _left_to_workload(seen, source, expected.first_cause)
    if is_known and _is_rejected(seen, pinned_spec(spec, known)):
        return Resolved(known)  # no obstacle may lead to a rolling update with this image
    is_lost = release is Release.DELIVERED_HOT and not is_known
    if is_lost and (earlier := _stable_image_without_launcher(seen, source.ref)):
        return Resolved(earlier)
    in_pods = image_check.resolve if scope is OciScope.IMAGE else image_copy.resolve
    return in_pods(seen, release, spec, source)


def _stable_image_without_launcher(seen: Observation, ref: str) -> ResolvedImage | None:
    """After an undo while no operator answered, all pods may have the stable image and no launcher.
    No pod can then resolve the image again, so this returns the result that was stored when the
    image became stable."""
    target = stable(seen.memory)
    source = image_source(target.artifact)
    if not seen.pods or any(pod.injected for pod in seen.pods):
        return None
    if target.artifact is None or source is None or target.image != ref:
        return None
    return ResolvedImage(
        ref=ref,
        image=source.ref,
        path=source.path,
        replaces=target.artifact.replaces,
        compared=[image_digest(source.ref)] if source.path else [],  # compared only with itself
    )


def _left_to_workload(seen: Observation, source: OciSource, obstacle: Cause = NO_CAUSE) -> Pulling:
    """Leaves the image to the workload's own rollout. The image may change the data, so it gets no
    revision, and nothing rolls it back."""
    waits = pulling(seen, f"{source.ref} and reports its command")
    return PullingForRollout(waits.message, obstacle=obstacle)


def _is_rejected(seen: Observation, spec: HotUpgradeSpec) -> bool:
    memory = with_kept_rejection(seen, spec)
    return is_rejected(memory, wanted_revision(spec.artifact, memory), seen.generation)


def _resolve_named(seen: Observation, spec: HotUpgradeSpec, source: OciSource) -> Resolution:
    ref, path = source.ref, source.path or named_path(spec, seen.workload)
    if not path.startswith("/"):
        return _without_path(seen, source)
    # An edited spec gets a new container: the tag may have moved, or the image was repaired.
    digest = hashlib.sha256(f"{seen.uid} {seen.generation} {ref} {path}".encode()).hexdigest()
    check = ImageCheck(f"{PREFIX}check-{digest[:16]}", ref, path)
    pods = (pod for pod in seen.pods if not pod.terminating)
    found = [each for pod in pods if (each := pod.image_container(check.container))]
    if why := forbidden_container(seen.pods):
        if NO_PERMISSION in why:
            why += "; install the chart with images.enabled: true"
        elif image_digest(ref):  # the init container of a new pod needs the digest
            obstacle = Cause(CauseId.NO_COPY, f"{MAY_NOT_UPGRADE}: {why}")
            with_path = msgspec.structs.replace(source, path=path)
            return rolling.resolve(seen, spec, with_path, obstacle)
        else:
            why += "; name the image by its digest, so that a rolling update can bring it"
    elif done := next((each for each in found if each.passed), None):
        if name := name_with_digest(ref, done.image):
            return Resolved(ResolvedImage(ref=ref, image=name, path=path))
        return unavailable(ref, "its node reports no digest: name one in ref")
    else:
        # A transient error of the API server must not stall the release: the request is repeated.
        why = next((each.problem for each in found if each.problem), "")
    waits = unavailable(ref, why) if why else pulling(seen, f"{ref} and checks {path}")
    return replace(waits, check=check)


def resolve_without_launcher(wanted: Wanted) -> Resolution | None:
    """A named image is checked by the launcher's executable, so a new pod is needed if no pod has a
    launcher. Returns None if the resolution stays as it is."""
    found = wanted.resolution
    check = found.check if isinstance(found, Pulling) and not wanted.follows_workload else None
    if check is None:
        return None
    started = [pod for pod in wanted.active_pods if pod.runs]
    if any(pod.injected for pod in started):
        return None
    why = "no pod has a launcher that could check it"
    if missed_injection.is_successor_overdue(wanted):
        deadline = wanted.spec.progress_deadline_seconds
        why += f", and no successor has started within {deadline} s: see `kubectl describe pods`"
    elif not started:
        return None
    elif step := missed_injection.replacement_for_check(wanted):
        return PullingInNewPod(f"a new pod will check the image {check.ref}; {step.text}", check)
    else:
        why += ": replace the pods (kubectl rollout restart)"
    return replace(unavailable(check.ref, why), check=check)


def _without_path(seen: Observation, source: OciSource) -> Pulling | Invalid:
    field = "spec.artifact.source.oci.path"
    if source.path:
        return Invalid(f"{field} is {source.path!r}: must be an absolute path in the image")
    why = "the container's command does not name the program by an absolute path"
    problem = f"{field} is not set, and {why}"
    if seen.pods or (seen.spec.artifact and seen.spec.artifact.replaces):
        return Invalid(f"{problem}: must be the program's path in the image")
    # The change of the template that brings the pods may also bring the command.
    return Pulling(f"{problem}: one of them must name it when the first pod starts")
