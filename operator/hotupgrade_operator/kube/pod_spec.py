"""The fields of a pod's spec that the operator reads."""

import msgspec

from hotupgrade_operator.kube.pod_template import GRACE_SECONDS, Lifecycle, Present
from hotupgrade_operator.kube.termination import Termination


class _Port(msgspec.Struct, frozen=True, rename="camel", gc=False):
    container_port: int
    name: str = ""
    protocol: str = "TCP"


class _SecurityContext(msgspec.Struct, frozen=True, rename="camel", gc=False):
    run_as_user: int | None = None


class _Container(msgspec.Struct, frozen=True, rename="camel", gc=False):
    name: str
    ports: tuple[_Port, ...] = ()
    security_context: _SecurityContext | None = None


class _Amounts(msgspec.Struct, frozen=True, gc=False):
    cpu: str | float = ""
    memory: str | float = ""


class _Resources(msgspec.Struct, frozen=True, gc=False):
    requests: _Amounts = _Amounts()
    limits: _Amounts = _Amounts()


class _ResizePolicy(msgspec.Struct, frozen=True, rename="camel", gc=False):
    resource_name: str = ""
    restart_policy: str = ""


class _ResourceRef(msgspec.Struct, frozen=True, gc=False):
    resource: str = ""


class _ValueFrom(msgspec.Struct, frozen=True, rename="camel", gc=False):
    resource_field_ref: _ResourceRef = _ResourceRef()


class _Variable(msgspec.Struct, frozen=True, rename="camel", gc=False):
    value_from: _ValueFrom = _ValueFrom()


class _RegularContainer(_Container, frozen=True, rename="camel", gc=False):
    image: str = ""
    image_pull_policy: str = ""
    resources: _Resources = _Resources()
    resize_policy: tuple[_ResizePolicy, ...] = ()
    env: tuple[_Variable, ...] = ()
    lifecycle: Lifecycle = Lifecycle()
    startup_probe: Present | None = None

    @property
    def notices_cpu_request(self) -> bool:
        """Whether it restarts for another request, or has the request in a variable."""
        policies = ((each.resource_name, each.restart_policy) for each in self.resize_policy)
        read = (each.value_from.resource_field_ref.resource for each in self.env)
        return ("cpu", "RestartContainer") in policies or "requests.cpu" in read


class PodSpec(msgspec.Struct, frozen=True, rename="camel", gc=False):
    init_containers: tuple[_Container, ...] = ()
    containers: tuple[_RegularContainer, ...] = ()
    ephemeral_containers: tuple[_Container, ...] = ()
    security_context: _SecurityContext | None = None
    resources: _Resources = _Resources()
    host_network: bool = False
    restart_policy: str = "Always"
    termination_grace_period_seconds: int = GRACE_SECONDS

    def termination(self, container: str) -> Termination:
        hooks = next((c.lifecycle for c in self.containers if c.name == container), Lifecycle())
        return Termination(hooks.pre_stop, self.termination_grace_period_seconds)

    def has_startup_probe(self, container: str) -> bool:
        return any(c.name == container and c.startup_probe is not None for c in self.containers)
