"""Checks the requirements of the cluster before anything is built."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

INSTALL = Path(__file__).resolve().parents[2] / ".ci/install-packages"


class CannotStart(Exception):
    """The message has the reason and a solution."""


def check() -> None:
    """Raises CannotStart."""
    if sys.platform != "linux":
        raise CannotStart("cannot start the cluster: it needs Linux")
    if os.geteuid() != 0:
        raise CannotStart("cannot start the cluster: it needs root, for namespaces and cgroups")
    if not shutil.which("go"):
        raise CannotStart("cannot start the cluster: there is no `go` in PATH; run make cluster")
    done = subprocess.run([INSTALL, "--check", "e2e"], capture_output=True, text=True, check=False)
    if done.returncode:
        raise CannotStart(f"cannot start the cluster. {done.stderr.strip()}")
