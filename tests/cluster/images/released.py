"""The chart and the images of a released commit, from the history of this repository.

The images have today's Python and libraries. `python -m tests.cluster.images.released` builds
those of the latest release, which may need the network that a cluster lacks.
"""

import subprocess
from pathlib import Path

from tests.cluster.cache import cached
from tests.cluster.images import catalogue, names
from tests.cluster.images.image import Image
from tests.contract.releases import LATEST
from tests.functional.launcher_process import LAUNCHER, ROOT, go_build


def sources(commit: str) -> Path:
    def unpack(folder: Path) -> None:
        packed = subprocess.check_output(["git", "archive", commit], cwd=ROOT)
        subprocess.run(["tar", "--extract", "--directory", folder], input=packed, check=True)

    return cached("release", commit, unpack)


def launcher(commit: str) -> Path:
    return go_build(str(sources(commit) / LAUNCHER), "hotupgrade-launcher")


def images(commit: str) -> list[Image]:
    """Their tag is the commit."""
    root = sources(commit)
    return [
        catalogue.operator(names.reference("operator", commit), root),
        catalogue.agent(names.reference("agent", commit), launcher(commit), root),
    ]


if __name__ == "__main__":
    images(LATEST.name)
