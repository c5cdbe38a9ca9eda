"""Launchers and servers that do not run as root."""

import shlex
import shutil
from pathlib import Path

from tests.functional.launcher_process import LauncherProcess, launcher_binary, listens

NOBODY = 65534
UNTRACED = ["setpriv", "--bounding-set", "-sys_ptrace", "--inh-caps", "-sys_ptrace"]
NO_RIGHTS = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"]
AS_NOBODY = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]


def user_of(pid: int) -> int:
    """-1 if the process has ended, as the first process of a daemon does."""
    try:
        status = Path(f"/proc/{pid}/status").read_text()
    except FileNotFoundError, ProcessLookupError:
        return -1
    return int(status.split("Uid:")[1].split()[0])


def privileged_port() -> int:
    """A free port that only privileged processes may bind."""
    first = int(Path("/proc/sys/net/ipv4/ip_unprivileged_port_start").read_text())
    return next(port for port in range(first - 1, 0, -1) if not listens("127.0.0.1", port))


def launcher_of_nobody(
    folder: Path, command: list[str], before: str = ":", **env: str
) -> LauncherProcess:
    """Runs a copy of the launcher, because other users may not enter the folder of the original.
    before: a command that runs first, in the launcher's mount namespace."""
    copy = shutil.copy(launcher_binary(), folder / "launcher")
    instead = f'{before} && shift && exec {shlex.join([*AS_NOBODY, str(copy)])} "$@"'
    return LauncherProcess(
        folder, command, env=env, under=["unshare", "--mount", "sh", "-c", instead, "sh"]
    )
