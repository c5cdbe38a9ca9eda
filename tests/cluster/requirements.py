"""Checks the requirements of the cluster before anything is built."""

import os
import shutil
import sys
from pathlib import Path

# Programs and their Debian packages.
PROGRAMS = {
    "go": "golang-go (or a newer Go)",
    "runc": "runc",
    "crun": "crun",
    "mmdebstrap": "mmdebstrap",
    "unshare": "util-linux",
    "ip": "iproute2",
    "mount": "mount",
    "nft": "nftables",
    "conntrack": "conntrack",
    "prometheus": "prometheus",
    "prometheus-alertmanager": "prometheus-alertmanager",
}
FILES = {
    Path("/bin/busybox"): "busybox-static",
    Path("/usr/lib/cni/bridge"): "containernetworking-plugins",
}


class CannotStart(Exception):
    """The message has the reason and a solution."""


def check() -> None:
    """Raises CannotStart."""
    if sys.platform != "linux":
        raise CannotStart("cannot start the cluster: it needs Linux")
    if os.geteuid() != 0:
        raise CannotStart("cannot start the cluster: it needs root, for namespaces and cgroups")
    missing = [(name, package) for name, package in PROGRAMS.items() if not shutil.which(name)]
    missing += [(str(path), package) for path, package in FILES.items() if not path.exists()]
    if missing:
        names = ", ".join(name for name, _ in missing)
        packages = " ".join(package for _, package in missing)
        raise CannotStart(
            f"cannot start the cluster: {names} must be installed: apt-get install {packages}"
        )
