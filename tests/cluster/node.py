"""The node: its network, and configuration and command lines of containerd, kubelet, kube-proxy."""

import json
import os
import subprocess
import sys
from pathlib import Path

from tests.cluster.enforcer.ruleset import TABLE
from tests.cluster.images.names import PAUSE
from tests.cluster.layout import (
    CONTAINERD_SOCKET,
    FIRST,
    IPV6,
    NODE,
    NODE_ADDRESS,
    OLDEST_VARIABLE,
    POD_NETWORK,
    Host,
    Layout,
)

# Kubelet, CNI and containers write to these fixed paths, so each cluster mounts its own.
PRIVATE = ("/run", "/var/lib", "/var/log")
RUN_FOLDERS = ("/run/netns", "/run/lock", str(CONTAINERD_SOCKET.parent))
# Unmounted in the cluster: crun refuses cgroups of version 2 beside those of version 1.
UNIFIED = Path("/sys/fs/cgroup/unified")
CRUN = Path(__file__).with_name("crun-any-version")
RUNC = "runc"  # the handler for a RuntimeClass; other pods use crun, which takes less CPU time
# The longest wait before a container restarts, as the kubelet prints it. Tests that kill processes
# need the short one. The default begins with 10 s.
SHORT_BACK_OFF, DEFAULT_BACK_OFF = "1s", "5m0s"
OLDEST_GATES = {"KubeletCrashLoopBackOffMax": True}  # later versions have it by default
NETWORK = (
    "ip link set lo up",
    # Otherwise each address is unusable for its first second.
    *["sysctl -qw net.ipv6.conf.default.accept_dad=0"] * IPV6,
    "ip link add node type bridge",
    f"ip address add {NODE_ADDRESS} dev node",
    "ip link set node up",
    f"ip -{6 if IPV6 else 4} route add default dev node",
    f"sysctl -qw net.{'ipv6.conf.all.forwarding' if IPV6 else 'ipv4.ip_forward'}=1",
    # Apply filters to connections between pods.
    f"sysctl -qw net.bridge.bridge-nf-call-{'ip6tables' if IPV6 else 'iptables'}=1",
    f"hostname {NODE}",
)


def prepare() -> None:
    """Prepares mounts and network. Hides /run, so it must run in the cluster's namespaces."""
    for folder in PRIVATE:
        subprocess.run(["mount", "-t", "tmpfs", "cluster", folder], check=True)
    for folder in RUN_FOLDERS:
        Path(folder).mkdir(parents=True, exist_ok=True)
    if UNIFIED.is_mount():
        subprocess.run(["umount", str(UNIFIED)], check=True)
    for command in NETWORK:
        subprocess.run(command.split(), check=True)


def containerd(layout: Layout, host: Host = FIRST) -> list[str]:
    file = layout.data / "containerd.toml"
    file.write_text(_containerd_config(layout))
    folder = layout.data / "cni"
    folder.mkdir()
    (folder / "10-pods.conflist").write_text(json.dumps(_pod_network(layout, host)))
    return ["containerd", "--config", str(file)]


def kubelet(layout: Layout, back_off: str = SHORT_BACK_OFF, host: Host = FIRST) -> list[str]:
    file = layout.data / "kubelet.json"
    file.write_text(json.dumps(_kubelet_config(layout, back_off)))
    return [
        "kubelet",
        f"--config={file}",
        f"--kubeconfig={layout.kubeconfig(host.user)}",
        f"--root-dir={layout.data / 'kubelet'}",
        f"--hostname-override={host.name}",
        f"--node-ip={host.address}",
    ]


def kube_proxy(layout: Layout) -> list[str]:
    return [
        "kube-proxy",
        "--proxy-mode=nftables",
        f"--cluster-cidr={POD_NETWORK}",
        f"--kubeconfig={layout.kubeconfig('kube-proxy')}",
        f"--hostname-override={NODE}",
        "--conntrack-max-per-core=0",  # keeps the machine's limit
    ]


def enforcer(layout: Layout) -> list[str]:
    """Enforces NetworkPolicies."""
    return [sys.executable, "-m", "tests.cluster.enforcer", str(layout.kubeconfig("admin"))]


def policies_enforced() -> bool:
    """Whether the enforcer has created its rules. Before, all connections are allowed."""
    command = ["nft", "list", "table", "inet", TABLE]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def _containerd_config(layout: Layout) -> str:
    return f"""\
version = 3
root = "{layout.containerd}"
state = "/run/cluster/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt"]  # it would create /opt/containerd
[grpc]
  address = "{CONTAINERD_SOCKET}"
[plugins.'io.containerd.cri.v1.images']
  snapshotter = "overlayfs"
[plugins.'io.containerd.cri.v1.images'.registry]
  config_path = "{layout.registries}"
[plugins.'io.containerd.cri.v1.images'.pinned_images]
  sandbox = "{PAUSE}"
[plugins.'io.containerd.cri.v1.runtime']
  restrict_oom_score_adj = true
  stats_collect_period = "1m"  # the default of a second takes a tenth of the tests' CPU time
[plugins.'io.containerd.cri.v1.runtime'.containerd]
  default_runtime_name = "crun"
[plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.crun]
  runtime_type = "io.containerd.runc.v2"
  options = {{ BinaryName = "{CRUN}", Root = "/run/cluster/crun" }}
[plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.{RUNC}]
  runtime_type = "io.containerd.runc.v2"
[plugins.'io.containerd.cri.v1.runtime'.cni]
  use_internal_loopback = true
  bin_dirs = ["/usr/lib/cni"]
  conf_dir = "{layout.data / "cni"}"
"""


def _pod_network(layout: Layout, host: Host) -> dict[str, object]:
    addresses = {
        "type": "host-local",
        "dataDir": str(layout.data / "cni-addresses"),
        "ranges": [[{"subnet": host.pod_network}]],
        "routes": [{"dst": "::/0" if IPV6 else "0.0.0.0/0"}],
    }
    bridge = {
        "type": "bridge",
        "bridge": "pods",
        "isGateway": True,
        "hairpinMode": True,  # a pod may reach itself through its Service
        "ipam": addresses,
    }
    return {"cniVersion": "0.4.0", "name": "pods", "plugins": [bridge]}


def _kubelet_config(layout: Layout, back_off: str) -> dict[str, object]:
    return {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": f"unix://{CONTAINERD_SOCKET}",
        "cgroupDriver": "cgroupfs",
        "cgroupRoot": layout.cgroup,
        "failCgroupV1": False,
        "failSwapOn": False,
        "enforceNodeAllocatable": ["pods"],
        "evictionHard": {"memory.available": "0%"},  # other programs share disk and memory
        "crashLoopBackOff": {"maxContainerRestartPeriod": back_off},
        "featureGates": OLDEST_GATES if os.environ.get(OLDEST_VARIABLE) else {},
        "imageGCHighThresholdPercent": 100,
        "authentication": {
            "anonymous": {"enabled": False},
            "webhook": {"enabled": True},
            "x509": {"clientCAFile": str(layout.pki / "ca.crt")},
        },
        "authorization": {"mode": "Webhook"},
        "clusterDNS": ["127.0.0.1"],  # refuses at once; without any, each pod causes many events
        "clusterDomain": "cluster.local",
        "resolvConf": "/etc/resolv.conf",
        "podLogsDir": str(layout.data / "pod-logs"),
    }
