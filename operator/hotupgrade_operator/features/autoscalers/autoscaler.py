"""What both kinds of autoscalers have in common: a held one has a label with the HotUpgrade's name,
and an annotation with the values that the operator replaced.

The annotation alone is enough to restore them. So this also works after a restart of the operator,
or if the HotUpgrade is deleted during its upgrade.
"""

from typing import ClassVar, Protocol, TypeVar

import msgspec

from hotupgrade_api.json_input import decode
from hotupgrade_api.resource import LABEL_HELD, WorkloadRef
from hotupgrade_operator.objects.kube import json_patch
from hotupgrade_operator.objects.kube.ownership import Owner
from hotupgrade_operator.objects.kube.resource import Object, Resource

ANNOTATION = "hotupgrade.io/autoscaling"

Values = TypeVar("Values", bound=msgspec.Struct)  # the original values of one kind


class Metadata(json_patch.Metadata, frozen=True, rename="camel"):
    owner_references: tuple[Owner, ...] = ()

    @property
    def is_of_keda(self) -> bool:
        """Whether the object belongs to a ScaledObject. KEDA reverts changes of such an autoscaler,
        and copies the ScaledObject's labels to it."""
        return any(owner.kind == "ScaledObject" for owner in self.owner_references)


class Target(msgspec.Struct, frozen=True, rename="camel"):
    """spec.scaleTargetRef. In a ScaledObject, only the name is required."""

    api_version: str = "apps/v1"
    kind: str = "Deployment"
    name: str = ""

    def is_workload(self, ref: WorkloadRef) -> bool:
        """In any version of its API group."""
        groups = {version.partition("/")[0] for version in (self.api_version, ref.api_version)}
        return len(groups) == 1 and (self.kind, self.name) == (ref.kind, ref.name)


class Autoscaler(Protocol):
    kind: ClassVar[str]
    resource: ClassVar[Resource]

    @property
    def metadata(self) -> Metadata: ...

    @property
    def target(self) -> Target: ...

    @property
    def is_paused(self) -> bool:
        """Whether it does not scale, so that there is nothing to hold."""

    @property
    def is_resumed(self) -> bool:
        """Whether `resume` was applied, and nobody has changed it since."""

    def resume(self) -> Object | None:
        """The merge patch that lets it scale again, if `release` has to wait until the load of the
        upgrade is forgotten. None: it can be released at once."""

    def hold(self, hot_upgrade: str) -> Object:
        """The merge patch that holds it for the HotUpgrade."""

    def release(self) -> Object:
        """The merge patch that restores what `hold` replaced. Values that somebody else has changed
        since then stay."""


def held_for(autoscaler: Autoscaler) -> str:
    """The name of the HotUpgrade; empty if it is not held."""
    return autoscaler.metadata.labels.get(LABEL_HELD, "")


def name_of(autoscaler: Autoscaler) -> str:
    """For people."""
    return f"{autoscaler.kind} {autoscaler.metadata.name}"


def original(metadata: Metadata, kind: type[Values]) -> Values:
    """Without values if somebody has removed or damaged the annotation."""
    try:
        return decode(metadata.annotations.get(ANNOTATION, "{}"), kind)
    except msgspec.DecodeError:
        return kind()


def mark(metadata: Metadata, hot_upgrade: str, values: msgspec.Struct) -> Object:
    """The part of a merge patch for a held object. It fails if the object has changed."""
    return {
        "resourceVersion": metadata.resource_version,
        "labels": {LABEL_HELD: hot_upgrade},
        "annotations": {ANNOTATION: msgspec.json.encode(values).decode()},
    }


def unmark(metadata: Metadata) -> Object:
    """The same for an object that is no longer held."""
    return {
        "resourceVersion": metadata.resource_version,
        "labels": {LABEL_HELD: None},
        "annotations": {ANNOTATION: None},
    }
