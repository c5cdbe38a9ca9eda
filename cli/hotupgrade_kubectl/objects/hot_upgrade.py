"""A HotUpgrade as the plugin reads it."""

import msgspec

from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.json_input import decode
from hotupgrade_api.resource import ANNOTATION_REQUEST, Artifact, HotUpgradeSpec
from hotupgrade_api.resource_status import DeliveryStatus, HotUpgradeStatus
from hotupgrade_kubectl.objects import older_status
from hotupgrade_operator.for_plugin import statuses
from hotupgrade_operator.for_plugin.statuses import ConditionType, revisions


class _Annotations(msgspec.Struct, frozen=True):
    request: str = msgspec.field(default="", name=ANNOTATION_REQUEST)


class Metadata(msgspec.Struct, frozen=True, rename="camel"):
    name: str
    namespace: str = ""
    generation: int = 0
    creation_timestamp: str = ""
    annotations: _Annotations = _Annotations()


class HotUpgrade(msgspec.Struct, frozen=True):
    """problem: why its spec cannot be read. `spec` is then the last one that the operator
    accepted."""

    metadata: Metadata
    spec: HotUpgradeSpec
    status: HotUpgradeStatus = HotUpgradeStatus()
    problem: str = ""

    @property
    def name(self) -> str:
        return self.metadata.name

    @property
    def is_observed(self) -> bool:
        """Whether the status is about the current spec."""
        return self.status.observed_generation >= self.metadata.generation

    @property
    def open_request(self) -> str:
        """The request that the operator has not handled yet; empty if there is none. An annotation
        does not change the generation, so is_observed does not tell."""
        text = self.metadata.annotations.request[: statuses.MOST_CHARACTERS]
        return "" if text == self.status.handled_request else text

    @property
    def artifact(self) -> Artifact | None:
        """The spec's; an image has its digest, as soon as the operator knows it."""
        return revisions.wanted_artifact(self.spec.artifact, self.status)

    @property
    def wanted(self) -> str:
        """The spec's revision."""
        return revisions.wanted_revision(self.artifact, self.status)

    @property
    def is_rejected(self) -> bool:
        """The spec's revision was rolled back, or is being rolled back."""
        status = self.status
        rejected = (status.rejected_revision, status.rejected_generation)
        return rejected == (self.wanted, self.metadata.generation)

    @property
    def is_halted(self) -> bool:
        """A version has failed, and pods keep it, because it may have changed their data."""
        is_stated = any(each.type == ConditionType.HALTED for each in self.status.conditions)
        return (
            self.is_true(ConditionType.HALTED) if is_stated else older_status.is_halted(self.status)
        )

    @property
    def delivery(self) -> DeliveryStatus:
        stated = self.status.delivery
        return stated if stated.way else older_status.delivery(self.spec, self.status)

    def keeps_failed(self, revision: str) -> bool:
        """Whether a pod with this revision has the version that has failed."""
        is_same = revision == self.status.started.revision == self.wanted
        return self.is_halted and is_same

    @property
    def is_under_way(self) -> bool:
        """The upgrade to the spec's revision has started and is not finished."""
        return not self.is_rejected and self.wanted != self.status.stable_revision

    def is_true(self, condition: str) -> bool:
        return self.status.is_true(condition)

    def name_of(self, revision: str, version: str) -> str:
        return revisions.version_name(revision, version, self.status)

    @property
    def stable(self) -> str:
        """The name of the stable version, for people."""
        if self.status.stable_revision == IMAGE_REVISION and self.status.stable_name:
            return self.status.stable_name  # the pods' own image may be one that is not ready
        return self.name_of(self.status.stable_revision, self.status.stable_version)

    @property
    def target(self) -> str:
        """The name of the spec's version, for people."""
        return self.name_of(self.wanted, self.artifact.version if self.artifact else "")


class StoredHotUpgrade(msgspec.Struct, frozen=True):
    """A HotUpgrade as the API server returns it. The CRD's schema allows more than the types."""

    metadata: Metadata
    spec: msgspec.Raw = msgspec.Raw(b"{}")
    status: msgspec.Raw = msgspec.Raw(b"{}")

    def read(self) -> HotUpgrade:
        try:
            status = decode(self.status, HotUpgradeStatus)
        except msgspec.DecodeError as error:
            return HotUpgrade(
                self.metadata, statuses.UNREAD, problem=f"cannot read status: {error}"
            )
        try:
            return HotUpgrade(self.metadata, decode(self.spec, HotUpgradeSpec), status)
        except msgspec.DecodeError as error:
            last = statuses.accepted_spec(status) or statuses.UNREAD
            return HotUpgrade(self.metadata, last, status, statuses.decode_problem(error))
