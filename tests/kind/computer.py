"""A computer with Docker and kind, and a user of it who is not root."""

import os
import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from tests.reports import ROOT

AS_USER_VARIABLE = "HOTUPGRADE_AS_USER"  # a command that runs its arguments in the user's clone
CLUSTER = "hotupgrade-quickstart"  # as in deploy/quickstart.sh
CLONE = "hotupgrade"


@dataclass(frozen=True)
class Computer:
    """home: the user's, on this machine; own_home: the same folder, as the user names it.
    boot: starts the computer, and runs its arguments as root, with this machine's files.
    enter: runs its arguments with the computer's files."""

    user: int
    group: int
    home: Path
    own_home: Path
    path: str
    variables: Mapping[str, str] = field(default_factory=dict)
    boot: tuple[str, ...] = ()
    enter: tuple[str, ...] = ()

    @property
    def as_user(self) -> list[str]:
        clone = self.own_home / CLONE
        variables = {
            **self.variables,
            "HOME": self.own_home,
            "LANG": "C.UTF-8",
            "PATH": f"{self.own_home}/.local/bin:{self.path}",  # pipx installs into the first
            "KUBECONFIG": clone / "build/quickstart/kubeconfig",
        }
        return [
            *self.enter,
            *("setpriv", f"--reuid={self.user}", f"--regid={self.group}", "--init-groups"),
            *("env", "--ignore-environment", f"--chdir={clone}"),
            *(f"{name}={value}" for name, value in variables.items()),
        ]

    def clone(self) -> None:
        """Gives the user this checkout with its changes, and without anything that was built."""
        clone = self.home / CLONE
        _git("clone", "--quiet", "--depth=1", "--no-checkout", ROOT.as_uri(), str(clone))
        _git("-C", str(clone), "reset", "--quiet")
        for name in _git("ls-files", "-z", "-co", "--exclude-standard").split("\0")[:-1]:
            if os.path.lexists(ROOT / name):
                (clone / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(ROOT / name, clone / name, follow_symlinks=False)
        subprocess.run(["chown", "-R", f"{self.user}:{self.group}", self.home], check=True)


def _git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True)
