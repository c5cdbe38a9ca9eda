"""The manifest and the configuration of a container image, in the fields that the plugin reads.

https://github.com/opencontainers/image-spec
"""

from typing import Annotated

import msgspec

from hotupgrade_api.image_status import ImageConfig

Digest = Annotated[str, msgspec.Meta(pattern=r"^sha(256|512):[0-9a-f]+\Z")]


class _Platform(msgspec.Struct, frozen=True):
    os: str = ""
    architecture: str = ""


class _Descriptor(msgspec.Struct, frozen=True):
    digest: Digest
    platform: _Platform = _Platform()


class Manifest(msgspec.Struct, frozen=True):
    """Of one image, or an index with one image for each platform."""

    config: _Descriptor | None = None
    manifests: tuple[_Descriptor, ...] = ()

    def for_linux(self, architecture: str) -> str:
        """The digest of the index's image for this architecture, or else for any. Empty: none."""
        linux = [each for each in self.manifests if each.platform.os == "linux"]
        linux.sort(key=lambda each: each.platform.architecture != architecture)
        return linux[0].digest if linux else ""


class _Process(msgspec.Struct, frozen=True, rename="pascal"):
    entrypoint: list[str] | None = None
    cmd: list[str] | None = None


class Configuration(msgspec.Struct, frozen=True):
    config: _Process | None = None

    def of_image(self, ref: str) -> ImageConfig:
        process = self.config or _Process()
        # `ENTRYPOINT [""]` resets that of the base image.
        entrypoint = [] if process.entrypoint == [""] else process.entrypoint or []
        return ImageConfig(ref=ref, entrypoint=entrypoint, cmd=process.cmd or [])
