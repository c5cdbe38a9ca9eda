"""Downloads the kernel and programs of a Debian release with apt, without installing them."""

import compileall
import itertools
import lzma
import re
import subprocess
import tarfile
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from tests.cluster.cache import digest
from tests.cluster.images import interpreter
from tests.functional.launcher_process import CACHE
from tests.kernels.architectures import AMD64, Architecture

MIRROR = "http://deb.debian.org/debian"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
# A kernel may have some of them built in, or not have them at all.
MODULES = (
    *("virtio_pci", "9pnet_virtio", "9p"),  # the host's files
    *("virtio_blk", "crc32c_generic", "ext4"),  # temporary files
    *("tcp_diag", "udp_diag", "unix_diag"),  # a node loads these on demand
)
MODULE_FILE = re.compile(r"/kernel/(crypto|fs|lib|net|drivers/(block|virtio|net/veth)).*\.ko")
# For a guest that cannot run the host's programs.
PROGRAMS_RELEASE = "bookworm"
PROGRAMS = ("busybox-static", "coreutils", "dash", "mount", "python3", "util-linux")


def kernel_of(
    release: str, more_modules: Sequence[str] = (), architecture: Architecture = AMD64
) -> Path:
    """A folder with `vmlinuz` and the modules, whose names sort in the order of loading."""
    modules = (*MODULES, *more_modules)

    def fill(folder: Path, work: Path) -> None:
        options = _apt_options(release, architecture, work)
        show = ["apt-cache", *options, "show", f"linux-image-{architecture.name}"]
        shown = subprocess.check_output(show, text=True)
        package = re.findall(r"^Depends: (linux-image-\S+)", shown, re.MULTILINE)[0]
        subprocess.run(["apt-get", *options, "-qq", "download", package], cwd=work, check=True)
        _unpack(next(work.glob("*.deb")), folder, modules)

    return _cached(f"kernel-{release}-{architecture.name}-{digest(*modules)}", fill)


def programs_of(architecture: Architecture) -> Path:
    """A folder that can take the place of /usr."""

    def fill(folder: Path, work: Path) -> None:
        options = _apt_options(PROGRAMS_RELEASE, architecture, work)
        download = ("install", "--download-only", "--no-install-recommends", *PROGRAMS)
        subprocess.run(["apt-get", *options, "-qq", *download], check=True)
        for package in work.glob("archives/*.deb"):
            subprocess.run(["dpkg-deb", "--extract", package, work / "root"], check=True)
        # On the host, /bin, /lib and /sbin are links into /usr.
        for part in (*work.glob("root/usr/*"), *work.glob("root/*bin"), work / "root/lib"):
            subprocess.run(["cp", "--archive", part, folder], check=True)
        compileall.compile_dir(folder / "lib/python3.11", quiet=2)  # the guest cannot store that
        interpreter.copy_to(folder / "local", architecture.conda)

    key = digest(PROGRAMS_RELEASE, *PROGRAMS, interpreter.LIBRARY)
    return _cached(f"programs-{architecture.name}-{key}", fill)


def _cached(name: str, fill: Callable[[Path, Path], None]) -> Path:
    """fill gets an empty folder for the result, and one for temporary files."""
    if not (CACHE / name).exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE) as work:
            folder = Path(work, "result")
            folder.mkdir()
            fill(folder, Path(work))
            folder.rename(CACHE / name)
    return CACHE / name


def _apt_options(release: str, architecture: Architecture, work: Path) -> list[str]:
    """apt gets its own sources and lists, so those of the machine stay as they are."""
    for each in ("lists", "archives"):
        (work / each / "partial").mkdir(parents=True)
    (work / "sources.list").write_text(f"deb [signed-by={KEYRING}] {MIRROR} {release} main\n")
    (work / "status").touch()
    settings = {
        "Dir::Etc::SourceList": work / "sources.list",
        "Dir::Etc::SourceParts": "/dev/null",
        "Dir::State::Lists": work / "lists",
        "Dir::State::status": work / "status",
        "Dir::Cache": work,
        "APT::Architecture": architecture.name,
        "APT::Architectures": architecture.name,
        "APT::Sandbox::User": "root",
        "Acquire::Languages": "none",
    }
    options = [f"--option={name}={value}" for name, value in settings.items()]
    subprocess.run(["apt-get", *options, "-qq", "--error-on=any", "update"], check=True)
    return options


def _unpack(package: Path, folder: Path, modules: Sequence[str]) -> None:
    left = {}
    with (
        subprocess.Popen(["dpkg-deb", "--fsys-tarfile", package], stdout=subprocess.PIPE) as dpkg,
        tarfile.open(fileobj=dpkg.stdout, mode="r|") as archive,
    ):
        for member in archive:
            name = Path(member.name).name
            module, _, compression = name.partition(".ko")
            if name.startswith("vmlinuz-") and member.isfile():
                (folder / "vmlinuz").write_bytes(archive.extractfile(member).read())
            elif MODULE_FILE.search(member.name):
                left[module] = archive.extractfile(member).read(), compression
    numbers = itertools.count()

    def write(module: str) -> None:
        if module not in left:
            return
        content, compression = left.pop(module)
        content = lzma.decompress(content) if compression else content
        for needed in re.findall(rb"depends=([\w,-]*)", content)[0].decode().split(","):
            write(needed)
        (folder / f"{next(numbers):02}-{module}.ko").write_bytes(content)

    for module in modules:
        write(module)
