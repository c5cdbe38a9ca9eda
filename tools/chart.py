"""Renders the chart with helm; `python -m tools.chart FILE` writes the plain manifest."""

import subprocess
import sys
from collections.abc import Sequence
from copy import deepcopy
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from tools.go_tools import binary

Object = dict[str, Any]

ROOT = Path(__file__).resolve().parents[1]
CHART = ROOT / "charts/hotupgrade"
NAMESPACE = "hotupgrade-system"
REGISTRY = "image.registry=registry.example.com"
HEAD = f"""# written by `make manifests` from charts/hotupgrade: change that
# The images are at registry.example.com here: put your registry in its place.
apiVersion: v1
kind: Namespace
metadata:
  name: {NAMESPACE}
  labels:
    pod-security.kubernetes.io/enforce: restricted
"""


def render(
    *values: str,
    release: str = "hotupgrade",
    registry: str = REGISTRY,
    kubernetes: str = "",
    options: Sequence[str] = (),
) -> str:
    """The output of `helm template`. Raises CalledProcessError with the reason in its stderr."""
    if kubernetes:
        options = [*options, "--kube-version", kubernetes]
    return _helm("template", release, (registry, *values), *options)


def notes(*values: str) -> str:
    """The notes that `helm install` prints at its end."""
    printed = _helm("install", "hotupgrade", (REGISTRY, *values), "--dry-run=client")
    return printed.partition("\nNOTES:\n")[2]


def _helm(verb: str, release: str, values: Sequence[str], *options: str) -> str:
    command = [str(binary("helm")), verb, release, str(CHART), "--namespace", NAMESPACE, *options]
    for value in values:
        command += ["--set", value]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def objects(*values: str, release: str = "hotupgrade") -> list[Object]:
    return deepcopy(_objects(values, release))


@cache
def _objects(values: tuple[str, ...], release: str) -> list[Object]:
    return parsed(render(*values, release=release))


def parsed(rendered: str) -> list[Object]:
    return [found for found in yaml.load_all(rendered, yaml.CSafeLoader) if found]


def one(kind: str, rendered: list[Object]) -> Object:
    """The only object of that kind."""
    (found,) = (o for o in rendered if o["kind"] == kind)
    return found


def manifest() -> str:
    """Without hooks, because kubectl would apply them like other objects."""
    return HEAD + render(options=["--no-hooks"])


if __name__ == "__main__":
    Path(sys.argv[1]).write_text(manifest())
