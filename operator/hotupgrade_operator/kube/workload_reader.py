"""Reads a Deployment, StatefulSet, DaemonSet or ReplicaSet of the API server."""

from dataclasses import replace
from typing import Any

import msgspec

from hotupgrade_api.json_input import decode
from hotupgrade_api.resource import ANNOTATION_ROLLED
from hotupgrade_operator.kube import default_probes, pod_template
from hotupgrade_operator.kube.env_expansion import Environment, Variable
from hotupgrade_operator.kube.field_names import present_fields
from hotupgrade_operator.kube.hold import read_hold
from hotupgrade_operator.kube.managed_fields import ManagedFields, image_author, template_writers
from hotupgrade_operator.kube.object_references import object_names
from hotupgrade_operator.kube.pod_template import Present
from hotupgrade_operator.kube.template_settings import settings_digest
from hotupgrade_operator.kube.workload import Container, Workload

ROLLABLE = ("Deployment", "StatefulSet", "DaemonSet")


class _Meta(msgspec.Struct, rename="camel"):
    generation: int = 0
    labels: dict[str, str] = {}
    managed_fields: tuple[ManagedFields, ...] = ()


class _TemplateAnnotations(msgspec.Struct):
    token: str = msgspec.field(default="", name=ANNOTATION_ROLLED)


class _TemplateMeta(msgspec.Struct):
    annotations: _TemplateAnnotations = msgspec.field(default_factory=_TemplateAnnotations)


class _Lifecycle(msgspec.Struct, rename="camel"):
    stop_signal: str = ""


class _Container(msgspec.Struct, rename="camel"):
    name: str
    image: str = ""
    command: tuple[str, ...] | None = None
    args: tuple[str, ...] | None = None
    env: tuple[Variable, ...] = ()
    env_from: tuple[Present, ...] = ()
    lifecycle: _Lifecycle | None = None

    def read(self) -> Container:
        environment = Environment.read(self.env, self.env_from)
        words = self.command or (), self.args or ()
        signal = self.lifecycle.stop_signal if self.lifecycle else ""
        return Container(self.name, *words, self.image, environment, stop_signal=signal)


class _PodSpec(msgspec.Struct):
    containers: tuple[_Container, ...] = ()

    def read(self) -> tuple[Container, ...]:
        return tuple(each.read() for each in self.containers)


class _Template(msgspec.Struct):
    metadata: _TemplateMeta = msgspec.field(default_factory=_TemplateMeta)
    spec: _PodSpec = msgspec.field(default_factory=_PodSpec)


class _RollingUpdate(msgspec.Struct):
    partition: int | None = None  # pods of a lower ordinal are not replaced


class _UpdateStrategy(msgspec.Struct, rename="camel"):
    type: str = "RollingUpdate"
    rolling_update: _RollingUpdate | None = None


class _Spec(msgspec.Struct, rename="camel"):
    replicas: int | None = None
    paused: bool = False  # of a Deployment
    update_strategy: _UpdateStrategy = msgspec.field(default_factory=_UpdateStrategy)
    template: _Template = msgspec.field(default_factory=_Template)

    @property
    def partition(self) -> int:
        rolling = self.update_strategy.rolling_update
        return (rolling.partition or 0) if rolling else 0


class _Condition(msgspec.Struct):
    type: str
    status: str = ""
    message: str = ""


class _Status(msgspec.Struct, rename="camel"):
    """The API server leaves out a count of 0. A ReplicaSet does not count updated pods."""

    observed_generation: int | None = None
    replicas: int = 0
    updated_replicas: int = 0
    desired_number_scheduled: int = 0
    current_number_scheduled: int = 0
    updated_number_scheduled: int = 0
    conditions: tuple[_Condition, ...] = ()

    @property
    def creation_failure(self) -> str:
        """Only a Deployment reports it here; a StatefulSet or DaemonSet writes an Event."""
        found = (c for c in self.conditions if (c.type, c.status) == ("ReplicaFailure", "True"))
        return next((condition.message for condition in found), "")


