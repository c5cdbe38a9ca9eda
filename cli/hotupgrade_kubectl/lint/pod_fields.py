"""The fields of a pod template that the webhook or the preflight checks read, with their types.

Lint gives the webhook's code only these fields, because it relies on the API server for the types.
So add a field here when the webhook begins to read it. A field has a default if the API server
accepts a pod without it.
"""

import msgspec

from hotupgrade_operator.kube.env_expansion import Environment, Variable
from hotupgrade_operator.kube.pod_template import Lifecycle, Present


class _Named(msgspec.Struct, frozen=True):
    name: str


class _Reference(msgspec.Struct, frozen=True):
    name: str = ""


class _Resources(msgspec.Struct, frozen=True, omit_defaults=True):
    limits: dict[str, str | int | float] = {}
    requests: dict[str, str | int | float] = {}
    claims: list[Present] = []


class _RestartRule(msgspec.Struct, frozen=True):
    action: str = ""


class _Security(msgspec.Struct, frozen=True, rename="camel"):
    run_as_user: int | None = None


class _Port(msgspec.Struct, frozen=True, rename="camel"):
    container_port: int
    name: str = ""
    protocol: str = "TCP"


class _Mount(msgspec.Struct, frozen=True, rename="camel"):
    name: str
    mount_path: str
    read_only: bool = False


class _Volume(msgspec.Struct, frozen=True, rename="camel"):
    name: str
    host_path: Present | None = None
    persistent_volume_claim: Present | None = None


class _Variables(msgspec.Struct, frozen=True, rename="camel"):
    prefix: str = ""
    config_map_ref: _Reference | None = None
    secret_ref: _Reference | None = None


class _Header(msgspec.Struct, frozen=True):
    name: str
    value: str = ""


class _Target(msgspec.Struct, frozen=True):
    port: int | str
    host: str = ""


class _HttpGet(_Target, frozen=True, rename="camel"):
    path: str = ""
    scheme: str = ""
    http_headers: list[_Header] = []


class _Probe(msgspec.Struct, frozen=True, rename="camel"):
    http_get: _HttpGet | None = None
    tcp_socket: _Target | None = None
    exec: Present | None = None
    grpc: Present | None = None
    initial_delay_seconds: int = 0
    period_seconds: int = 0
    timeout_seconds: int = 0
    failure_threshold: int = 0


class Container(msgspec.Struct, frozen=True, rename="camel"):
    name: str
    image: str = ""  # kustomize can add it
    command: list[str] = []
    args: list[str] = []
    env: list[Variable] = []
    env_from: list[_Variables] = []
    ports: list[_Port] = []
    volume_mounts: list[_Mount] = []
    resources: _Resources = _Resources()
    readiness_probe: _Probe | None = None
    liveness_probe: _Probe | None = None
    startup_probe: _Probe | None = None
    lifecycle: Lifecycle | None = None
    security_context: _Security | None = None
    restart_policy: str = ""
    restart_policy_rules: list[_RestartRule] = []

    def words(self, command: list[str]) -> list[str] | None:
        """The command that it runs; None if unknown. command: the default, from the HotUpgrade."""
        environment = Environment.read(self.env, [Present() for _ in self.env_from])
        return environment.words([*(self.command or command), *self.args])


class _Spec(msgspec.Struct, frozen=True, rename="camel"):
    containers: list[Container]
    init_containers: list[Container] = []
    volumes: list[_Volume] = []
    resources: _Resources = _Resources()
    image_pull_secrets: list[_Reference] = []
    node_selector: dict[str, str] = {}
    os: _Named | None = None
    security_context: _Security | None = None
    restart_policy: str = ""
    host_network: bool = False
    host_pid: bool = msgspec.field(default=False, name="hostPID")
    share_process_namespace: bool = False


class _Metadata(msgspec.Struct, frozen=True):
    labels: dict[str, str] = {}
    annotations: dict[str, str] = {}


class Template(msgspec.Struct, frozen=True):
    spec: _Spec
    metadata: _Metadata = _Metadata()
