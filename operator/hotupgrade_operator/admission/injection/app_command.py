"""Finds the command and the stop signal of a new pod's app. It never uses those of another
image."""

import msgspec

from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.admission.injection.eligibility import NotInjected
from hotupgrade_operator.admission.injection.inputs import Injection
from hotupgrade_operator.objects.kube.resource import Object
from hotupgrade_operator.objects.records.inspection import SIGNALS
from hotupgrade_operator.release.delivery.checks.image_process import SET_COMMAND, unknown_command


class CommandUnknown(NotInjected):
    """The image's command is unknown, so the pod gets no launcher and the node runs that command.
    `is_awaited` means that the operator is about to learn it."""

    def __init__(self, why: str, app: Object, restart: int, is_awaited: bool) -> None:
        super().__init__(f"cannot inject: {why}", "command", app["name"])
        self.record = msgspec.structs.replace(
            self.record, image=app["image"], restart=restart, command_of_image=True
        )
        self.is_awaited = is_awaited


def chosen_command(app: Object, injection: Injection) -> list[str]:
    """Returns the command that the user has set, or [] if it is left to the image."""
    return app.get("command") or injection.images.own_command(injection.spec)


def command_of_image(app: Object, injection: Injection, restart: int) -> list[str]:
    """Returns the image's command, or [] if the container's `args` are all of it. Raises
    NotInjected, whose record gets `restart`."""
    view, image, has_arguments = injection.images, app["image"], bool(app.get("args"))
    if not view.enabled:
        raise NotInjected(
            f"cannot inject: container {app['name']} sets no command, and the API does not know "
            "the image's entrypoint: set its command, or spec.command of the HotUpgrade",
            "command",
            app["name"],
        )
    config = view.find(image)
    command = config.command(has_arguments) if config else None
    if command is None and view.config_at_enable and view.config_at_enable.ref == image:
        command = view.config_at_enable.command(has_arguments)
    if command or (command is not None and has_arguments):
        return command
    if command is not None:
        why = f"{image} has neither ENTRYPOINT nor CMD; {SET_COMMAND}"
    elif config and config.problem:
        why = unknown_command(config)
    else:
        why = f"ENTRYPOINT and CMD of {image} were not known yet when the pod was created"
        raise CommandUnknown(
            why, app, restart, is_awaited=bool(injection.uid) and view.pods_may_wait
        )
    raise CommandUnknown(why, app, restart, is_awaited=False)


def with_stop_signal(app: Object, injection: Injection) -> HotUpgradeSpec:
    """Returns the spec with the signal that the kubelet will send, unless it names its own."""
    spec, config = injection.spec, injection.images.find(app["image"])
    signal = (app.get("lifecycle") or {}).get("stopSignal") or (config and config.stop_signal)
    if injection.images.own_stop_signal(spec) or signal not in SIGNALS:
        return spec
    handoff = msgspec.structs.replace(spec.handoff, stop_signal=signal)
    return msgspec.structs.replace(spec, handoff=handoff)
