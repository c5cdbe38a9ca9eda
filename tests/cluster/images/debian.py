"""Layers with a small Debian: a replacement for the Dockerfiles' base image, and nginx."""

import subprocess
import sys
from pathlib import Path

from tests.cluster import versions
from tests.cluster.cache import digest
from tests.cluster.images import interpreter
from tests.cluster.images.layer import Layer, cached_layer

UNUSED = ("/usr/share/doc/*", "/usr/share/man/*", "/usr/share/locale/*", "/usr/share/info/*")


def base() -> Layer:
    """Its Python is Debian's, for the tests' apps. libstdc++6 is for the operator's CEL library."""
    return with_packages("base", "python3", "ca-certificates", "libstdc++6")


def with_python() -> tuple[Layer, Layer]:
    """Stands in for the Dockerfiles' base image."""
    return base(), interpreter.layer()


def nginx() -> Layer:
    return with_packages("nginx", "nginx-light")


def next_release(name: str, *packages: str) -> Layer:
    """The Debian after that of the other layers, for releases that change their base image."""
    return with_packages(f"next-{name}", *packages, suite=versions.NEXT_DEBIAN_SUITE)


def with_packages(name: str, *packages: str, suite: str = versions.DEBIAN_SUITE) -> Layer:
    def build(target: Path) -> None:
        command = ["nice", "mmdebstrap", "--quiet", "--variant=essential"]
        command += ["--dpkgopt=force-unsafe-io"]  # an interrupted build is thrown away
        command += [f"--dpkgopt=path-exclude={path}" for path in UNUSED]
        command += [f"--include={','.join(packages)}", suite, str(target)]
        subprocess.run(command, check=True, stdout=sys.stderr)

    key = digest(suite, *packages, *UNUSED)
    return cached_layer(name, key, build)
