"""Resolves the image in spec.artifact.source.oci before the spec is accepted.

One pod pulls the image, and checks that the path is in it. The digest of that image is written to
the status, and every pod gets the same one. Until then the last accepted spec stays in force. A
followed image is compared with the pods' own instead: see image_comparison.py.
"""

import hashlib
from dataclasses import replace

import msgspec

from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.resource import ArtifactRequires, HotUpgradeSpec, OciSource
from hotupgrade_api.resource_status import ResolvedImage
from hotupgrade_operator.delivery.table import delivery_of_next_release, image_obstacle, may_roll
from hotupgrade_operator.delivery.way import Way
from hotupgrade_operator.kube.image_container import PREFIX
from hotupgrade_operator.model.condition import Reason
from hotupgrade_operator.model.image_checks import checks_of
from hotupgrade_operator.model.image_process import process_change
from hotupgrade_operator.model.image_source import (
    image_source,
    is_resolved,
    name_with_digest,
    version_of,
    with_digest,
)
from hotupgrade_operator.model.observation import ImageCheck, Observation, Refusal
from hotupgrade_operator.model.revisions import is_rejected, wanted_revision
from hotupgrade_operator.model.standing import Standing
from hotupgrade_operator.validation import whole_image
from hotupgrade_operator.validation.accepted_spec import accepted_spec
from hotupgrade_operator.validation.followed_image import with_followed_image
from hotupgrade_operator.validation.image_comparison import compare
from hotupgrade_operator.validation.workload import replaced_path

NO_PERMISSION = 'cannot patch resource "pods/ephemeralcontainers"'  # in the words of RBAC
MOST_NAME_CHARACTERS = 128  # as of artifact.version and of a tag


def with_resolved_image(seen: Observation) -> Observation:
    """Call it after `with_accepted_spec`. The spec then names the image by its digest."""
    if seen.refusal is None:
        seen = with_followed_image(seen)
    if seen.refusal is not None:
        return _refused(seen, seen.refusal)
    source = image_source(seen.spec.artifact)
    if source is None:
        return replace(seen, image=_rolled_out(seen))
    if seen.followed_image:
        found = _with_compared_image(seen, source)
    elif is_resolved(source, seen.status.image):
        return _resolved(seen, seen.status.image)
    else:
        found = _with_checked_image(seen, _check(seen, source), source)
    name = version_of(seen.spec.artifact) or source.ref
    return replace(found, unresolved_name=name[:MOST_NAME_CHARACTERS]) if found.refusal else found


def with_inspected_image(seen: Observation) -> Observation:
    """Call it after `with_resolved_image`. A held image waits until its command is known, also for
    a rolling update. Its stop signal is needed only before the hold ends."""
    ref, status = seen.followed_image, seen.status
    if not (ref and seen.workload.held) or seen.refusal is not None:
        return seen
    if is_rejected(status, wanted_revision(seen.spec.artifact, status), seen.generation):
        return seen
    if status.image.ref != ref and any(each.of_command for each in seen.images.open):
        name = (version_of(seen.spec.artifact) or ref)[:MOST_NAME_CHARACTERS]
        waits = _resolving(seen, f"{ref} and reports its command")
        return _refused(replace(seen, unresolved_name=name), waits)
    why = "" if seen.image.refused else process_change(seen)
    if not why or any(c.cannot_start for pod in seen.pods for c in checks_of(pod, ref)[-1:]):
        return seen  # an image that cannot start is rejected, not rolled out
    return _resolved(seen, msgspec.structs.replace(seen.image, refused=why))


def _rolled_out(seen: Observation) -> ResolvedImage:
    """The status says why the template's image did not come hot, also if the webhook did not hold
    it. Any other image is forgotten, so that its tag is resolved again later."""
    known, image, stable = seen.status.image, seen.template_image, seen.status.stable_images
    if not seen.follows_workload:
        return ResolvedImage()
    if known.refused and any(each.image == known.ref for each in seen.workload.containers):
        return known
    is_new = bool(stable) and stable[-1].ref != image and not seen.workload.held
    why = delivery_of_next_release(seen).why_not_hot if is_new else ""
    return ResolvedImage(ref=image, image=image, refused=why) if why else ResolvedImage()


