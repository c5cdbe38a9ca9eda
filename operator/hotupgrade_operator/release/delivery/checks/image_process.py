"""Decides whether running pods would start and stop an image's app as a new pod does.

The command and the stop signal are fixed when a container is created, so an image that changes
either needs new pods.
"""

import hashlib
import re
import shlex

from hotupgrade_api.image_copy import image_digest
from hotupgrade_api.image_status import ImageConfig, ResolvedImage
from hotupgrade_operator.objects.app_init_containers import Reruns
from hotupgrade_operator.objects.records.inspection import SIGNALS, InspectionRequest, digest_of
from hotupgrade_operator.release.model.image_source import (
    exact_name,
    name_to_pull,
    repository_of,
    with_image_digest,
)
from hotupgrade_operator.release.model.observation import PodObservation
from hotupgrade_operator.release.model.wanted import ImageFacts

MAX_COMMAND_CHARACTERS = 120  # in a message
SET_COMMAND = "set the container's command"
SET_SIGNAL = "set spec.handoff.stopSignal to the image's, or to SIGTERM if this image has none"
# The STOPSIGNAL of official images, by a pattern for the start of their name or their program's.
USUAL_SIGNALS = {
    "nginx|openresty|php|wordpress|kong": "SIGQUIT",
    "httpd|apache2": "SIGWINCH",
    "postgres|postgresql|postgis": "SIGINT",
    "haproxy": "SIGUSR1",
}


def inspection_requests(facts: ImageFacts, image: ResolvedImage) -> list[InspectionRequest]:
    """Returns what must be known about images. Of two images with the same tag, the newer comes
    last."""
    app = facts.app
    of_command = bool(app.name and not app.command) or bool(_init_without_command(facts))
    if not facts.images.enabled or not (of_command or uses_signal_of_image(facts)):
        return []
    images = {
        (pod.first_image, pod.image_digest, pod.image_id): pod
        for pod in sorted(facts.pods, key=lambda pod: pod.created)
        if pod.first_image and pod.image_id and not pod.terminating
    }
    found = []
    for pod in sorted(images.values(), key=lambda pod: pod.created):
        ref, digest = _first_image(pod)
        has_digest = pod.image_id.endswith(digest)  # a twin's pod may have another image by now
        pull = exact_name(ref, pod.image_id) if has_digest else with_image_digest(ref, digest)
        found.append(InspectionRequest(ref, digest, pull, of_command))
    if of_command and (hold := facts.workload.hold.record):  # new pods get the good image
        found.append(InspectionRequest(hold.good_image, "", hold.good_image, of_command))
    if facts.workload.held and image.ref == app.image and image_digest(image.image):
        pull = name_to_pull(image.image, app.image)
        found.append(InspectionRequest(app.image, image_digest(image.image), pull, of_command))
    elif of_command or (facts.workload.held and any(pod.has_keeper for pod in facts.pods)):
        # If the inspection waited for the image's check, it would start during a keeper's gap, and
        # slow the app down.
        found.append(InspectionRequest(app.image, "", app.image, of_command))
    return found


def image_command(facts: ImageFacts) -> list[str]:
    """Returns spec.command if that is or was the command of the pods' image."""
    app, view = facts.app, facts.images
    if app.command or not view.own_command(facts.spec):
        return view.image_command if app.command else facts.spec.command
    images = {_first_image(pod) for pod in facts.pods} or {(app.image, "")}
    is_of_image = any(_command(facts, view.find(*each)) == facts.spec.command for each in images)
    return facts.spec.command if is_of_image else []


def uses_command_of_image(facts: ImageFacts) -> bool:
    app = facts.app
    is_set = app.command or facts.images.own_command(facts.spec)
    return facts.images.enabled and bool(app.name) and not is_set


def uses_signal_of_image(facts: ImageFacts) -> bool:
    return not _chosen_signal(facts)


def stop_signal(facts: ImageFacts, pod: PodObservation) -> str:
    """Returns the stop signal of the pod's processes, or an empty text if it is not known."""
    config = facts.images.find(*_first_image(pod))
    image_signal = config.stop_signal if config else pod.stop_signal
    return SIGNALS.get(_chosen_signal(facts) or image_signal, "")


def awaits_stop_signal(facts: ImageFacts, pod: PodObservation) -> bool:
    is_asked = any(each.ref == pod.first_image for each in facts.images.open)
    return is_asked and not stop_signal(facts, pod)


def unknown_stop_signal(facts: ImageFacts) -> str:
    """Returns why an old process would not get its stop signal, or an empty text."""
    if chosen := _chosen_signal(facts):
        why = f"lifecycle.stopSignal is {chosen}, which spec.handoff.stopSignal cannot be"
        return "" if chosen in SIGNALS else why
    failed = {
        (each.ref, each.digest): each for each in facts.images.configs if not each.stop_signal
    }
    pods = facts.pods if failed and facts.images.enabled else ()
    images = (_first_image(pod) for pod in pods if pod.injected and not pod.terminating)
    return next((_no_signal(failed[each]) for each in images if each in failed), "")


