"""The annotation that says which named versions have a workload's data.

It repeats a part of the status, which a restore drops. A pod has its own annotation
(running_version.py), but a backup may lack the pod. The operator writes this one before a version
can touch the data. release/wanted/lost_status.py, the webhook and the chart's
admission-restored.yaml read it. A Deployment's controller copies it to the ReplicaSet, which a
restore creates first.
"""

import msgspec

from hotupgrade_api.boot_config import BootConfig
from hotupgrade_api.json_input import decode

ANNOTATION = "hotupgrade.io/data-version"


class DataVersion(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """hot_upgrade, workload: their UIDs when it was written; a restored object has another.
    stable: None if that is the program of the image. started: a later version, which may have
    changed the data of `pods`, or of all pods if it names none."""

    hot_upgrade: str
    workload: str
    stable: BootConfig | None = None
    started: BootConfig | None = None
    pods: list[str] = []

    def of_pod(self, name: str) -> BootConfig | None:
        is_started = self.started is not None and (not self.pods or name in self.pods)
        return self.started if is_started else self.stable


def encode(version: DataVersion | None) -> str | None:
    """For a merge patch."""
    return msgspec.json.encode(version).decode() if version else None


def read(annotation: str) -> DataVersion | None:
    """None if it is missing or damaged."""
    try:
        return decode(annotation, DataVersion) if annotation else None
    except msgspec.DecodeError:
        return None
