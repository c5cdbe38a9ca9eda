"""The annotation that says which named version a pod runs, so that a backup has that too.

The pod's spec keeps the version that it was created with, and a restore drops the status of the
HotUpgrade. admission/injection/restored_pod.py reads it, and so does boot if no webhook has
answered.
"""

import msgspec

from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.json_input import decode_or

ANNOTATION = "hotupgrade.io/running-version"


def encode(config: BootConfig | None) -> str:
    return msgspec.json.encode(config).decode() if config else ""


def read(annotation: str) -> BootConfig | None:
    """Returns None if the annotation is missing or damaged."""
    config = decode_or(annotation, BootConfig, None)
    return config if config is not None and config.artifact else None
