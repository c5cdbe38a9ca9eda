"""`python -m tests.cluster.flux` builds Flux's kustomize-controller from its Go module."""

import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from tests.cluster import versions
from tests.cluster.cache import cached, digest
from tests.cluster.kyverno import FLAGS
from tools.go_tools import BUILD_VARIABLES

MODULE = "github.com/fluxcd/kustomize-controller"
PINNED = f"{MODULE}@{versions.FLUX_KUSTOMIZE_CONTROLLER}"


def build() -> Path:
    """The folder with `kustomize-controller` and `crds`. A cluster needs it in the cache."""
    return cached("flux", digest(PINNED), _build)


def _build(target: Path) -> None:
    """With a copy of go.mod: the original takes the module `api` from a folder that is not in
    the download."""
    found = subprocess.check_output(["go", "mod", "download", "-json", PINNED], cwd=target)
    source = Path(json.loads(found)["Dir"])
    with tempfile.TemporaryDirectory() as folder:
        for name in ("go.mod", "go.sum"):
            shutil.copyfile(source / name, Path(folder, name))
        copy, program = f"-modfile={folder}/go.mod", str(target / "kustomize-controller")
        for command in (
            ["go", "mod", "edit", copy, f"-dropreplace={MODULE}/api"],
            ["nice", "go", "build", copy, "-mod=mod", *FLAGS, "-o", program, "."],
        ):
            subprocess.run(command, cwd=source, env={**os.environ, **BUILD_VARIABLES}, check=True)
    (target / "crds").mkdir()
    for file in source.glob("config/crd/bases/*.yaml"):
        shutil.copyfile(file, target / "crds" / file.name)


if __name__ == "__main__":
    build()
