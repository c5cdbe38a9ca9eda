"""The paths and addresses of a cluster."""

import ipaddress
import os
from dataclasses import dataclass
from pathlib import Path

IPV6_VARIABLE = "HOTUPGRADE_CLUSTER_IPV6"  # if set, node, pods and Services have only IPv6
IPV6 = bool(os.environ.get(IPV6_VARIABLE))
NODE = "node1"
NODE_ADDRESS = "fd00:31::1" if IPV6 else "172.31.255.1"
POD_NETWORK = "fd00:244::/56" if IPV6 else "10.244.0.0/16"
NODE_POD_NETWORK = "fd00:244::/64" if IPV6 else "10.244.0.0/24"
SERVICE_NETWORK = "fd00:96::/112" if IPV6 else "10.96.0.0/16"
API_PORT = 6443
API_SERVICE_ADDRESS = str(ipaddress.ip_network(SERVICE_NETWORK)[1])
ETCD_URL = "http://127.0.0.1:2379"
ETCD_PEER_URL = "http://127.0.0.1:2380"
DATA_VARIABLE = "HOTUPGRADE_CLUSTER"  # in the command's environment: the data directory
EARLY_VARIABLE = "HOTUPGRADE_CLUSTER_EARLY"  # if set, the command itself waits for Layout.ready
CONTAINERD_SOCKET = Path("/run/cluster/containerd.sock")  # /run is private to the cluster
OLDEST_VARIABLE = "HOTUPGRADE_CLUSTER_OLDEST"  # if set, it has the oldest supported Kubernetes


def host_port(address: str, port: int) -> str:
    """As in a URL."""
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


@dataclass(frozen=True)
class Host:
    """A node. user: of its kubelet, in pki.py."""

    name: str
    address: str
    pod_network: str
    user: str


FIRST = Host(NODE, NODE_ADDRESS, NODE_POD_NETWORK, "kubelet")
SECOND = Host("node2", "172.31.254.2", "10.244.1.0/24", "kubelet-2")


@dataclass(frozen=True)
class Layout:
    """The data directory of a cluster, which is deleted when the cluster ends."""

    data: Path

    @property
    def identity(self) -> str:
        return self.data.name

    @property
    def cgroup(self) -> str:
        """A path in each hierarchy, different for each cluster."""
        return f"/hotupgrade-{self.identity}"

    @property
    def bin(self) -> Path:
        return self.data / "bin"

    @property
    def containerd(self) -> Path:
        return self.data / "containerd"

    @property
    def registries(self) -> Path:
        """A file HOST/hosts.toml here sends the pulls from that registry to another server."""
        return self.data / "registries"

    @property
    def logs(self) -> Path:
        return self.data / "logs"

    @property
    def ready(self) -> Path:
        """Exists when the node is Ready."""
        return self.data / "ready"

    @property
    def back_off(self) -> Path:
        """A named pipe. A line restarts the kubelet with this longest back-off, such as `5m0s`."""
        return self.data / "back-off"

    @property
    def pki(self) -> Path:
        return self.data / "pki"

    @property
    def audit_log(self) -> Path:
        """JSON lines with all writes to the API and reads of HotUpgrades."""
        return self.logs / "audit.log"

    def pod_volumes(self, pod_uid: str) -> Path:
        """Where the kubelet keeps the pod's emptyDir volumes, by name."""
        return self.data / "kubelet/pods" / pod_uid / "volumes/kubernetes.io~empty-dir"

    @property
    def seccomp_profiles(self) -> Path:
        """Where the kubelet looks for a profile of type Localhost."""
        return self.data / "kubelet/seccomp"

    @property
    def images(self) -> Path:
        return self.data / "images.tar"

    def kubeconfig(self, user: str) -> Path:
        return self.data / f"{user}.kubeconfig"
