"""A user's computer with Debian and Docker, in namespaces that have no route outside."""

import fcntl
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.cluster import cache, cgroups
from tests.cluster.requirements import CannotStart
from tests.cluster.unit import NAMESPACES
from tests.kind.computer import Computer
from tests.kind.look_alikes import images, packages, server
from tests.reports import ROOT

FOLDER = cache.ROOT.with_name("kind")
RUN = FOLDER / "run"  # deleted after each run
ENGINE = FOLDER / "docker"  # keeps Docker's build cache
LOGS = ROOT / "build/kind"
USER = 1000


@contextmanager
def look_alike() -> Iterator[Computer]:
    """Raises CannotStart."""
    if Path("/sys/fs/cgroup/cgroup.controllers").exists():
        raise CannotStart("the look-alikes need cgroup v1: install Docker and kind instead")
    for folder in (ENGINE, LOGS):
        folder.mkdir(parents=True, exist_ok=True)
    with (FOLDER / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise CannotStart(f"another run uses {FOLDER}: wait until it has ended") from None
        _clean()  # after a run that was killed
        try:
            yield _prepare()
        finally:
            _clean()


def _prepare() -> Computer:
    site, home = RUN / "site", RUN / "home"
    for folder in (site, home):
        folder.mkdir(parents=True)
    (site / "wheels").symlink_to(packages.wheels())
    (site / "go").symlink_to(packages.go_modules())
    server.publish(site, images.images(RUN))
    settings = {
        "RUN": RUN,
        "ENGINE": ENGINE,
        "LOGS": LOGS,
        "FILES": packages.computer(),
        "PROGRAMS": packages.programs(),
        "GO": packages.go_root(),
        "PYTHON": sys.executable,
        "ADDRESS": images.ADDRESS,
        "NODE": images.NODE,
        "PIP": images.PIP,
        "USER_ID": USER,
    }
    variables = (f"COMPUTER_{name}={value}" for name, value in settings.items())
    boot = (*NAMESPACES, "env", *variables, str(images.FILES / "computer-boot"))
    path = "/usr/local/bin:/usr/bin:/usr/local/go/bin"
    enter = (str(RUN / "bin/enter"),)
    return Computer(USER, USER, home, Path("/home/user"), path, images.GO, boot, enter)


def _clean() -> None:
    made = RUN / "cgroups"
    for name in set(made.read_text().split()) if made.exists() else ():
        cgroups.remove(name)
    subprocess.run(["rm", "-rf", "--one-file-system", RUN], check=True)
