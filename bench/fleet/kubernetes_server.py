"""Starts a real API server with etcd: the builds of the test cluster."""

import json
import os
import ssl
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp
import yaml

from bench.fleet.kubernetes_api import OPERATOR, KubernetesApi
from bench.fleet.workloads import NAMESPACE
from tests.cluster import binaries, control_plane, pki
from tests.cluster.api import Api, ApiUnreachable
from tests.cluster.inside import api_ready, etcd_healthy
from tests.cluster.layout import API_PORT, NODE_ADDRESS, Layout
from tests.cluster.process import Components
from tools.chart import NAMESPACE as SYSTEM
from tools.chart import ROOT

NAMESPACES = ("unshare", "--net", "--pid", "--fork", "--kill-child=TERM", "--mount-proc")
USER = f"system:serviceaccount:{SYSTEM}:{OPERATOR}"
SERVED = "/apis/hotupgrade.io/v1alpha1/hotupgrades"  # not found until the CRD is established
NOT_APPLIED = ("Deployment", "MutatingWebhookConfiguration")  # the benchmark takes their place


def enter_namespaces() -> None:
    """Runs this program again in network and PID namespaces of its own: the API server has fixed
    ports, and ends with them. Needs root."""
    if os.getpid() != 1:
        command = [*NAMESPACES, sys.executable, "-m", "bench.fleet", *sys.argv[1:]]
        os.execvp(command[0], command)
    for change in ("link set lo up", f"address replace {NODE_ADDRESS}/32 dev lo"):
        subprocess.run(["ip", *change.split()], check=True)


@asynccontextmanager
async def kubernetes_api(folder: Path) -> AsyncIterator[KubernetesApi]:
    """With the product's manifests, but without the operator's pods. `enter_namespaces` comes
    first."""
    layout = Layout(folder / "cluster")
    layout.data.mkdir()
    layout.logs.mkdir()
    binaries.link(binaries.build(), layout.bin)
    pki.write(layout)
    components = Components(layout.logs, f"{layout.bin}:{os.environ['PATH']}")
    try:
        _start(layout, components)
        _apply(layout)
        admin = Api(layout.kubeconfig("admin"))
        components.wait("HotUpgrades served", lambda: _is_served(admin), "kube-apiserver")
        context = ssl.create_default_context(cafile=str(layout.pki / "ca.crt"))
        context.load_cert_chain(layout.pki / "admin.crt", layout.pki / "admin.key")
        async with aiohttp.ClientSession(
            f"https://127.0.0.1:{API_PORT}", connector=aiohttp.TCPConnector(ssl=context)
        ) as session:
            api = KubernetesApi(layout, session)
            config = json.loads(layout.kubeconfig("admin").read_text())
            config["users"][0]["user"] = {"token": await api.token(SYSTEM, OPERATOR)}
            api.kubeconfig.write_text(json.dumps(config))
            yield api
    finally:
        components.stop()


def _start(layout: Layout, components: Components) -> None:
    """Raises CannotStart."""
    components.start(control_plane.etcd(layout))
    components.wait("etcd healthy", etcd_healthy, "etcd")
    audited = ({"level": "Metadata", "users": [USER]},)
    components.start(control_plane.api_server(layout, audited))
    admin = Api(layout.kubeconfig("admin"))
    components.wait("the API server ready", lambda: api_ready(admin), "kube-apiserver")


def _is_served(admin: Api) -> bool:
    try:
        return bool(admin.get(SERVED))
    except ApiUnreachable:  # it answers with 429 until it has filled its cache for a new CRD
        return False


def _apply(layout: Layout) -> None:
    """The manifests, and what the controllers of a real cluster create."""
    found = yaml.safe_load_all((ROOT / "deploy/hotupgrade.yaml").read_text())
    manifests = [each for each in found if each and each["kind"] not in NOT_APPLIED]
    manifests += [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}},
        {
            "apiVersion": "v1",
            "kind": "ServiceAccount",
            "metadata": {"name": "default", "namespace": NAMESPACE},
        },
    ]
    kubectl = [str(layout.bin / "kubectl"), f"--kubeconfig={layout.kubeconfig('admin')}"]
    with Path(os.devnull).open("w") as nowhere:
        subprocess.run(
            [*kubectl, "apply", "--filename=-"],
            input=yaml.safe_dump_all(manifests),
            text=True,
            stdout=nowhere,
            check=True,
        )
