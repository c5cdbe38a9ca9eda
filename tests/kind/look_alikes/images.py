"""The look-alikes of the public images. tests/kind/README.md says how they differ."""

import json
import subprocess
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from tests.cluster import binaries
from tests.cluster.cache import digest
from tests.cluster.images import debian
from tests.cluster.images.catalogue import BUSYBOX
from tests.cluster.images.image import ENVIRONMENT, UNPRIVILEGED, Image
from tests.cluster.images.layer import Entry, Layer, cached_layer, program, tree, write_layer
from tests.e2e.example_images import PUBLIC, public_image
from tests.kind.look_alikes import packages

ADDRESS = "192.0.2.1"  # of server.py, in the computer's own network
NODE = "kindest/node:look-alike"
FILES = Path(__file__).with_name("files")
PIP = (
    f"[global]\nno-index = true\nfind-links = http://{ADDRESS}/wheels/\ntrusted-host = {ADDRESS}\n"
)
GO = {"GOPROXY": f"http://{ADDRESS}/go", "GOSUMDB": "off", "GOTOOLCHAIN": "local"}
VOLUMES = 12  # as in files/node-boot
# These would change the kernel that the node shares with this machine, or wait for a terminal.
MASKED = (
    "getty.target",
    "proc-sys-fs-binfmt_misc.automount",
    "systemd-binfmt.service",
    "systemd-logind.service",
    "systemd-modules-load.service",
    "systemd-sysctl.service",
)


def images(folder: Path) -> list[Image]:
    """Each reference is without its registry. folder: for small layers."""
    packages.databases()
    examples = (f"{name}:{tag}" for name, tags in PUBLIC.items() for tag in tags)
    return [
        *_kubernetes(),
        _registry(),
        *_builders(),
        *(replace(public_image(each, folder), reference=each) for each in examples),
    ]


def _kubernetes() -> list[Image]:
    conda = packages.programs()
    version = _kubeadm("version", "--output=short").strip()
    listed = _kubeadm("config", "images", "list", f"--kubernetes-version={version}").split()
    names = {each.rpartition("/")[2].partition(":")[0]: each for each in listed}
    tools = ("systemd", "iptables", "conntrack", "iproute2", "runc", "containernetworking-plugins")
    base = debian.with_packages("kind-node", *tools)

    def image(name: str, *programs: Path, entrypoint: Iterable[str] = (), user: str = "") -> Image:
        layers = (base, _programs(name, *programs))
        return Image(names[name].partition("/")[2], layers, tuple(entrypoint), user)

    node = [conda / each for each in ("kubeadm", "kubelet", "kubectl")]
    node += sorted(binaries.containerd().iterdir())
    settings = [*_node_settings(version, names["pause"]), *_node_units(), *_node_manifests()]
    etcd = packages.computer() / "usr/bin/etcd"
    return [
        *(image(name, conda / name) for name in names if name.startswith("kube-")),
        _with(image("etcd", etcd), "etcd-options", "usr/local/sbin/etcd"),
        _with(
            image("coredns", conda / "coredns", entrypoint=["coredns"], user=UNPRIVILEGED),
            "coredns-options",
            "usr/local/sbin/coredns",
        ),
        image("pause", BUSYBOX, entrypoint=["busybox", "sleep", "1000000000"], user=UNPRIVILEGED),
        Image(
            NODE,
            (base, _programs("node", *node), _files("node", settings)),
            ("node-boot",),
            user="",
            environment={**ENVIRONMENT, "container": "docker"},
            stop_signal="SIGRTMIN+3",
        ),
    ]


def _with(image: Image, script: str, path: str) -> Image:
    """The script comes before the image's program in PATH."""
    layers = (*image.layers, _files(script, [program(path, FILES / script)]))
    environment = {"PATH": f"/usr/local/sbin:{ENVIRONMENT['PATH']}"}
    return replace(image, layers=layers, environment=environment)


def _kubeadm(*arguments: str) -> str:
    return subprocess.check_output([packages.programs() / "kubeadm", *arguments], text=True)


