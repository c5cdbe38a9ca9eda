"""Builds the programs of the cluster: Kubernetes as one binary, kubectl and containerd."""

import os
import re
import subprocess
from pathlib import Path

from tests.cluster import conda, versions
from tests.cluster.cache import cached, digest, digest_of_files
from tests.cluster.layout import OLDEST_VARIABLE
from tools.go_tools import BUILD_FLAGS, BUILD_VARIABLES, binary

KUBEBOX = Path(__file__).parent / "kubebox"
# kubebox runs the component that its file name says.
COMPONENTS = (
    "etcd",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "kubelet",
    "kube-proxy",
)
CONTAINERD = "github.com/containerd/containerd/v2/cmd"
NO_SNAPSHOTTERS = (
    "no_btrfs no_zfs no_devmapper"  # they need headers, and the cluster uses overlayfs
)
VERSION_PACKAGE = "k8s.io/component-base/version"


def build() -> list[Path]:
    """Builds everything that is not in the cache. Returns the programs of the node."""
    kubebox_key = digest_of_files([*KUBEBOX.glob("go.*"), *KUBEBOX.rglob("*.go")])
    kubebox = cached("kubebox", kubebox_key, _kubebox)
    return [file for folder in (kubebox, containerd()) for file in sorted(folder.iterdir())]


def containerd() -> Path:
    """The folder with containerd, its shim and ctr."""
    return cached("containerd", digest(versions.CONTAINERD, NO_SNAPSHOTTERS), _containerd)


def link(programs: list[Path], folder: Path) -> None:
    """Creates a folder for PATH with links to all programs."""
    folder.mkdir()
    for program in programs:
        (folder / program.name).symlink_to(program)
    (folder / "helm").symlink_to(binary("helm"))
    for name in COMPONENTS:
        is_oldest = os.environ.get(OLDEST_VARIABLE) and name != "etcd"
        program = conda.programs("kubernetes-server") / name if is_oldest else "kubebox"
        (folder / name).symlink_to(program)


def _go(verb: str, *rest: str, link: str = "", **variables: str) -> None:
    environment = {**os.environ, **BUILD_VARIABLES, **variables}
    command = ["nice", "go", verb, *BUILD_FLAGS, "-ldflags", f"-s -w {link}", *rest]
    subprocess.run(command, cwd=KUBEBOX, env=environment, check=True)


def _kubebox(target: Path) -> None:
    """Sets the version, which Helm and the chart check, but `go build` does not set."""
    found = re.search(r"k8s\.io/kubernetes v(\d+)\.(\d+)\.\d+", (KUBEBOX / "go.mod").read_text())
    if found is None:
        raise ValueError("cannot build kubebox: go.mod does not require k8s.io/kubernetes")
    version = {
        "gitVersion": found.group().partition(" ")[2],
        "gitMajor": found.group(1),
        "gitMinor": found.group(2),
    }
    link = " ".join(f"-X {VERSION_PACKAGE}.{key}={value}" for key, value in version.items())
    _go("build", "-o", f"{target}/", "./...", link=link)


def _containerd(target: Path) -> None:
    programs = ("containerd", "containerd-shim-runc-v2", "ctr")
    packages = [f"{CONTAINERD}/{name}@{versions.CONTAINERD}" for name in programs]
    _go("install", "-tags", NO_SNAPSHOTTERS, *packages, GOBIN=str(target))
