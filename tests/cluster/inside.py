"""PID 1 of the cluster's namespaces: starts the components, and runs the command."""

import os
import subprocess
import sys
import threading
import time
import urllib.request
from functools import partial
from pathlib import Path

from tests.cluster import control_plane, node, pki
from tests.cluster.api import Api, ApiUnreachable
from tests.cluster.cache import say
from tests.cluster.images.store import import_command
from tests.cluster.layout import (
    CONTAINERD_SOCKET,
    DATA_VARIABLE,
    EARLY_VARIABLE,
    ETCD_URL,
    NODE,
    Layout,
)
from tests.cluster.process import GO_VARIABLES, Components
from tests.cluster.requirements import CannotStart


def start(layout: Layout, path: str) -> None:
    """Starts the components and waits until the node is Ready. Raises CannotStart."""
    api = Api(layout.kubeconfig("admin"))
    components = Components(layout.logs, path)
    components.start(node.containerd(layout))
    # Webhooks fail open if the API server is some seconds late, or a Service is out of date.
    components.start_preferred(control_plane.etcd(layout))
    components.wait("etcd healthy", etcd_healthy, "etcd")
    components.start_preferred(control_plane.api_server(layout))
    components.wait("containerd's socket", CONTAINERD_SOCKET.exists, "containerd")
    _import_images(layout, path)
    components.wait("the API server ready", lambda: api_ready(api), "kube-apiserver")
    components.start(control_plane.controller_manager(layout))
    components.start(control_plane.scheduler(layout))
    components.start(node.kubelet(layout))
    components.start(node.enforcer(layout), "enforcer")
    # kube-proxy waits 30 s for its Node, and exits if that appears later.
    components.wait("the node", lambda: api.get(f"/api/v1/nodes/{NODE}") is not None, "kubelet")
    components.start_preferred(node.kube_proxy(layout))
    relevant = ("kubelet", "containerd", "kube-proxy", "kube-controller-manager")
    components.wait("the node Ready", lambda: _node_ready(api), *relevant)
    components.wait("the filters of policies", node.policies_enforced, "enforcer")
    account = "/api/v1/namespaces/default/serviceaccounts/default"
    components.wait("a service account", lambda: api.get(account) is not None, *relevant)
    os.mkfifo(layout.back_off)
    threading.Thread(target=_change_back_off, args=(layout, components), daemon=True).start()


def _change_back_off(layout: Layout, components: Components) -> None:
    with os.fdopen(os.open(layout.back_off, os.O_RDWR)) as requests:  # as a writer: no end of file
        for line in requests:
            components.start(node.kubelet(layout, line.strip()))


def run(layout: Layout, command: list[str]) -> int:
    """The command's exit code, or 125 if the cluster did not start."""
    path = f"{layout.bin}:{os.environ['PATH']}:/usr/sbin:/sbin"
    os.environ["GOMAXPROCS"] = "1"  # clusters share the CPUs: no thread shall spin for work
    environment = {
        **os.environ,
        **GO_VARIABLES,
        "PATH": path,
        "KUBECONFIG": str(layout.kubeconfig("admin")),
        "CONTAINERD_ADDRESS": str(CONTAINERD_SOCKET),
        "CONTAINERD_NAMESPACE": "k8s.io",
        DATA_VARIABLE: str(layout.data),
    }
    run_command = partial(subprocess.Popen, command, env=environment)
    began = time.monotonic()
    try:
        layout.logs.mkdir()
        node.prepare()
        pki.write(layout)
        early = run_command() if os.environ.get(EARLY_VARIABLE) else None
        start(layout, path)
    except (CannotStart, subprocess.CalledProcessError) as error:
        say(str(error))
        return 125
    say(f"the node is Ready after {time.monotonic() - began:.1f} s; logs are in {layout.logs}")
    layout.ready.touch()
    return (early or run_command()).wait()


def main() -> int:
    """Runs the cluster in a child process and reaps orphans, such as containerd's shims."""
    child = os.fork()
    if child == 0:
        os._exit(run(Layout(Path(sys.argv[1])), sys.argv[2:]))
    while True:
        pid, status = os.wait()
        if pid == child:
            return os.waitstatus_to_exitcode(status)


def etcd_healthy() -> bool:
    try:
        with urllib.request.urlopen(f"{ETCD_URL}/health", timeout=2) as answer:
            return b"true" in answer.read()
    except OSError:
        return False


def api_ready(api: Api) -> bool:
    try:
        return api.text("/readyz") == "ok"
    except ApiUnreachable:
        return False


def _node_ready(api: Api) -> bool:
    node = api.get(f"/api/v1/nodes/{NODE}") or {}
    conditions = node.get("status", {}).get("conditions", [])
    return any(c["type"] == "Ready" and c["status"] == "True" for c in conditions)


def _import_images(layout: Layout, path: str) -> None:
    command = import_command(CONTAINERD_SOCKET, layout.images)
    log = layout.logs / "import.log"
    with log.open("wb") as output:
        environment = {**os.environ, "PATH": path}
        done = subprocess.run(
            command, env=environment, stdout=output, stderr=output, check=False
        ).returncode
    if done != 0:
        raise CannotStart(f"cannot import the images: {log.read_text(errors='replace')}")


if __name__ == "__main__":
    sys.exit(main())