def suspected_stop_signal(facts: ImageFacts) -> str:
    """Returns why SIGTERM is probably wrong, or an empty text. Without an inspection, the
    handlers of a running program can suggest that its image has a STOPSIGNAL, and so can a name."""
    app, unknown = facts.app, [pod for pod in facts.pods if not stop_signal(facts, pod)]
    if facts.pods and not unknown:
        return ""
    if signal := max((p.launcher.other_stop_signal for p in unknown if p.launcher), default=""):
        return f"the app handles {signal}, which may be its image's STOPSIGNAL; {SET_SIGNAL}"
    first, second = [*(app.command or facts.spec.command), *app.args, "", ""][:2]
    paths = (repository_of(app.image), first, second if "entrypoint" in first else "")
    for name in (path.rpartition("/")[2] for path in paths if uses_signal_of_image(facts)):
        for pattern, signal in USUAL_SIGNALS.items():
            if re.match(f"({pattern})(?![a-z])", name):
                return f"the image of {name} usually has the STOPSIGNAL {signal}; {SET_SIGNAL}"
    return ""


def why_process_differs(facts: ImageFacts, ref: str, image: ResolvedImage) -> str:
    """Returns why running pods would not start or stop the followed image as a new pod does. The
    result is also empty while that is not known."""
    new = facts.images.find(ref, image_digest(image.image))
    if new is None or not facts.images.enabled or facts.workload.hold.has_good_image:
        return ""
    if why := _unknown_init_command(facts, new):
        return why
    kinds = {
        (pod.first_image, pod.first_image_key, pod.command): pod
        for pod in facts.pods
        if pod.injected and not pod.is_shutting_down
    }
    found = (_other_command(facts, p, new) or _other_signal(facts, p, new) for p in kinds.values())
    return next(filter(None, found), "")


def token_for_moved_tag(facts: ImageFacts) -> str:
    """Returns a token for a rolling update, if pods got the command of an image that their tag no
    longer named. The token stays the same while nodes have different images with that tag."""
    config = facts.images.find(facts.app.image) if uses_command_of_image(facts) else None
    if config is None or (command := _command(facts, config)) is None:
        return ""
    others = (p for p in facts.pods if p.command_of_image and p.command != tuple(command))
    present = (pod for pod in others if pod.injected and not pod.is_shutting_down)
    if not any(_first_image(pod)[1] == config.digest for pod in present):
        return ""
    digests = sorted(each.digest for each in facts.images.configs if each.ref == config.ref)
    return f"command.{hashlib.sha256(' '.join(digests).encode()).hexdigest()[:16]}"


def unknown_command(config: ImageConfig, remedy: str = SET_COMMAND) -> str:
    return f"cannot learn ENTRYPOINT and CMD of {config.ref}: {config.problem}; {remedy}"


def _init_without_command(facts: ImageFacts) -> str:
    """Names an init container that the held release runs again with its image's command."""
    hold = facts.workload.hold.record
    reruns = Reruns.of(facts.workload.spec, facts.app, hold.init_containers if hold else ())
    return next((each.name for each in reruns.containers if not each.command), "")


def _unknown_init_command(facts: ImageFacts, new: ImageConfig) -> str:
    """Says why the command of an init container is unknown. The good image's command is needed too,
    for a rollback."""
    name, hold = _init_without_command(facts), facts.workload.hold.record
    for config in (new, facts.images.find(hold.good_image)) if name and hold else ():
        if config and config.entrypoint is None and config.problem:
            return unknown_command(config, f"set the command of init container {name}")
    return ""


def _other_command(facts: ImageFacts, pod: PodObservation, new: ImageConfig) -> str:
    if not uses_command_of_image(facts):
        return ""
    if (command := _command(facts, new)) is None:
        return unknown_command(new) if new.problem else ""
    if tuple(command) == pod.command:
        return ""
    old = facts.images.find(*_first_image(pod))
    field = "ENTRYPOINT or CMD"
    if old is not None and _command(facts, old) == list(pod.command):
        field = "CMD" if old.entrypoint == new.entrypoint else "ENTRYPOINT"
    words = shlex.join(command)[:MAX_COMMAND_CHARACTERS]
    return f"its {field} differs from the command of the running pods: it runs {words!r}"


def _other_signal(facts: ImageFacts, pod: PodObservation, new: ImageConfig) -> str:
    if not uses_signal_of_image(facts):
        return ""
    if not new.stop_signal:
        return _no_signal(new)
    if (old := stop_signal(facts, pod)) not in ("", new.stop_signal):
        return f"its STOPSIGNAL is {new.stop_signal}, and that of {pod.first_image} is {old}"
    return unknown_stop_signal(facts)


def _no_signal(config: ImageConfig) -> str:
    why = config.problem or "the launcher cannot send or receive it"
    return f"cannot learn the STOPSIGNAL of {config.ref}: {why}; set spec.handoff.stopSignal"


def _chosen_signal(facts: ImageFacts) -> str:
    return facts.images.own_stop_signal(facts.spec) or facts.app.lifecycle.stop_signal


def _command(facts: ImageFacts, config: ImageConfig | None) -> list[str] | None:
    return config.command(bool(facts.app.args)) if config else None


def _first_image(pod: PodObservation) -> tuple[str, str]:
    return pod.first_image, pod.image_digest or digest_of(pod.image_id)
