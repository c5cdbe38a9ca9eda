"""Raises a container's memory while two processes run in it, so that neither is killed for it.

The pod's annotation has the original values. It is written before the container is resized, so an
operator that takes over can always restore them.
"""

from datetime import datetime

import msgspec

from hotupgrade_api.json_input import decode
from hotupgrade_operator.objects.kube.pod_spec import ResizePolicy
from hotupgrade_operator.objects.kube.quantity import parse_quantity
from hotupgrade_operator.objects.kube.timestamps import format_time

ANNOTATION = "hotupgrade.io/enlarged"
MEBIBYTE = 1 << 20


class CannotEnlarge(Exception):
    """The container's memory cannot be raised. The message says why."""


class Memory(msgspec.Struct, frozen=True):
    """A container's request and limit, as the API server writes them. Each is "" if not set."""

    requests: str = ""
    limits: str = ""


class Enlargement(msgspec.Struct, frozen=True):
    """The value of the annotation. `since` is in RFC 3339."""

    container: str
    original: Memory
    enlarged: Memory
    since: str

    @property
    def limit_bytes(self) -> int:
        return int(parse_quantity(self.enlarged.limits))


class _Amounts(msgspec.Struct, frozen=True):
    memory: str = ""


class _Resources(msgspec.Struct, frozen=True):
    requests: _Amounts = _Amounts()
    limits: _Amounts = _Amounts()


class Container(msgspec.Struct, frozen=True, rename="camel"):
    """The fields of a container that a resize depends on."""

    name: str
    resources: _Resources = _Resources()
    resize_policy: tuple[ResizePolicy, ...] = ()

    @property
    def memory(self) -> Memory:
        return Memory(self.resources.requests.memory, self.resources.limits.memory)


def read_enlargement(text: str) -> Enlargement | None:
    """Returns None if the annotation is missing, or the operator did not write it."""
    try:
        found = decode(text, Enlargement) if text else None
        return found if found and found.limit_bytes > 0 else None
    except msgspec.DecodeError, ValueError:
        return None


def enlarge(container: Container, limit_bytes: int, now: datetime) -> Enlargement:
    """Raises the request by as much as the limit: the node must have the memory, and the QoS class
    of a pod cannot change. Raises CannotEnlarge."""
    memory = container.memory
    if any(
        policy.resource_name == "memory" and policy.restart_policy == "RestartContainer"
        for policy in container.resize_policy
    ):
        raise CannotEnlarge(
            f"resizePolicy of container {container.name} restarts it when its memory is resized: "
            "must be NotRequired"
        )
    if not memory.limits:
        raise CannotEnlarge(f"container {container.name} has no memory limit of its own")
    extra = limit_bytes - int(parse_quantity(memory.limits))
    if extra <= 0:
        raise CannotEnlarge(f"the kubelet has not applied the memory limit {memory.limits} yet")
    enlarged = Memory(_plus(memory.requests or memory.limits, extra), _plus(memory.limits, extra))
    return Enlargement(container.name, memory, enlarged, format_time(now))


def same_memory(first: Memory, second: Memory) -> bool:
    """Compares the amounts, because the API server may write a quantity in another way."""
    pairs = ((first.requests, second.requests), (first.limits, second.limits))
    return all(parse_quantity(one or "0") == parse_quantity(other or "0") for one, other in pairs)


def _plus(quantity: str, extra: int) -> str:
    total = int(parse_quantity(quantity)) + extra
    return f"{total // MEBIBYTE}Mi" if total % MEBIBYTE == 0 else str(total)
