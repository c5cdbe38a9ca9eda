"""The fields of a workload's pod template that matter when two processes run in one container."""

import msgspec

from hotupgrade_api.json_input import decode
from hotupgrade_operator.kube.app_container import app_container


class Present(msgspec.Struct, frozen=True):
    """A field of which only matters whether it is set."""


class Probe(msgspec.Struct, frozen=True):
    exec: Present | None = None


class Hook(msgspec.Struct, frozen=True, rename="camel"):
    exec: Present | None = None
    http_get: Present | None = None
    tcp_socket: Present | None = None
    sleep: Present | None = None

    @property
    def kind(self) -> str:
        """Empty if the hook does not involve a process."""
        kinds = (("exec", self.exec), ("httpGet", self.http_get), ("tcpSocket", self.tcp_socket))
        return next((name for name, given in kinds if given is not None), "")


class Lifecycle(msgspec.Struct, frozen=True, rename="camel"):
    post_start: Hook = Hook()
    pre_stop: Hook = Hook()


class Port(msgspec.Struct, frozen=True, rename="camel"):
    container_port: int = 0
    protocol: str = "TCP"


class Mount(msgspec.Struct, frozen=True, rename="camel"):
    name: str = ""
    mount_path: str = ""
    read_only: bool = False


class Container(msgspec.Struct, frozen=True, rename="camel"):
    name: str
    ports: tuple[Port, ...] = ()
    liveness_probe: Probe = Probe()
    readiness_probe: Probe = Probe()
    startup_probe: Probe = Probe()
    lifecycle: Lifecycle = Lifecycle()
    volume_mounts: tuple[Mount, ...] = ()


class Volume(msgspec.Struct, frozen=True, rename="camel"):
    name: str
    host_path: Present | None = None
    persistent_volume_claim: Present | None = None


class _Claim(msgspec.Struct, frozen=True):
    name: str = ""


class _ClaimTemplate(msgspec.Struct, frozen=True):
    metadata: _Claim = _Claim()


class PodSpec(msgspec.Struct, frozen=True):
    containers: tuple[Container, ...] = ()
    volumes: tuple[Volume, ...] = ()


class _TemplateMetadata(msgspec.Struct, frozen=True):
    labels: dict[str, str] = {}


class _Template(msgspec.Struct, frozen=True):
    metadata: _TemplateMetadata = _TemplateMetadata()
    spec: PodSpec = PodSpec()


class PodTemplate(msgspec.Struct, frozen=True, rename="camel"):
    """The spec of Deployment, ReplicaSet, StatefulSet or DaemonSet."""

    template: _Template = _Template()
    volume_claim_templates: tuple[_ClaimTemplate, ...] = ()

    def app(self, container: str) -> Container | None:
        """The container that is upgraded. container: spec.container."""
        containers = self.template.spec.containers
        name = app_container([each.name for each in containers], container)
        return next((each for each in containers if each.name == name), None)

    def lasting_volumes(self) -> frozenset[str]:
        """The names of the volumes that outlive the pod, so that damage to their files would
        last."""
        lasting = {
            volume.name
            for volume in self.template.spec.volumes
            if volume.host_path is not None or volume.persistent_volume_claim is not None
        }
        return frozenset(lasting | {claim.metadata.name for claim in self.volume_claim_templates})


class _Workload(msgspec.Struct, frozen=True):
    spec: PodTemplate = PodTemplate()


def read(workload: bytes) -> PodTemplate | None:
    """None if Kubernetes would not accept it: an aggregated API may return anything."""
    try:
        return decode(workload, _Workload).spec
    except msgspec.DecodeError:
        return None
