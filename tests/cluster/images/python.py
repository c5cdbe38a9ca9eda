"""Layers with the project's Python dependencies, and with the project itself."""

import shutil
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

from tests.cluster import versions
from tests.cluster.cache import digest, digest_of_files
from tests.cluster.images import interpreter
from tests.cluster.images.layer import Entry, Layer, cached_layer, program, tree, write_layer
from tests.functional.launcher_process import ROOT, probe_binary

PACKAGES = f"{interpreter.LIBRARY}/site-packages"
LAUNCHER = "usr/local/bin/hotupgrade-launcher"
PROBE = "usr/local/bin/hotupgrade-probe"
PACKAGES_OF = {
    "operator": (Path("api/hotupgrade_api"), Path("operator/hotupgrade_operator")),
    "agent": (Path("api/hotupgrade_api"), Path("sidecar/hotupgrade_agent")),
}
SCRIPT = f"#!{interpreter.PROGRAM} -s\nimport sys\nfrom {{module}} import main\nsys.exit(main())\n"


def requirements(part: str) -> list[str]:
    """Of `operator`, or of a dependency group of pyproject.toml."""
    pyproject = tomllib.loads((ROOT / "pyproject.toml").read_text())
    groups = pyproject["dependency-groups"]
    every = pyproject["project"]["dependencies"]
    return groups.get(part) or [e for e in every if e.partition(">")[0] not in groups["plugin"]]


def dependencies(part: str) -> Layer:
    """The dependencies of `operator` or `agent`, in the versions of constraints.txt."""
    constraints, wanted = ROOT / "constraints.txt", requirements(part)

    def build(target: Path) -> None:
        installed = target.with_name("installed")
        pip = [sys.executable, "-m", "pip", "--disable-pip-version-check", "install", "--quiet"]
        chosen = ["--only-binary=:all:", "--python-version", versions.PYTHON, "--no-compile"]
        where = ["--root-user-action=ignore", "--target", str(installed)]
        command = [*pip, *chosen, *where, "--constraint", str(constraints), *wanted]
        subprocess.run(command, check=True, stdout=sys.stderr)
        interpreter.compile_ahead(installed)
        write_layer(target, tree(installed, PACKAGES))
        shutil.rmtree(installed)

    key = digest(versions.PYTHON, constraints.read_text(), *wanted)
    return cached_layer(f"{part}-libraries", key, build)


def project(part: str, launcher: Path | None = None, root: Path = ROOT) -> Layer:
    """The packages and console script of `operator` or `agent`, and the agent's launcher."""
    scripts = tomllib.loads((root / "pyproject.toml").read_text())["project"]["scripts"]
    module = scripts[f"hotupgrade-{part}"].partition(":")[0]
    script = Entry(f"usr/local/bin/hotupgrade-{part}", SCRIPT.format(module=module).encode(), 0o755)
    sources = [file for folder in PACKAGES_OF[part] for file in (root / folder).rglob("*.py")]
    programs = {LAUNCHER: launcher, PROBE: probe_binary()} if launcher else {}

    def build(target: Path) -> None:
        entries = [script, *(program(path, file) for path, file in programs.items())]
        with tempfile.TemporaryDirectory() as copied:
            for folder in PACKAGES_OF[part]:
                ignore = shutil.ignore_patterns("__pycache__")
                shutil.copytree(root / folder, Path(copied) / folder.name, ignore=ignore)
            interpreter.compile_ahead(Path(copied))
            entries += tree(Path(copied), PACKAGES)
        write_layer(target, entries)

    key = digest(
        digest_of_files(sources), *(each.name for each in programs.values()), script.content
    )
    return cached_layer(part, key, build)
