"""The annotation that says which named versions have a workload's data.

It repeats a part of the status, which a restore drops. A pod has its own annotation
(running_version.py), but a backup may lack the pod. The operator writes this one before a version
can touch the data. release/wanted/lost_status.py, the webhook and the chart's
admission-restored.yaml read it. A Deployment's controller copies it to the ReplicaSet, which a
restore creates first.
"""

import msgspec

from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.json_input import decode_or

ANNOTATION = "hotupgrade.io/data-version"


class DataVersion(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """`hot_upgrade` and `workload` are the UIDs at the time of writing; a restore changes them.
    `stable` is None if the stable version is the image's own program. `started` is a later version
    that may have changed the data of `pods`, or of all pods if that list is empty."""

    hot_upgrade: str
    workload: str
    stable: BootConfig | None = None
    started: BootConfig | None = None
    pods: list[str] = []

    def of_pod(self, name: str) -> BootConfig | None:
        is_started = self.started is not None and (not self.pods or name in self.pods)
        return self.started if is_started else self.stable


def encode(version: DataVersion | None) -> str | None:
    """Returns the annotation's value for a merge patch, in which None removes it."""
    return msgspec.json.encode(version).decode() if version else None


def read(annotation: str) -> DataVersion | None:
    """Returns None if the annotation is missing or damaged."""
    return decode_or(annotation, DataVersion, None) if annotation else None
