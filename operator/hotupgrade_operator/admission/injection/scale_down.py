"""Lets the cluster autoscaler remove a node although our volumes are on its disk.

https://github.com/kubernetes/autoscaler/blob/master/cluster-autoscaler/FAQ.md
"""

from collections.abc import Sequence

SAFE_VOLUMES = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"
Annotations = dict[str, str]


def add_volumes(annotations: Annotations, volumes: Sequence[str]) -> Annotations:
    """Adds these volumes to those that the user names."""
    return _with(annotations, [*_users_volumes(annotations, volumes), *volumes])


def remove_volumes(annotations: Annotations, volumes: Sequence[str]) -> Annotations:
    return _with(annotations, _users_volumes(annotations, volumes))


def _users_volumes(annotations: Annotations, volumes: Sequence[str]) -> list[str]:
    names = annotations.get(SAFE_VOLUMES, "").split(",")
    return [name for name in names if name and name not in volumes]


def _with(annotations: Annotations, names: Sequence[str]) -> Annotations:
    rest = {name: value for name, value in annotations.items() if name != SAFE_VOLUMES}
    return {**rest, SAFE_VOLUMES: ",".join(names)} if names else rest
