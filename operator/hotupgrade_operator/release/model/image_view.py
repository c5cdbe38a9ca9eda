"""Keeps what a reconcile or the webhook knows about the commands and stop signals of images."""

from dataclasses import dataclass, field
from typing import Self

from hotupgrade_api.image_status import ImageConfig
from hotupgrade_api.spec import HotUpgradeSpec
from hotupgrade_operator.objects.hot_upgrade import HotUpgradeObject
from hotupgrade_operator.objects.records.inspection import InspectionRequest, Program
from hotupgrade_operator.release.model.memory import Memory


@dataclass(frozen=True)
class ImageView:
    enabled: bool = False  # whether the operator may inspect images
    configs: tuple[ImageConfig, ...] = ()  # among images with the same tag, the newest is last
    config_at_enable: ImageConfig | None = None  # the image from which `enable` took spec.command
    image_command: list[str] = field(default_factory=list)  # status.imageCommand
    names_stop_signal: bool = False  # the spec sets a stop signal, even if it is the default
    unknown_stop_signal: str = ""  # why an old process would not get its stop signal
    # Whether new pods may wait until their command is known; they may not if their predecessor
    # stops first.
    pods_may_wait: bool = True
    open: tuple[InspectionRequest, ...] = ()
    to_create: tuple[tuple[InspectionRequest, Program | None], ...] = ()  # pods
    to_delete: tuple[str, ...] = ()

    @classmethod
    def stored(cls, resource: HotUpgradeObject, memory: Memory, enabled: bool) -> Self:
        return cls(
            pods_may_wait=not (memory.forbids_overlap and memory.stable_images),
            enabled=enabled,
            configs=tuple(memory.image_configs),
            config_at_enable=resource.read_command_from(),
            image_command=memory.image_command,
            names_stop_signal=resource.names_stop_signal(),
        )

    @property
    def is_busy(self) -> bool:
        return bool(self.open or self.to_delete)

    @property
    def awaits_command(self) -> bool:
        """Returns whether a new pod would get no launcher, because a command is not known yet."""
        return any(each.of_command for each in self.open)

    def find(self, ref: str, digest: str = "") -> ImageConfig | None:
        """Returns what is known about an image. Without a digest, that is the image that the tag
        named last."""
        named = (each for each in reversed(self.configs) if ref in (each.ref, each.alias or None))
        return next((each for each in named if digest in ("", each.digest)), None)

    def own_command(self, spec: HotUpgradeSpec) -> list[str]:
        """Returns spec.command, unless that only repeats the command of an image."""
        image_commands: list[list[str] | None] = [self.image_command]
        if self.config_at_enable is not None:
            image_commands += [
                self.config_at_enable.command(has_arguments) for has_arguments in (False, True)
            ]
        return [] if self.enabled and spec.command in image_commands else spec.command

    def own_stop_signal(self, spec: HotUpgradeSpec) -> str:
        """Returns the stop signal that the spec sets, or "" if the spec leaves the choice to the
        container. In mode Signal, the spec always decides."""
        signal = spec.handoff.stop_signal
        is_set = self.names_stop_signal or signal != "SIGTERM" or spec.handoff.signal is not None
        return signal if is_set else ""


NO_IMAGES = ImageView()
