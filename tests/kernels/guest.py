"""A virtual machine that sees the host's files read-only. It has one CPU and no network device."""

import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.functional.launcher_process import CACHE, go_build, go_server
from tests.kernels import debian
from tests.kernels.architectures import AMD64, Architecture
from tests.third_party.installed import installed

BUSYBOX = "/bin/busybox"  # of busybox-static
SUCCESS = "exit code of the guest: 0"  # see init
WRITABLE = "/run"
# Loading all plugins takes long in an emulator. pyproject.toml needs this one.
PYTEST = (
    *(sys.executable, "-m", "pytest", "--disable-plugin-autoload", "-p", "no:cacheprovider"),
    *("-p", "pytest_asyncio.plugin", "--color=no", "--tb=short"),
)
ENVIRONMENT = {
    "PATH": f"{Path(sys.executable).parent}:/usr/sbin:/usr/bin:/sbin:/bin",
    "XDG_CACHE_HOME": str(CACHE.parent.parent),
    "TMPDIR": WRITABLE,
    "CI": "1",  # a skipped test fails
}


@dataclass(frozen=True)
class Machine:
    kernel: Path  # see debian.kernel_of
    options: Sequence[str] = ("-m", "1536")  # of qemu
    timeout_seconds: int = 1800
    files: Path | None = None  # the guest gets a writable copy of this folder, at the same path
    architecture: Architecture = AMD64


def run(machine: Machine, command: Sequence[str], env: Mapping[str, str]) -> bool:
    """Runs the command as root in the current folder, and prints its output. True if it passed."""
    variables = [f"{name}={value}" for name, value in {**ENVIRONMENT, **env}.items()]
    script = f"{shlex.join(['cd', str(Path.cwd())])} && {shlex.join(['env', *variables, *command])}"
    if machine.files:
        script = f"{shlex.join(['mount', '--bind', WRITABLE, str(machine.files)])} && {script}"
    with tempfile.TemporaryDirectory(prefix="hotupgrade-guest-") as work:
        initramfs = _initramfs(machine, script, Path(work))
        qemu = _qemu(machine, initramfs, _disk(Path(work), machine.files))
        passed = False
        with subprocess.Popen(
            ["timeout", "--foreground", str(machine.timeout_seconds), *qemu, *machine.options],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            errors="replace",
        ) as guest:
            for line in guest.stdout:
                sys.stdout.write(line)
                sys.stdout.flush()
                passed = passed or line.strip() == SUCCESS
        return passed


def prepare(tests: Sequence[str]) -> None:
    """Compiles the programs and the Python modules here: the guest is slow and cannot store any."""
    go_build("tests/functional/load", "load")
    for server in (("v1",), ("v2",), ("v2", "hog")):
        go_server(*server)
    subprocess.run([*PYTEST, "--collect-only", "-qq", *tests], check=True)


def _qemu(machine: Machine, initramfs: Path, disk: Path) -> list[str]:
    # Without the mitigations and KASLR, which cost much time in an emulator.
    arguments = "quiet loglevel=2 panic=-1 mitigations=off nokaslr cryptomgr.notests"
    emulator, *model = machine.architecture.emulator
    share = "local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap"
    return [
        *(installed(emulator), *model),
        *("-accel", "tcg", "-smp", "1", "-no-reboot"),
        *("-nodefaults", "-nic", "none", "-display", "none", "-serial", "stdio"),
        *("-kernel", str(machine.kernel / "vmlinuz"), "-initrd", str(initramfs)),
        *("-append", f"console={machine.architecture.console} {arguments}"),
        *("-virtfs", share, "-drive", f"file={disk},format=raw,if=virtio,cache=unsafe"),
    ]


def _initramfs(machine: Machine, script: str, work: Path) -> Path:
    root, archive = work / "root", work / "initramfs"
    shutil.copytree(machine.kernel, root, ignore=shutil.ignore_patterns("vmlinuz"))
    if machine.architecture == AMD64:
        shutil.copy(BUSYBOX, root)
    else:
        programs = debian.programs_of(machine.architecture)
        shutil.copy(programs / "bin/busybox", root)
        (root / "programs").write_text(str(programs))
    shutil.copy(Path(__file__).with_name("init"), root)
    (root / "command").write_text(script)
    names = "".join(f"{file.name}\n" for file in root.iterdir())
    pack = [BUSYBOX, "cpio", "-o", "-H", "newc", "-F", archive]
    subprocess.run(pack, cwd=root, input=names, text=True, check=True)
    return archive


def _disk(work: Path, files: Path | None) -> Path:
    disk = work / "disk"
    disk.touch()
    options = ["-q", "-O", "^has_journal", *(["-d", files] if files else [])]
    subprocess.run([installed("mkfs.ext4"), *options, disk, "8G"], check=True)
    return disk
