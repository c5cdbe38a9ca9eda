"""Builds istiod from its Go module, and copies the CRDs of Istio and the Gateway API."""

import os
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from tests.cluster.cache import cached, digest_of_files
from tools.go_tools import BUILD_FLAGS, BUILD_VARIABLES

MODULE = "istio.io/istio"
SOURCE = Path(__file__).parent / "istiod"
CRDS = Path("manifests/charts/base/files/crd-all.gen.yaml")
GATEWAY_API = "sigs.k8s.io/gateway-api"
GATEWAY_CRDS = Path("config/crd/standard")


@dataclass(frozen=True)
class Istio:
    istiod: Path
    crds: Path
    gateway_crds: Path


def build() -> Istio:
    """In the cluster, which has no internet access, it must already be in the cache."""
    key = digest_of_files(SOURCE / name for name in ("go.mod", "go.sum", "main.go"))
    folder, gateway = cached("istio", key, _istio), cached("gateway-api", key, _gateway_api)
    return Istio(folder / "istiod", folder / "crds.yaml", gateway / "crds.yaml")


def _istio(target: Path) -> None:
    command = ["nice", "go", "build", *BUILD_FLAGS, "-ldflags", "-s -w"]
    command += ["-o", str(target / "istiod"), "."]
    subprocess.run(command, cwd=SOURCE, env={**os.environ, **BUILD_VARIABLES}, check=True)
    shutil.copyfile(_folder(MODULE) / CRDS, target / "crds.yaml")


def _gateway_api(target: Path) -> None:
    """The CRDs of the channel `standard`, without its admission policy."""
    files = sorted((_folder(GATEWAY_API) / GATEWAY_CRDS).glob("*.yaml"))
    whole = [file.read_text() for file in files if "_vap_" not in file.name]
    (target / "crds.yaml").write_text("---\n".join(whole))


def _folder(module: str) -> Path:
    where = ["go", "list", "-m", "-f", "{{.Dir}}", module]
    found = subprocess.run(where, cwd=SOURCE, check=True, capture_output=True, text=True)
    return Path(found.stdout.strip())
