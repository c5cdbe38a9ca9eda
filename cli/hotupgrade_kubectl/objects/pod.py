"""A pod as the plugin reads it.

`--output json` prints these fields, so they must stay: the operator's kube.pod may change.
"""

import msgspec

from hotupgrade_api import resource
from hotupgrade_api.injection_record import InjectionRecord
from hotupgrade_api.pod_layout import AGENT_CONTAINER, METRICS_PORT_NAME
from hotupgrade_api.spec import WorkloadRef
from hotupgrade_operator.for_plugin.objects import TEMPLATE_HASH, Owner, is_member, read_record


class _PodLabels(msgspec.Struct, frozen=True):
    revision: str = msgspec.field(default="", name=resource.LABEL_REVISION)
    template_hash: str = msgspec.field(default="", name=TEMPLATE_HASH)


class _PodAnnotations(msgspec.Struct, frozen=True):
    version: str = msgspec.field(default="", name=resource.ANNOTATION_VERSION)
    injected: str = msgspec.field(default="", name=resource.ANNOTATION_INJECTED)


class _PodMetadata(msgspec.Struct, frozen=True, rename="camel"):
    name: str
    uid: str = ""
    labels: _PodLabels = _PodLabels()
    annotations: _PodAnnotations = _PodAnnotations()
    owner_references: tuple[Owner, ...] = ()
    deletion_timestamp: str = ""


class _Port(msgspec.Struct, frozen=True, rename="camel"):
    container_port: int
    name: str = ""


class _Container(msgspec.Struct, frozen=True):
    name: str
    ports: tuple[_Port, ...] = ()


class _PodSpec(msgspec.Struct, frozen=True, rename="camel"):
    init_containers: tuple[_Container, ...] = ()
    restart_policy: str = "Always"


class _PodCondition(msgspec.Struct, frozen=True):
    type: str
    status: str


class _ContainerStatus(msgspec.Struct, frozen=True, rename="camel"):
    restart_count: int = 0


class _PodStatus(msgspec.Struct, frozen=True, rename="camel"):
    phase: str = ""
    conditions: tuple[_PodCondition, ...] = ()
    container_statuses: tuple[_ContainerStatus, ...] = ()


class Pod(msgspec.Struct, frozen=True):
    metadata: _PodMetadata
    spec: _PodSpec = _PodSpec()
    status: _PodStatus = _PodStatus()

    @property
    def name(self) -> str:
        return self.metadata.name

    @property
    def revision(self) -> str:
        """The revision that it runs; empty until the operator publishes it."""
        return self.metadata.labels.revision

    @property
    def version(self) -> str:
        return self.metadata.annotations.version

    def is_of(self, workload: WorkloadRef) -> bool:
        """Other pods may have the HotUpgrade's label, too."""
        meta, policy = self.metadata, self.spec.restart_policy
        if meta.labels.revision:  # the operator sets it only on pods of the workload
            return True
        return is_member(meta.owner_references, meta.labels.template_hash, policy, workload)

    @property
    def is_injected(self) -> bool:
        return any(c.name == AGENT_CONTAINER for c in self.spec.init_containers)

    @property
    def record(self) -> InjectionRecord:
        """What the webhook recorded."""
        return read_record(self.metadata.annotations.injected)

    @property
    def state(self) -> str:
        """As kubectl names it."""
        if self.metadata.deletion_timestamp:
            return "Terminating"
        ready = any(c.type == "Ready" and c.status == "True" for c in self.status.conditions)
        if self.status.phase == "Running":
            return "Ready" if ready else "NotReady"
        return self.status.phase or "Unknown"

    @property
    def metrics_port(self) -> int:
        """The agent's port for metrics; 0 without an agent."""
        agents = [c for c in self.spec.init_containers if c.name == AGENT_CONTAINER]
        ports = [p.container_port for c in agents for p in c.ports if p.name == METRICS_PORT_NAME]
        return ports[0] if ports else 0

    @property
    def restarts(self) -> int:
        return sum(c.restart_count for c in self.status.container_statuses)