def _with_compared_image(seen: Observation, source: OciSource) -> Observation:
    if source.path and not source.path.startswith("/"):
        return _refused(seen, _without_path(seen, source))
    if is_resolved(source, seen.status.image):
        known = _resolved(seen, seen.status.image)
        if is_rejected(
            seen.status, wanted_revision(known.spec.artifact, seen.status), seen.generation
        ):
            return known  # no obstacle may lead to a rolling update with this image
    check = _check(seen, source)
    is_new = seen.workload.held and not is_resolved(source, seen.status.image)
    if is_new and (planned := delivery_of_next_release(seen)).way is Way.ROLLING:
        if planned.may_overlap or seen.spec.strategy.steps:
            return _for_new_pods(seen, check, planned.why_not_hot)
        # It gets no revision, so nothing rolls it back: it may have changed the data.
        waits = _resolving(seen, f"{source.ref} and reports its command")
        return _refused(seen, replace(waits, ends_hold=True))
    if seen.whole_image:
        return _with_whole_image(seen, source, check)
    compared = compare(seen, source)
    if compared.waiting and any(pod.image_container_forbidden for pod in seen.pods):
        return _forbidden(seen, check)
    seen = replace(seen, comparisons=compared.waiting)
    if compared.image is not None:
        resolved = _resolved(seen, compared.image)
        goes_hot = seen.workload.held and may_roll(seen.spec) and not compared.image.refused
        why = image_obstacle(resolved) if goes_hot else ""
        return _for_new_pods(replace(seen, comparisons=()), check, why) if why else resolved
    if compared.unavailable:
        return _refused(seen, _unavailable(check, compared.unavailable))
    return _refused(seen, _resolving(seen, f"{source.ref} and compares it with its own"))


def _with_whole_image(seen: Observation, source: OciSource, check: ImageCheck) -> Observation:
    found = whole_image.resolve(seen, source)
    if found.image is not None:
        return _resolved(seen, found.image)
    if found.unavailable:
        return _refused(seen, _unavailable(check, found.unavailable), found.check)
    return _refused(seen, _resolving(seen, source.ref), found.check)


def _resolving(seen: Observation, what: str) -> Refusal:
    text = f"{'a pod' if seen.pods else 'the first pod'} pulls the image {what}"
    if error := next((p.image_container_error for p in seen.pods if p.image_container_error), ""):
        text += f"; the last try failed: {error}"
    return Refusal(Reason.RESOLVING_IMAGE, text, temporary=True)


def _with_checked_image(seen: Observation, check: ImageCheck, source: OciSource) -> Observation:
    if not check.path.startswith("/"):
        return _refused(seen, _without_path(seen, source))
    if any(pod.image_container_forbidden for pod in seen.pods):
        return _forbidden(seen, check)
    found = [
        container
        for pod in seen.pods
        if not pod.is_ending
        for container in pod.image_containers
        if container.name == check.container
    ]
    done = next((each for each in found if each.passed), None)
    if done is not None:
        name = name_with_digest(check.ref, done.image)
        if name:
            return _resolved(seen, ResolvedImage(ref=check.ref, image=name, path=check.path))
        return _refused(seen, _unavailable(check, "its node reports no digest: name one in ref"))
    outdated = next((each.problem for each in found if each.outdated), "")
    if outdated and image_digest(check.ref):
        return _for_new_pods(seen, check, outdated)
    if outdated:
        advice = "replace the pods, for example with `kubectl rollout restart`"
        return _refused(seen, _unavailable(check, f"{outdated}: {advice}"), check)
    refused = (p.image_container_error for p in seen.pods if p.image_container_error)
    problem = next((c.problem for c in found if c.problem), "") or next(refused, "")
    if problem:
        return _refused(seen, _unavailable(check, problem), check)
    return _refused(seen, _not_checked_yet(seen, check), check)


