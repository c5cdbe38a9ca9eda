"""A cluster with its namespaces, cgroup and data directory, which are removed when it ends."""

import fcntl
import secrets
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from types import FrameType

from tests.cluster import binaries, cgroups
from tests.cluster.cache import ROOT, say
from tests.cluster.images import archive, catalogue, store
from tests.cluster.layout import Layout

RUNS = ROOT / "run"
KEPT_LOGS = ROOT / "logs-of-failed-start"
LOCK = "lock"
NOT_STARTED = 125  # the exit code of inside.py if the cluster did not start
# The cluster's PID 1 is killed when this process ends, which ends all processes of the cluster.
NAMESPACES = (
    *("setpriv", "--pdeathsig=KILL"),
    *("unshare", "--net", "--mount", "--pid", "--uts", "--ipc"),
    *("--fork", "--kill-child", "--mount-proc"),
)


class Unit:
    """`with Unit() as unit: unit.run(command)`. Keeps the logs if the cluster did not start."""

    def __enter__(self) -> Unit:
        RUNS.mkdir(parents=True, exist_ok=True)
        clean()
        self.layout = Layout(RUNS / secrets.token_hex(3))
        self.layout.data.mkdir()
        self._lock = (self.layout.data / LOCK).open("w")
        fcntl.flock(self._lock, fcntl.LOCK_EX)
        self._keep_logs = False
        return self

    def run(self, command: list[str]) -> int:
        programs = binaries.build()
        binaries.link(programs, self.layout.bin)
        bases = catalogue.bases()
        store.copy(store.build(bases), self.layout.containerd)
        archive.write(self.layout.images, catalogue.images(), stored=bases)
        cgroups.make(self.layout.cgroup)
        process = subprocess.Popen([*inside(self.layout), *command])

        def stop(_number: int, _frame: FrameType | None) -> None:
            process.kill()

        before = signal.signal(signal.SIGTERM, stop)
        ignored = signal.signal(signal.SIGINT, signal.SIG_IGN)  # only the command handles it
        try:
            code = process.wait()
        finally:
            signal.signal(signal.SIGTERM, before)
            signal.signal(signal.SIGINT, ignored)
        self._keep_logs = code == NOT_STARTED
        return code

    def __exit__(self, *_: object) -> None:
        cgroups.remove(self.layout.cgroup)
        if self._keep_logs:
            shutil.rmtree(KEPT_LOGS, ignore_errors=True)
            shutil.move(self.layout.logs, KEPT_LOGS)
            say(f"the logs are kept in {KEPT_LOGS}")
        _remove(self.layout.data)
        self._lock.close()


def inside(layout: Layout) -> list[str]:
    """A command that starts the cluster, and runs its arguments there."""
    return [*NAMESPACES, sys.executable, "-m", "tests.cluster.inside", str(layout.data)]


def clean() -> None:
    """Removes the remains of killed clusters."""
    for left in RUNS.iterdir() if RUNS.exists() else ():
        _remove_if_dead(left)


def _remove_if_dead(left: Path) -> None:
    """Removes the remains of a cluster, unless it runs and therefore holds its lock."""
    lock = left / LOCK
    if not lock.exists():
        return  # it is being created
    with lock.open("w") as held:
        try:
            fcntl.flock(held, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return
        cgroups.remove(Layout(left).cgroup)
        _remove(left)


def _remove(data: Path) -> None:
    """Removes the lock last. If this is interrupted, `clean` takes a directory without a lock for
    that of a starting cluster."""
    others = [str(each) for each in data.glob("*") if each.name != LOCK]
    if subprocess.run(["rm", "-rf", "--one-file-system", *others], check=False).returncode == 0:
        shutil.rmtree(data, ignore_errors=True)