def _node_settings(version: str, pause: str) -> list[Entry]:
    mirror = f'server = "http://{ADDRESS}"\n'
    texts = {
        "kind/version": version,
        "kind/resolv.conf": f"nameserver {ADDRESS}\n",
        "etc/machine-id": f"{digest(NODE) * 2}\n",  # or systemd asks questions at its first boot
        "etc/cni/net.d/pods.conflist": (FILES / "pods.conflist").read_text(),
        "etc/containerd/config.toml": (FILES / "containerd.toml").read_text().format(pause=pause),
        "etc/containerd/certs.d/docker.io/hosts.toml": mirror,
        f"etc/containerd/certs.d/{pause.partition('/')[0]}/hosts.toml": mirror,
    }
    boot = program("usr/local/bin/node-boot", FILES / "node-boot")
    return [boot, *(Entry(path, text.encode()) for path, text in texts.items())]


def _node_units() -> list[Entry]:
    folder = "etc/systemd/system"
    entries = [Entry(f"{folder}/{name}", link="/dev/null") for name in MASKED]
    for unit in sorted(FILES.glob("*.service")):
        entries.append(Entry(f"{folder}/{unit.name}", unit.read_bytes()))
        wanted = f"{folder}/multi-user.target.wants/{unit.name}"
        entries.append(Entry(wanted, link=f"../{unit.name}"))
    return entries


def _node_manifests() -> list[Entry]:
    """kind applies both to a new cluster. Fixed volumes take the place of its provisioner."""

    def of(kind: str, name: str, version: str = "v1", **fields: object) -> dict[str, object]:
        return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}

    default = {"storageclass.kubernetes.io/is-default-class": "true"}
    storage = of("StorageClass", "standard", "storage.k8s.io/v1")
    storage["metadata"]["annotations"] = default
    storage["provisioner"] = "kubernetes.io/no-provisioner"
    spec = {"storageClassName": "standard", "accessModes": ["ReadWriteOnce"]}
    spec["capacity"] = {"storage": "1Gi"}
    volumes = [
        of("PersistentVolume", f"local-{n}", spec=spec | {"hostPath": {"path": f"/var/disks/{n}"}})
        for n in range(1, VOLUMES + 1)
    ]
    manifests = {"cni": [of("ConfigMap", "no-kindnet")], "storage": [storage, *volumes]}
    return [
        Entry(f"kind/manifests/default-{name}.yaml", "\n".join(map(json.dumps, objects)).encode())
        for name, objects in manifests.items()
    ]


def _registry() -> Image:
    storage = {"filesystem": {"rootdirectory": "/var/lib/registry"}}
    settings = json.dumps({"version": "0.1", "storage": storage, "http": {"addr": ":5000"}})
    layers = (
        debian.base(),
        _programs("registry", packages.computer() / "usr/bin/docker-registry"),
        _files("registry", [Entry("etc/registry.yaml", settings.encode())]),
    )
    command = ("docker-registry", "serve", "/etc/registry.yaml")
    return Image("library/registry:3", layers, command, user="", volumes=("/var/lib/registry",))


def _builders() -> list[Image]:
    root = packages.go_root()

    def write_go(target: Path) -> None:
        files = tree(root, "usr/local/go")
        unused = ("usr/local/go/test/", "usr/local/go/api/")
        write_layer(target, (each for each in files if not each.path.startswith(unused)))

    go = cached_layer("kind-go", digest((root / "VERSION").read_text()), write_go)
    variables = {**GO, "PATH": f"/usr/local/go/bin:{ENVIRONMENT['PATH']}"}
    base, pip = debian.with_python(), _files("pip", [Entry("etc/pip.conf", PIP.encode())])
    return [
        Image("library/python:3.14-slim-bookworm", (*base, pip), (), user=""),
        Image("library/golang:1.27-bookworm", (*base, go), (), user="", environment=variables),
    ]


def _programs(name: str, *files: Path) -> Layer:
    def write(target: Path) -> None:
        write_layer(target, (program(f"usr/local/bin/{file.name}", file) for file in files))

    key = digest(*(f"{file} {file.stat().st_size}" for file in files))
    return cached_layer(f"kind-programs-{name}", key, write)


def _files(name: str, entries: list[Entry]) -> Layer:
    key = digest(repr(entries))
    return cached_layer(f"kind-files-{name}", key, lambda target: write_layer(target, entries))
