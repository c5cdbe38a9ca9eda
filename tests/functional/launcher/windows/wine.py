"""A Windows machine of its own for a test, the demo or a benchmark: a prefix of Debian's Wine."""

import fcntl
import hashlib
import os
import resource
import shutil
import subprocess
import tempfile
import uuid
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from tests.functional.launcher.windows import random_dll
from tests.functional.launcher_process import CACHE, until

WINE, SERVER = "/usr/lib/wine/wine64", "/usr/lib/wine/wineserver64"
# A damaged Wine starts processes without end. The limit counts threads, too.
MAX_TASKS = 1000
CGROUPS = Path("/sys/fs/cgroup")
COMMAND_SECONDS = 120
# Debian's Wine has no preloader. In one start of 2,000, Linux puts the heap at an address that
# Windows reserves, and Wine exits: "failed to map the shared user data".
FIXED_ADDRESSES = ("setarch", "--addr-no-randomize")


def windows_path(path: Path) -> str:
    return "Z:" + str(path).replace("/", "\\")


@dataclass(frozen=True)
class Wine:
    """cgroup: limits its processes. None without root, and then RLIMIT_NPROC does."""

    prefix: Path
    cgroup: Path | None

    def start(self, *command: object, log: Path, **variables: str) -> subprocess.Popen[bytes]:
        """A Path among the arguments becomes a Windows path. The output goes to a file, because
        Wine's own processes would keep a pipe open."""
        words = [windows_path(each) if isinstance(each, Path) else str(each) for each in command]
        with log.open("ab") as output:
            return self._popen([WINE, *words], output, variables)

    def run(self, *command: object, **variables: str) -> subprocess.CompletedProcess[str]:
        """stdout has the standard error, too."""
        with tempfile.NamedTemporaryFile(dir=self.prefix) as file:
            process = self.start(*command, log=Path(file.name), **variables)
            try:
                code = process.wait(COMMAND_SECONDS)
            finally:
                process.kill()
            return subprocess.CompletedProcess(process.args, code, file.read().decode())

    def processes(self, word: str) -> dict[int, str]:
        """The command lines with this word, by the ID in Linux, of this prefix only."""
        found = {}
        for folder in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                line = (folder / "cmdline").read_bytes().replace(b"\0", b" ").decode()
                own = f"WINEPREFIX={self.prefix}\0".encode()
                if word in line and own in (folder / "environ").read_bytes():
                    found[int(folder.name)] = line
        return found

    def server(self, option: str) -> None:
        self._popen([SERVER, option], subprocess.DEVNULL, {}).wait(COMMAND_SECONDS)

    def _popen(
        self, command: list[str], output: IO[bytes] | int, variables: dict[str, str]
    ) -> subprocess.Popen[bytes]:
        environment = {
            "PATH": os.defpath,
            "HOME": str(self.prefix),
            "LANG": "C.UTF-8",
            "WINEPREFIX": str(self.prefix),
            "WINEDEBUG": "-all",
            "WINEDLLOVERRIDES": "mscoree=;mshtml=;winemenubuilder.exe=",
            **variables,
        }
        if self.cgroup:
            limit = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', f"{self.cgroup}/cgroup.procs"]
        else:
            most = min(resource.getrlimit(resource.RLIMIT_NPROC)[0] % 2**63, 4 * MAX_TASKS)
            limit = ["prlimit", f"--nproc={most}"]
        return subprocess.Popen(
            [*limit, *FIXED_ADDRESSES, *command],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            env=environment,
            start_new_session=True,
        )


@contextmanager
def running(folder: Path) -> Iterator[Wine]:
    """Makes a prefix in the folder. All of its processes end with the block."""
    prefix = folder / "prefix"
    template = _template()
    # The prefix has 700 MB of libraries, which nothing changes.
    shutil.copytree(template, prefix, symlinks=True, copy_function=_link_library)
    with _started(prefix) as wine:
        # Wine's services inherit the environment and the output of the first program.
        wine.server("--persistent")
        wine.run("wineboot")
        yield wine
    shutil.rmtree(prefix)


def _link_library(source: str, target: str) -> None:
    if "/drive_c/windows/" in source and source.endswith((".dll", ".exe", ".drv", ".sys")):
        Path(target).symlink_to(source)
    else:
        shutil.copy2(source, target)


def _template() -> Path:
    """A prefix that Wine has set up, which takes some time."""
    stamp = hashlib.sha256(Path(SERVER).read_bytes() + random_dll.content()).hexdigest()[:16]
    template = CACHE / f"wine-{stamp}"
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / "wine.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not template.exists():
            partial = CACHE / "wine-partial"
            shutil.rmtree(partial, ignore_errors=True)
            partial.mkdir()
            with _started(partial) as wine:
                assert wine.start("wineboot", "--init", log=partial / "log").wait(600) == 0
                wine.server("--wait")
            library = partial / "drive_c/windows/system32" / random_dll.NAME
            if not library.exists():
                library.write_bytes(random_dll.content())
            partial.rename(template)
    return template


@contextmanager
def _started(prefix: Path) -> Iterator[Wine]:
    cgroup = None
    if os.geteuid() == 0:
        is_v1 = (CGROUPS / "pids").is_dir()
        own = Path("/proc/self/cgroup").read_text().partition(":pids:/")[2].partition("\n")[0]
        cgroup = (CGROUPS / "pids" / own if is_v1 else CGROUPS) / f"hotupgrade-wine-{uuid.uuid4()}"
        cgroup.mkdir()
        (cgroup / "pids.max").write_text(str(MAX_TASKS))
    wine = Wine(prefix, cgroup)
    try:
        yield wine
    finally:
        wine.server("--kill")
        if cgroup:
            until("Wine's processes end", lambda: not (cgroup / "cgroup.procs").read_text())
            cgroup.rmdir()
