"""Programs from conda-forge, for those that take too long to build: `python -m tests.cluster.conda
PACKAGE...` installs them into the cache."""

import shutil
import subprocess
import sys
from pathlib import Path

from tests.cluster import versions
from tests.cluster.cache import cached, digest
from tests.cluster.requirements import CannotStart


def programs(package: str) -> Path:
    """The folder with the programs of one of versions.CONDA. Raises CannotStart."""
    return installed(package, f"{package}={versions.CONDA[package]}")


def installed(name: str, *pinned: str) -> Path:
    """The folder with the programs of packages, each as NAME=VERSION. Options for micromamba may
    be among them. Raises CannotStart."""

    def install(target: Path) -> None:
        if not shutil.which("micromamba"):
            raise CannotStart(f"cannot install {name}: there is no `micromamba` in PATH")
        where = ("--prefix", str(target / "env"), "--override-channels", "--channel", "conda-forge")
        subprocess.run(["micromamba", "create", "--quiet", "--yes", *where, *pinned], check=True)

    return cached(name, digest(*pinned), install) / "env/bin"


if __name__ == "__main__":
    try:
        for name in sys.argv[1:]:
            programs(name)
    except CannotStart as error:
        sys.exit(str(error))
