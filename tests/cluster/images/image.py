"""The type of an image."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from types import MappingProxyType

from tests.cluster.images.layer import Layer

ENVIRONMENT = MappingProxyType(
    {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "PYTHONUNBUFFERED": "1"}
)
UNPRIVILEGED = "65532:65532"  # as in the Dockerfiles


@dataclass(frozen=True)
class Image:
    reference: str
    layers: tuple[Layer, ...]
    entrypoint: tuple[str, ...]
    user: str = UNPRIVILEGED
    environment: Mapping[str, str] = field(default_factory=lambda: ENVIRONMENT)
    work_dir: str = ""
    volumes: tuple[str, ...] = ()
    cmd: tuple[str, ...] = ()
    stop_signal: str = ""
