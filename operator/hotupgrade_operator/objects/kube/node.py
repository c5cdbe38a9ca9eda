"""A node, and the version of its kernel."""

import re
from collections.abc import Iterable

import msgspec

from hotupgrade_operator.objects.kube.labels import Node, selects
from hotupgrade_operator.objects.kube.resource import Object, Resource

NODES = Resource("", "v1", "nodes")


class _Info(msgspec.Struct, frozen=True, rename="camel"):
    kernel_version: str = ""


class _Status(msgspec.Struct, frozen=True, rename="camel"):
    node_info: _Info = _Info()


class NodeObject(msgspec.Struct, frozen=True):
    metadata: Node
    status: _Status = _Status()

    @property
    def kernel(self) -> str:
        return self.status.node_info.kernel_version


def is_older(kernel: str, version: tuple[int, int]) -> bool:
    """Compares a kernel such as 5.15.0-1071-azure. Returns False if the text cannot be read."""
    found = re.match(r"(\d{1,3})\.(\d{1,3})", kernel)
    return found is not None and (int(found[1]), int(found[2])) < version


def kernels_for(pod_spec: Object, nodes: Iterable[NodeObject]) -> frozenset[str]:
    """Returns the kernel versions of the nodes that the pod selects."""
    return frozenset(each.kernel for each in nodes if selects(pod_spec, each.metadata))
