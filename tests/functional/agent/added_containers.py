"""What the containers do that bring a program or new settings to a running pod."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import msgspec

from hotupgrade_api.artifact import Artifact
from hotupgrade_api.image_copy import IMAGES, copy_name
from tests.functional.launcher_process import launcher_binary

IMAGE = f"registry.example.com/web@sha256:{'5' * 64}"


def artifact_of(path: Path, **more: Any) -> dict[str, Any]:
    return {"source": {"oci": {"ref": IMAGE, "path": str(path)}}, **more}


def take(store: Path, path: Path, *options: str, **env: str) -> int:
    """What the container with the image does."""
    artifact = msgspec.convert(artifact_of(path), Artifact)
    assert artifact.source is not None
    assert artifact.source.oci is not None
    to = store / IMAGES / copy_name(artifact.source.oci)
    command = [str(launcher_binary()), "take", *options, "--to", str(to), str(path)]
    return subprocess.run(command, capture_output=True, timeout=60, check=False, env=env).returncode


def with_level(level):
    """The environment of a container in a pod whose variable LEVEL comes from a Secret."""
    return {
        "HOTUPGRADE_POD_SETTINGS": json.dumps({"keys": ["LEVEL"]}),
        "HOTUPGRADE_POD_SETS_LEVEL": level,
    }


def files_with(value: bytes, folder: Path) -> list[Path]:
    return [path for path in folder.rglob("*") if path.is_file() and value in path.read_bytes()]


def read(pod, name, level):
    """As the container to which the kubelet gives today's values."""
    to = pod.store / "images" / f"{name * 16}.settings"
    command = [launcher_binary(), "take", "--settings", to]
    subprocess.run(command, env=with_level(level), check=True)
    os.utime(to, (1, int(name)))  # the volumes have had their time
    return {"values": "Read", "settings": name * 16}
