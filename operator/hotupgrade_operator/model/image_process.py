"""The command and the stop signal that the app gets from its image, and what follows from them.

Both are fixed when a container is created, so an image that changes one needs new pods.
"""

import hashlib
import shlex

from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.image_status import ImageConfig
from hotupgrade_operator.kube.inspection import SIGNALS, Question, digest_of
from hotupgrade_operator.model.image_source import exact_name, name_to_pull, with_image_digest
from hotupgrade_operator.model.observation import Observation, PodObservation

MAX_COMMAND_CHARACTERS = 120  # in a message
SET_COMMAND = "set the container's command"


def questions(seen: Observation) -> list[Question]:
    """All that must be known. Of two images with one tag, the newer comes last."""
    app = seen.app
    of_command = bool(app.name) and not app.command
    if not seen.images.enabled or not (of_command or uses_signal_of_image(seen)):
        return []
    images = {
        (pod.first_image, pod.image_digest, pod.image_id): pod
        for pod in sorted(seen.pods, key=lambda pod: pod.created)
        if pod.first_image and pod.image_id and not pod.terminating
    }
    found = []
    for pod in sorted(images.values(), key=lambda pod: pod.created):
        ref, digest = _first_image(pod)
        has_it = pod.image_id.endswith(digest)  # with a twin, it may have another by now
        pull = exact_name(ref, pod.image_id) if has_it else with_image_digest(ref, digest)
        found.append(Question(ref, digest, pull, of_command))
    if of_command and (hold := seen.workload.hold.record):  # new pods get it
        found.append(Question(hold.good_image, "", hold.good_image, of_command))
    if seen.workload.held and seen.image.ref == app.image and image_digest(seen.image.image):
        pull = name_to_pull(seen.image.image, app.image)
        found.append(Question(app.image, image_digest(seen.image.image), pull, of_command))
    elif of_command:
        found.append(Question(app.image, "", app.image, of_command))
    return found


def image_command(seen: Observation) -> list[str]:
    """For the status: spec.command, if it is or was the command of the pods' image."""
    app, view = seen.app, seen.images
    if app.command or not view.own_command(seen.spec):
        return view.image_command if app.command else seen.spec.command
    images = {_first_image(pod) for pod in seen.pods} or {(app.image, "")}
    is_of_image = any(_command(seen, view.find(*each)) == seen.spec.command for each in images)
    return seen.spec.command if is_of_image else []


def uses_command_of_image(seen: Observation) -> bool:
    app = seen.app
    is_set = app.command or seen.images.own_command(seen.spec)
    return seen.images.enabled and bool(app.name) and not is_set


def uses_signal_of_image(seen: Observation) -> bool:
    return not _chosen_signal(seen)


def stop_signal(seen: Observation, pod: PodObservation) -> str:
    """For the pod's processes. Empty if it is not known."""
    config = seen.images.find(*_first_image(pod))
    return SIGNALS.get(_chosen_signal(seen) or (config.stop_signal if config else ""), "")


def awaits_stop_signal(seen: Observation, pod: PodObservation) -> bool:
    is_asked = any(each.ref == pod.first_image for each in seen.images.open)
    return is_asked and not stop_signal(seen, pod)


def unknown_stop_signal(seen: Observation) -> str:
    """Why an old process would not get its stop signal; empty if nothing speaks against it."""
    if chosen := _chosen_signal(seen):
        why = f"lifecycle.stopSignal is {chosen}, which spec.handoff.stopSignal cannot be"
        return "" if chosen in SIGNALS else why
    failed = {(each.ref, each.digest): each for each in seen.images.configs if not each.stop_signal}
    pods = seen.pods if failed and seen.images.enabled else ()
    images = (_first_image(pod) for pod in pods if pod.injected and not pod.is_ending)
    return next((_no_signal(failed[each]) for each in images if each in failed), "")


def process_change(seen: Observation) -> str:
    """Why running pods would not start or stop the followed image as a new pod does. Empty also
    while that is not known."""
    hold = seen.workload.hold.record
    new = seen.images.find(seen.followed_image, image_digest(seen.image.image))
    if new is None or not seen.images.enabled or (hold and hold.image == hold.good_image):
        return ""
    kinds = {
        (pod.first_image, pod.first_image_key, pod.command): pod
        for pod in seen.pods
        if pod.injected and not pod.is_ending
    }
    found = (_other_command(seen, p, new) or _other_signal(seen, p, new) for p in kinds.values())
    return next(filter(None, found), "")


def moved_tag(seen: Observation) -> str:
    """A token for a rolling update, if pods got the command of an image that their tag no longer
    named. It stays the same while nodes have different images with that tag."""
    config = seen.images.find(seen.template_image) if uses_command_of_image(seen) else None
    if config is None or (command := _command(seen, config)) is None:
        return ""
    others = (p for p in seen.pods if p.command_of_image and p.command != tuple(command))
    present = (pod for pod in others if pod.injected and not pod.is_ending)
    if not any(_first_image(pod)[1] == config.digest for pod in present):
        return ""
    digests = sorted(each.digest for each in seen.images.configs if each.ref == config.ref)
    return f"command.{hashlib.sha256(' '.join(digests).encode()).hexdigest()[:16]}"


def unknown_command(config: ImageConfig) -> str:
    return f"cannot learn ENTRYPOINT and CMD of {config.ref}: {config.problem}; {SET_COMMAND}"


def _other_command(seen: Observation, pod: PodObservation, new: ImageConfig) -> str:
    if not uses_command_of_image(seen):
        return ""
    if (command := _command(seen, new)) is None:
        return unknown_command(new) if new.problem else ""
    if tuple(command) == pod.command:
        return ""
    old = seen.images.find(*_first_image(pod))
    field = "ENTRYPOINT or CMD"
    if old is not None and _command(seen, old) == list(pod.command):
        field = "CMD" if old.entrypoint == new.entrypoint else "ENTRYPOINT"
    words = shlex.join(command)[:MAX_COMMAND_CHARACTERS]
    return f"its {field} differs from the command of the running pods: it runs {words!r}"


def _other_signal(seen: Observation, pod: PodObservation, new: ImageConfig) -> str:
    if not uses_signal_of_image(seen):
        return ""
    if not new.stop_signal:
        return _no_signal(new)
    if (old := stop_signal(seen, pod)) not in ("", new.stop_signal):
        return f"its STOPSIGNAL is {new.stop_signal}, and that of {pod.first_image} is {old}"
    return unknown_stop_signal(seen)


def _no_signal(config: ImageConfig) -> str:
    why = config.problem or "the launcher cannot send or receive it"
    return f"cannot learn the STOPSIGNAL of {config.ref}: {why}; set spec.handoff.stopSignal"


def _chosen_signal(seen: Observation) -> str:
    return seen.images.own_stop_signal(seen.spec) or seen.app.stop_signal


def _command(seen: Observation, config: ImageConfig | None) -> list[str] | None:
    return config.command(bool(seen.app.arguments)) if config else None


def _first_image(pod: PodObservation) -> tuple[str, str]:
    return pod.first_image, pod.image_digest or digest_of(pod.image_id)
