"""The project's Python in /usr/local, as in the Dockerfiles' base image. Debian's is too old."""

import compileall
import py_compile
import shutil
import tempfile
from pathlib import Path

from tests.cluster import conda, versions
from tests.cluster.cache import digest
from tests.cluster.images.layer import Entry, Layer, cached_layer, write_layer

PREFIX = "usr/local"
PROGRAM = f"/{PREFIX}/bin/python3"
LIBRARY = f"{PREFIX}/lib/python{versions.PYTHON}"
# The other programs would hide Debian's, and each cluster has to unpack the layer.
KEPT = ("bin/python*", "bin/pip*", "lib/*.so*", f"lib/python{versions.PYTHON}")
UNUSED = ("libpython*", "libtcl*", "libtk*", "config-*", "idlelib", "tkinter", "__pycache__")
SYSTEM_CAS = Entry(f"{PREFIX}/ssl/cert.pem", link="/etc/ssl/certs/ca-certificates.crt")


def copy_to(folder: Path, platform: str = "") -> None:
    """Fills a folder that is to become /usr/local. platform: conda's name for another one."""
    options = [f"--relocate-prefix=/{PREFIX}", *([f"--platform={platform}"] if platform else [])]
    name = f"python{platform}"
    root = conda.installed(name, *options, f"python={versions.PYTHON}", "pip").parent
    for found in (each for pattern in KEPT for each in root.glob(pattern)):
        to = folder / found.relative_to(root)
        to.parent.mkdir(parents=True, exist_ok=True)
        if found.is_dir():
            shutil.copytree(found, to, symlinks=True, ignore=shutil.ignore_patterns(*UNUSED))
        elif not any(map(found.match, UNUSED)):
            shutil.copy(found, to, follow_symlinks=False)
    compile_ahead(folder)


def layer() -> Layer:
    def build(target: Path) -> None:
        with tempfile.TemporaryDirectory() as work:
            copy_to(Path(work))
            files = sorted(each for each in Path(work).rglob("*") if not each.is_dir())
            write_layer(target, [*(_entry(each, Path(work)) for each in files), SYSTEM_CAS])

    return cached_layer("python", digest(versions.PYTHON, *KEPT, *UNUSED), build)


def compile_ahead(folder: Path) -> None:
    """Containers are read-only. The bytecode ignores dates, which a layer lacks."""
    unchecked = py_compile.PycInvalidationMode.UNCHECKED_HASH
    compileall.compile_dir(folder, quiet=2, stripdir=str(folder), invalidation_mode=unchecked)


def _entry(file: Path, root: Path) -> Entry:
    path = f"{PREFIX}/{file.relative_to(root)}"
    if file.is_symlink():
        return Entry(path, link=str(file.readlink()))
    return Entry(path, file.read_bytes(), file.stat().st_mode & 0o755)
