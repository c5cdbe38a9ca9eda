"""What happens to pods and namespaces from outside. Only processes of this cluster are visible."""

import json
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from tests.cluster.layout import CONTAINERD_SOCKET
from tests.e2e.cluster import Cluster, Object
from tests.e2e.leader import PROGRAM
from tests.e2e.ledger import NAME, Ledger
from tests.e2e.namespace import OPERATOR_NAMESPACE, OPERATOR_SELECTOR
from tests.e2e.node import Process, processes_in, processes_of

BUNDLES = CONTAINERD_SOCKET.parent / "containerd/io.containerd.runtime.v2.task/k8s.io"
# In the order in which Velero restores them.
BACKED_UP = ("Pod", "ReplicaSet", "ControllerRevision", "Deployment", "HotUpgrade", "StatefulSet")
RESTORED_METADATA = ("name", "labels", "annotations", "finalizers")


def running_containers(pod: Object) -> dict[str, str]:
    """Their IDs by name, as the kubelet has last reported them."""
    status = pod["status"]
    every = [*status.get("initContainerStatuses", []), *status.get("containerStatuses", [])]
    running = [each for each in every if "running" in each["state"]]
    return {each["name"]: each["containerID"].partition("://")[2] for each in running}


def container_ids(pod_uid: str, name: str) -> list[str]:
    """From the runtime's files. The kubelet reports a restart late, and `ctr` starts slowly."""
    found = []
    for bundle in BUNDLES.iterdir():
        with suppress(OSError, ValueError):  # it is being created or removed
            notes = json.loads((bundle / "config.json").read_bytes())["annotations"]
            its = [notes.get(f"io.kubernetes.cri.{k}") for k in ("sandbox-uid", "container-name")]
            if its == [pod_uid, name]:
                found.append(bundle.name)
    return found


def kill(processes: list[Process]) -> int:
    """None of them sees the end of another. Returns their number."""
    for process in processes:
        process.freeze()
    for process in processes:
        process.kill()
    return len(processes)


def kill_operator(cluster: Cluster) -> int:
    """All replicas, so that no webhook answers until one has started again."""
    pods = cluster.list("pod", OPERATOR_NAMESPACE, OPERATOR_SELECTOR)
    return kill([each for pod in pods for each in processes_of(pod["metadata"]["uid"], PROGRAM)])


def lose_sandbox(cluster: Cluster, pod: Object, with_memory: bool) -> int:
    """with_memory: volumes in memory lose their files, as at a reboot of the node."""
    uid = pod["metadata"]["uid"]
    processes = processes_in(f"pod{uid}")
    for process in processes:
        process.freeze()
    for volume in pod["spec"]["volumes"]:
        if with_memory and volume.get("emptyDir", {}).get("medium") == "Memory":
            # The folder itself stays, because it is a mount point.
            shutil.rmtree(cluster.layout.pod_volumes(uid) / volume["name"], ignore_errors=True)
    return kill(processes)


@contextmanager
def lost_route(address: str) -> Iterator[None]:
    """The node cannot reach this pod. The cluster has a network namespace of its own."""
    subprocess.run(["ip", "route", "add", "blackhole", address], check=True)
    try:
        yield
    finally:
        subprocess.run(["ip", "route", "delete", "blackhole", address], check=True)


def restore(source: Ledger, target: Ledger) -> None:
    """Backs a namespace up, and restores it as another. The volumes are copied first, so that no
    data is newer than the objects. Raises ApiUnreachable if an object is refused."""
    target.provide_volumes(len(source.volumes))
    target.acknowledged += source.acknowledged
    for old, new in zip(source.volumes, target.volumes, strict=True):
        subprocess.run(["cp", "--archive", f"{old}/.", new], check=True)
    cluster, name = source.namespace.cluster, source.namespace.name
    backup = [
        _as_restored(kind, each)
        for kind in BACKED_UP
        for each in cluster.list(kind.lower(), name, f"app={NAME}" if kind == "Pod" else "")
        if "deletionTimestamp" not in each["metadata"]
    ]
    target.namespace.create(*backup)


def _as_restored(kind: str, saved: Object) -> Object:
    metadata = {key: value for key, value in saved["metadata"].items() if key in RESTORED_METADATA}
    restored = {**saved, "kind": kind, "metadata": metadata}
    restored.pop("status", None)
    if kind == "Pod":
        restored["spec"] = {**saved["spec"], "nodeName": None, "priority": None}
    return restored
