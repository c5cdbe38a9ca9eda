"""Clients of a server that listens on a Unix socket."""

import socket
from pathlib import Path

from tests.functional.launcher_process import Load


def connects(path: Path | str) -> bool:
    with socket.socket(socket.AF_UNIX) as probe:
        return probe.connect_ex(str(path)) == 0


def unix_load(path: Path | str, *args: str) -> Load:
    return Load("http://unix/", "-unix", str(path), *args)


def versions(path: Path | str, requests: int = 20) -> set[str]:
    report = unix_load(path, "-requests", str(requests)).finish()
    assert report["failed"] == 0, report
    return set(report["versions"])