class _Object(msgspec.Struct):
    metadata: _Meta
    spec: _Spec
    status: _Status = msgspec.field(default_factory=_Status)

    @property
    def wanted_nodes(self) -> int | None:
        """Of a DaemonSet. None until its controller has seen the spec."""
        current = self.status.observed_generation == self.metadata.generation
        return self.status.desired_number_scheduled if current else None


def read_workload(raw: bytes, kind: str) -> Workload:
    """Raises msgspec.DecodeError."""
    found = decode(raw, _Object)
    whole = {**decode(raw, dict[str, Any]), "kind": kind}
    hold = read_hold(whole)
    held = hold.state.is_held
    managed, containers = found.metadata.managed_fields, found.spec.template.spec.read()
    pod_spec, used = _objects(whole)
    return Workload(
        generation=found.metadata.generation,
        replicas=found.wanted_nodes if kind == "DaemonSet" else found.spec.replicas,
        hold=hold,
        rolling=not held and _rolling(found, kind),
        token=found.spec.template.metadata.annotations.token,
        unrollable="" if held and hold.record is None else _unrollable(found.spec, kind),
        settings_digest=_settings_digest(whole),
        containers=tuple(replace(each, objects=used.get(each.name, ())) for each in containers),
        init_containers=tuple(
            Container(each["name"], objects=used[each["name"]])
            for each in pod_spec.get("initContainers") or []
            if used.get(each.get("name"))
        ),
        creation_failure=found.status.creation_failure,
        template_writers=template_writers(managed),
        image_authors={each.name: image_author(managed, each.name) for each in containers},
        template=pod_template.read(raw),
        unusable_probes=_unusable_probes(whole),
        fields=present_fields(whole),
    )


def _objects(workload: dict[str, Any]) -> tuple[dict[str, Any], dict[str, tuple[str, ...]]]:
    """The template's spec, and the objects that each of its containers uses. Both are empty if
    Kubernetes would not accept it: an aggregated API may return anything."""
    try:
        spec = workload["spec"]["template"]["spec"]
        containers = [*spec["containers"], *(spec.get("initContainers") or [])]
        return spec, {each["name"]: object_names(each, spec) for each in containers}
    except (LookupError, TypeError, AttributeError):
        return {}, {}


def _unusable_probes(workload: dict[str, Any]) -> dict[str, dict[str, str]]:
    """Empty if Kubernetes would not accept the template."""
    try:
        return default_probes.unusable_by_container(workload["spec"]["template"]["spec"])
    except (KeyError, TypeError, AttributeError, ValueError):
        return {}


def _settings_digest(workload: dict[str, Any]) -> str:
    """Empty if Kubernetes would not accept the template."""
    try:
        return settings_digest(workload["spec"]["template"])
    except (LookupError, TypeError, AttributeError):
        return ""


def read_containers(pod_spec: object) -> tuple[Container, ...]:
    """pod_spec: of a pod or a pod template. Raises msgspec.ValidationError."""
    return msgspec.convert(pod_spec, _PodSpec).read()


def _rolling(found: _Object, kind: str) -> bool:
    """Whether a rolling update is under way or about to start, as `kubectl rollout status` decides.
    Pods that the update strategy excludes do not count."""
    spec, status = found.spec, found.status
    if kind not in ROLLABLE or spec.update_strategy.type == "OnDelete":
        return False
    seen = status.observed_generation
    if seen is not None and seen < found.metadata.generation:
        return True
    if kind == "DaemonSet":
        return status.updated_number_scheduled < status.current_number_scheduled
    return status.updated_replicas < status.replicas - spec.partition


def _unrollable(spec: _Spec, kind: str) -> str:
    """Why a change of the pod template does not replace every pod; empty if it does."""
    if kind not in ROLLABLE:
        return f"a {kind} does not replace its pods"
    if spec.update_strategy.type == "OnDelete":
        return "its updateStrategy is OnDelete; a pod gets the revision only when it is deleted"
    if spec.partition:
        return f"its updateStrategy does not replace the pods below partition {spec.partition}"
    if spec.paused:
        return "its rollouts are paused: run `kubectl rollout resume`"
    return ""
