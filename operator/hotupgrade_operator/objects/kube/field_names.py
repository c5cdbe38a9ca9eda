"""Which fields a workload has, named by their type in Kubernetes' schemas: Container.env."""

import sys
from collections.abc import Iterator

from hotupgrade_operator.objects.kube.resource import Object
from hotupgrade_operator.objects.kube.workload_kind import KIND_NAMES

# The fields whose own fields are listed too, and their types.
TYPES = {
    "DeploymentSpec.strategy": "DeploymentStrategy",
    "DeploymentStrategy.rollingUpdate": "RollingUpdateDeployment",
    "StatefulSetSpec.updateStrategy": "StatefulSetUpdateStrategy",
    "StatefulSetUpdateStrategy.rollingUpdate": "RollingUpdateStatefulSetStrategy",
    "DaemonSetSpec.updateStrategy": "DaemonSetUpdateStrategy",
    "DaemonSetUpdateStrategy.rollingUpdate": "RollingUpdateDaemonSet",
    **{f"{kind}Spec.template": "PodTemplateSpec" for kind in KIND_NAMES},
    "PodTemplateSpec.spec": "PodSpec",
    "PodSpec.containers": "Container",
    "PodSpec.initContainers": "Container",
    "PodSpec.volumes": "Volume",
    "Container.volumeMounts": "VolumeMount",
    "Container.startupProbe": "Probe",
    "Container.readinessProbe": "Probe",
    "Container.livenessProbe": "Probe",
    "Container.lifecycle": "Lifecycle",
    "Probe.httpGet": "HTTPGetAction",
    "Probe.tcpSocket": "TCPSocketAction",
    "Probe.grpc": "GRPCAction",
    "Lifecycle.postStart": "LifecycleHandler",
    "Lifecycle.preStop": "LifecycleHandler",
}


def present_fields(workload: Object) -> frozenset[str]:
    """The names are interned, because thousands of workloads have the same ones."""
    return frozenset(sys.intern(name) for name in _values(workload))


def changed_fields(before: Object, after: Object) -> frozenset[str]:
    old, new = _values(before), _values(after)
    return frozenset(name for name in {*old, *new} if old.get(name) != new.get(name))


def _values(workload: Object) -> dict[str, list[object]]:
    found: dict[str, list[object]] = {}
    kind = f"{workload['kind']}Spec"
    for name, value in _walk(kind, workload.get("spec")) if f"{kind}.template" in TYPES else ():
        found.setdefault(name, []).append(value)
    return found


def _walk(kind: str, value: object) -> Iterator[tuple[str, object]]:
    for each in value if isinstance(value, list) else [value]:
        for key, part in each.items() if isinstance(each, dict) else ():
            name = f"{kind}.{key}"
            yield name, part
            if name in TYPES:
                yield from _walk(TYPES[name], part)
