"""What happens to pods from outside. Only processes of this cluster are visible."""

import json
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from tests.cluster.layout import CONTAINERD_SOCKET
from tests.e2e.cluster import Cluster, Object
from tests.e2e.leader import PROGRAM
from tests.e2e.namespace import OPERATOR_NAMESPACE, OPERATOR_SELECTOR
from tests.e2e.node import Process, processes_in, processes_of

BUNDLES = CONTAINERD_SOCKET.parent / "containerd/io.containerd.runtime.v2.task/k8s.io"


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
