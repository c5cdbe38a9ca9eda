"""The digest of a folder. The launcher computes the same, in its artifact/folder_linux.go."""

import hashlib
import os
import stat
from collections.abc import Iterator
from pathlib import Path


def folder_digest(folder: Path) -> str:
    """The sha256 of a text with one line for each entry, without the folder itself:

    TYPE MODE PATH NUL VALUE NUL

    TYPE is d (folder), f (file) or l (symbolic link). MODE has four octal digits, for a link 0777.
    PATH is relative. VALUE is empty for a folder, the sha256 of a file in hexadecimal, or the
    link's target. A folder comes before its entries, which are sorted by the bytes of their names.

    Raises OSError, also for an entry of another type.
    """
    digest = hashlib.sha256()
    root = os.fsencode(folder)
    for path in _entries(root):
        info = path.stat(follow_symlinks=False)
        if stat.S_ISLNK(info.st_mode):
            kind, value = "l 0777", os.readlink(path.path)  # noqa: PTH115  (bytes)
        elif stat.S_ISDIR(info.st_mode):
            kind, value = f"d {info.st_mode & 0o7777:04o}", b""
        elif stat.S_ISREG(info.st_mode):
            kind, value = f"f {info.st_mode & 0o7777:04o}", _file_digest(path)
        else:
            name = os.fsdecode(path)
            raise OSError(f"cannot read {name}: it is neither a file, nor a folder, nor a link")
        relative = path.path[len(root) + 1 :]
        digest.update(kind.encode() + b" " + relative + b"\0" + value + b"\0")
    return digest.hexdigest()


def program_digest(program: Path) -> str:
    """Of a file or a folder, as the launcher verifies it. Raises OSError."""
    if program.is_dir():
        return folder_digest(program)
    with program.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _entries(folder: bytes) -> Iterator[os.DirEntry[bytes]]:
    with os.scandir(folder) as entries:
        found = sorted(entries, key=lambda entry: entry.name)
    for entry in found:
        yield entry
        if entry.is_dir(follow_symlinks=False):
            yield from _entries(entry.path)


def _file_digest(path: os.DirEntry[bytes]) -> bytes:
    with open(path, "rb") as file:  # noqa: PTH123  (a Path has no bytes)
        return hashlib.file_digest(file, "sha256").hexdigest().encode()