def _not_checked_yet(seen: Observation, check: ImageCheck) -> Refusal:
    """The launcher's file checks the image. The status names the pods without one, or some of them
    in a large workload."""
    reason = Standing.NOT_INJECTED.value
    without = {pod.name for pod in seen.status.failed_pods if pod.reason == reason}
    started = {pod.name for pod in seen.pods if pod.started and not pod.is_ending}
    if started and started <= without:
        advice = "replace the pods (kubectl rollout restart)"
        return _unavailable(check, f"no pod has a launcher that could check it: {advice}")
    pod = "a pod" if seen.pods else "the first pod"
    text = f"{pod} pulls the image {check.ref} and checks {check.path}"
    return Refusal(Reason.RESOLVING_IMAGE, text, temporary=True)


def _forbidden(seen: Observation, check: ImageCheck) -> Observation:
    """The cluster allows no ephemeral containers. An init container of a new pod needs a digest; a
    followed image needs no such container."""
    why = next(pod.image_container_error for pod in seen.pods if pod.image_container_forbidden)
    refused = f"the operator may not add a container to running pods: {why}"
    if seen.followed_image:
        return _for_new_pods(seen, check, refused)
    if NO_PERMISSION in why:
        advice = "install the chart with images.enabled: true"
        return _refused(seen, _unavailable(check, f"{why}; {advice}"), check)
    if not image_digest(check.ref):
        advice = "name the image by its digest, so that a rolling update can bring it"
        return _refused(seen, _unavailable(check, f"{why}; {advice}"), check)
    return _for_new_pods(seen, check, refused)


def _for_new_pods(seen: Observation, check: ImageCheck, refused: str) -> Observation:
    """refused: why only a rolling update can bring the image."""
    image = ResolvedImage(ref=check.ref, image=check.ref, path=check.path, refused=refused)
    return _resolved(seen, image)


def _resolved(seen: Observation, image: ResolvedImage) -> Observation:
    artifact = with_digest(seen.spec.artifact, image)
    if artifact is not None and image.refused:
        artifact = msgspec.structs.replace(artifact, requires=ArtifactRequires.RESTART)
    return replace(seen, image=image, spec=msgspec.structs.replace(seen.spec, artifact=artifact))


def _refused(seen: Observation, refusal: Refusal, check: ImageCheck | None = None) -> Observation:
    spec: HotUpgradeSpec = accepted_spec(seen.status) or seen.spec
    image = seen.status.image
    return replace(seen, refusal=refusal, spec=spec, image=image, image_check=check)


def _check(seen: Observation, source: OciSource) -> ImageCheck:
    """An edited spec gets a new container: the tag may have moved, or the image was repaired."""
    path = source.path or replaced_path(seen.spec, seen.workload)
    identity = f"{seen.uid} {seen.generation} {source.ref} {path}"
    digest = hashlib.sha256(identity.encode()).hexdigest()[:16]
    return ImageCheck(f"{PREFIX}check-{digest}", source.ref, path)


def _unavailable(check: ImageCheck, why: str) -> Refusal:
    return Refusal(Reason.IMAGE_UNAVAILABLE, f"cannot use the image {check.ref}: {why}")


def _without_path(seen: Observation, source: OciSource) -> Refusal:
    field = "spec.artifact.source.oci.path"
    if source.path:
        why = f"{field} is {source.path!r}: must be an absolute path in the image"
        return Refusal(Reason.INVALID_SPEC, why)
    problem = (
        f"{field} is not set, and the container's command does not name the program by an "
        "absolute path"
    )
    if seen.pods or (seen.spec.artifact and seen.spec.artifact.replaces):
        return Refusal(Reason.INVALID_SPEC, f"{problem}: must be the program's path in the image")
    # The change of the template that brings the pods may also bring the command.
    why = f"{problem}: one of them must name it when the first pod starts"
    return Refusal(Reason.RESOLVING_IMAGE, why, temporary=True)
