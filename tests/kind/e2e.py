"""`python -m tests.kind.e2e CLUSTER ARGUMENT...` runs pytest for the e2e tests on a kind cluster.

pytest runs in the node's network namespace. As in the tests' own cluster, it then reaches pods and
Services, and the node reaches its registry and its servers.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.cluster.images import archive, catalogue, store
from tests.cluster.layout import API_PORT, DATA_VARIABLE, NODE_ADDRESS, Layout
from tests.cluster.requirements import CannotStart
from tests.e2e import release
from tests.e2e.cluster import Cluster
from tests.e2e.namespace import OPERATOR_NAMESPACE
from tests.kind.node import Node
from tests.programs.catalogue import CLIENTS

CONTAINERD = Path("/run/containerd/containerd.sock")
POLICIES = "validatingadmissionpolicies,validatingadmissionpolicybindings"
KINDS = f"namespaces,customresourcedefinitions,{POLICIES}"  # what the tests leave behind


def prepare() -> None:
    """Fetches and builds what needs a package registry."""
    catalogue.images()
    CLIENTS.get()  # the collection of the tests imports them


def main(name: str, arguments: list[str]) -> int:
    if os.geteuid() != 0:
        raise CannotStart("cannot run the tests on kind: they need root, to enter the node")
    node = Node.of(name)
    prepare()
    with tempfile.TemporaryDirectory() as folder:
        cluster = node.connect(Path(folder, "outside"), node.published_api)
        os.environ["KUBECONFIG"] = str(cluster.layout.kubeconfig("admin"))
        before = _objects(cluster)
        if f"namespace/{OPERATOR_NAMESPACE}" in before:
            raise CannotStart(
                f"the kind cluster {name} has the namespace {OPERATOR_NAMESPACE}, which the tests "
                "create: use a new cluster, or follow docs/install.md#uninstall"
            )
        node.restart(cluster)  # after an earlier install: docs/security.md#after-a-reinstall
        layout = node.connect(Path(folder, "inside"), f"127.0.0.1:{API_PORT}").layout
        _import_images(node, layout)
        try:
            return _run_pytest(node, layout, arguments)
        finally:
            release.helm("uninstall", release.NAME, "--no-hooks")
            if made := _objects(cluster) - before:
                cluster.kubectl("delete", "--ignore-not-found", "--timeout=10m", *made)


def _objects(cluster: Cluster) -> set[str]:
    return set(cluster.kubectl("get", KINDS, "--output=name").split())


def _import_images(node: Node, layout: Layout) -> None:
    archive.write(layout.images, catalogue.images())
    command = store.import_command(CONTAINERD, Path("-"))
    with layout.images.open("rb") as images:
        words = ["docker", "exec", "--interactive", node.container, *command]
        subprocess.run(words, stdin=images, stdout=subprocess.DEVNULL, check=True)
    layout.images.unlink()


def _run_pytest(node: Node, layout: Layout, arguments: list[str]) -> int:
    pid = node.pid
    (layout.data / "kubelet").symlink_to(f"/proc/{pid}/root/var/lib/kubelet")
    enter = ["nsenter", f"--target={pid}", "--net"]
    subprocess.run([*enter, "ip", "address", "add", NODE_ADDRESS, "dev", "lo"], check=True)
    variables = {DATA_VARIABLE: str(layout.data), "KUBECONFIG": str(layout.kubeconfig("admin"))}
    command = [*enter, sys.executable, "-m", "pytest", "-p", "tests.kind.left_out", *arguments]
    return subprocess.run(command, env=os.environ | variables, check=False).returncode


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1], sys.argv[2:]))
    except CannotStart as error:
        sys.exit(str(error))
