"""A container like that of a restricted pod, run by runc: no capabilities, RuntimeDefault seccomp,
a read-only root without /tmp, any UID. It shares the host's network, so that loads reach it."""

import functools
import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.functional.launcher_process import go_build, launcher_binary, until

Profile = dict[str, Any]
UID = 4711


@functools.cache
def runtime_default() -> str:
    """containerd's profile, as JSON."""
    program = go_build("tests/functional/seccomp_profile", "seccomp-profile")
    return subprocess.run([program], capture_output=True, text=True, check=True).stdout


def without(*calls: str) -> Callable[[Profile], None]:
    """A change that makes the profile refuse these system calls."""

    def change(profile: Profile) -> None:
        for rule in profile["syscalls"]:
            rule["names"] = [name for name in rule["names"] if name not in calls]
        profile["syscalls"] = [rule for rule in profile["syscalls"] if rule["names"]]

    return change


@dataclass(frozen=True)
class Container:
    socket: Path
    log: Path

    def call(self, verb: str, *args: str) -> subprocess.CompletedProcess[str]:
        command = [str(launcher_binary()), verb, "--socket", str(self.socket), *args]
        return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)

    def must(self, verb: str, *args: str) -> str:
        answer = self.call(verb, *args)
        assert answer.returncode == 0, f"{verb}: {answer.stderr}\n{self.log.read_text()}"
        return answer.stdout

    def status(self) -> dict[str, Any]:
        status: dict[str, Any] = json.loads(self.must("status", "--json"))
        return status


@contextmanager
def restricted(
    server: Path, args: Sequence[str], change: Callable[[Profile], None] = lambda _: None
) -> Iterator[Container]:
    """Runs a static server under the launcher, which is PID 1."""
    folder = Path(tempfile.mkdtemp(prefix="hotupgrade-"))
    volume, root, name = folder / "volume", folder / "root", f"hotupgrade-{os.getpid()}"
    volume.mkdir()
    volume.chmod(0o777)
    (root / "volume").mkdir(parents=True)
    (root / "proc").mkdir()
    shutil.copy(launcher_binary(), root / "launcher")
    shutil.copy(server, root / "server")
    command = ["/launcher", "run", "--socket", "/volume/socket", "--rollback-window", "50ms"]
    config = _config(root, volume, [*command, "--", "/server", *args])
    change(config["linux"]["seccomp"])
    (folder / "config.json").write_text(json.dumps(config))
    runc = ["runc", "--root", str(folder / "state")]
    log = folder / "log"
    with log.open("w") as output:
        process = subprocess.Popen(
            [*runc, "run", "--bundle", str(folder), name], stdout=output, stderr=output
        )
    try:
        container = Container(volume / "socket", log)

        def runs() -> bool:
            assert process.poll() is None, log.read_text()
            return container.socket.exists()

        until("the launcher's socket", runs)
        yield container
    finally:
        subprocess.run([*runc, "kill", name, "KILL"], capture_output=True, check=False)
        process.wait(20)
        subprocess.run([*runc, "delete", "--force", name], capture_output=True, check=False)
        said = log.read_text()
        shutil.rmtree(folder)
        assert "DATA RACE" not in said, said  # here the detector cannot write a file


def run_in_image(
    image: Path, volume: Path, command: Sequence[str]
) -> subprocess.CompletedProcess[str]:
    """Runs the command in a container whose root is the folder `image`, and waits until it ends.
    volume: writable for UID; mounted at /volume. Its file `message` is the termination log."""
    for mount_point in ("proc", "volume", "dev"):
        (image / mount_point).mkdir(exist_ok=True)
    (image / "dev/termination-log").touch()
    config = _config(image, volume, list(command))
    source, options = str(volume / "message"), ["bind", "rw"]
    log = {"destination": "/dev/termination-log", "source": source, "options": options}
    config["mounts"].append({**log, "type": "bind"})
    with tempfile.TemporaryDirectory(prefix="hotupgrade-") as bundle:
        Path(bundle, "config.json").write_text(json.dumps(config))
        runc = ["runc", "--root", f"{bundle}/state", "run", "--bundle", bundle]
        run = [*runc, f"hotupgrade-image-{os.getpid()}"]
        return subprocess.run(run, capture_output=True, text=True, timeout=60, check=False)


def _config(root: Path, volume: Path, args: list[str]) -> dict[str, Any]:
    """https://github.com/opencontainers/runtime-spec/blob/main/config.md"""
    options = ["rbind", "rw", "nosuid", "nodev"]
    mounts = [
        {"destination": "/proc", "type": "proc", "source": "proc"},
        {"destination": "/volume", "type": "bind", "source": str(volume), "options": options},
    ]
    return {
        "ociVersion": "1.0.2",
        "root": {"path": str(root), "readonly": True},
        "mounts": mounts,
        "process": {
            "user": {"uid": UID, "gid": UID},
            "args": args,
            "env": ["PATH=/"],
            "cwd": "/",
            "capabilities": {},
            "noNewPrivileges": True,
        },
        "linux": {
            "namespaces": [{"type": kind} for kind in ("pid", "mount", "ipc", "uts")],
            "seccomp": json.loads(runtime_default()),
        },
    }
