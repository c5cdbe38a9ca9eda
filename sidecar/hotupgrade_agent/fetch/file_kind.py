"""Pure: what the first bytes of a file say about it."""

from pathlib import PurePosixPath

from hotupgrade_api.artifact import ArtifactFormat, is_archive_name

START_BYTES = 512  # a header of tar
ELF, SCRIPT = b"\x7fELF", b"#!"
ZIP = "zip"
KINDS = {
    b"\x1f\x8b": ArtifactFormat.TAR_GZ,
    b"\x28\xb5\x2f\xfd": ArtifactFormat.TAR_ZST,
    b"PK\x03\x04": ZIP,
    b"\xfd7zXZ": "xz",
    b"BZh": "bzip2",
}


def kind_of(start: bytes) -> str | None:
    """How the file is compressed; an ArtifactFormat if the agent can read that."""
    # pzstd begins with a frame that decoders skip (RFC 8878, 3.1.2).
    if start[1:4] == b"\x2a\x4d\x18" and start[0] >> 4 == 5:
        return ArtifactFormat.TAR_ZST
    return next((kind for mark, kind in KINDS.items() if start.startswith(mark)), None)


def is_tar(start: bytes) -> bool:
    return start[257:262] == b"ustar" and not start.startswith((ELF, SCRIPT))


def is_packed(start: bytes, replaces: str) -> bool:
    """Whether the file only contains what it replaces. A command may name an archive itself, and
    files such as app.jar are zip files."""
    kind = kind_of(start)
    if is_archive_name(replaces) or (kind == ZIP and PurePosixPath(replaces).suffix):
        return False
    return kind is not None or is_tar(start)
