"""A cache of builds, with one folder for each name and key."""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from pathlib import Path

UNUSED_SECONDS = 24 * 3600.0
ROOT = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "hotupgrade" / "cluster"


def say(text: str, source: str = "cluster") -> None:
    """Logs to stderr, because stdout belongs to the command in the cluster."""
    print(f"{source}: {text}", file=sys.stderr, flush=True)


def digest(*parts: str | bytes) -> str:
    total = hashlib.sha256()
    for part in parts:
        raw = part.encode() if isinstance(part, str) else part
        total.update(len(raw).to_bytes(8, "big") + raw)
    return total.hexdigest()[:16]


def digest_of_files(files: Iterable[Path]) -> str:
    """A digest of names and contents."""
    found = sorted(files)
    return digest(*(part for file in found for part in (file.name, file.read_bytes())))


def cached(name: str, key: str, build: Callable[[Path], None], root: Path = ROOT) -> Path:
    """The folder that build() filled for this key, now or earlier."""
    target = root / f"{name}-{key}"
    if target.is_dir():
        target.touch()  # _delete_unused keeps it
        return target
    root.mkdir(parents=True, exist_ok=True)
    with (root / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # another cluster may be building the same
        if target.is_dir():
            return target
        partial = root / f"{name}.partial"
        shutil.rmtree(partial, ignore_errors=True)
        partial.mkdir()
        say(f"building {name} for the cache", root.name)
        began = time.monotonic()
        build(partial)
        partial.rename(target)
        say(f"built {name} in {time.monotonic() - began:.0f} s", root.name)
        _delete_unused(name, target)
    return target


def _delete_unused(name: str, keep: Path) -> None:
    """Deletes other versions after a day without use, because other checkouts may need them."""
    oldest = time.time() - UNUSED_SECONDS
    for old in keep.parent.glob(f"{name}-{'[0-9a-f]' * 16}"):
        if old != keep and old.stat().st_mtime < oldest:
            # A killed buildah leaves mounts, which may lead out of the folder.
            subprocess.run(["rm", "-rf", "--one-file-system", str(old)], check=False)
