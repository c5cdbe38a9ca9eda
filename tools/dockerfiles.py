"""Builds deploy/Dockerfile.* with buildah, without a container engine or a registry: on a base
image that is made here, and with the Go of this machine.

`python -m tools.dockerfiles FILE` writes the operator's image to that file, for the e2e tests.
"""

import fcntl
import json
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.cluster.cache import cached, digest
from tests.cluster.images import debian, interpreter, names

ROOT = Path(__file__).resolve().parents[1]
BASE = "localhost/base:1"
NAMES = ("launcher", "agent", "operator")
TAG = "dockerfile"  # of the operator's image in the cluster of the e2e tests
CERTIFICATES = "/etc/ssl/certs"
PATH = "/usr/local/go/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


@dataclass(frozen=True)
class Buildah:
    store: Path

    def __call__(self, verb: str, *arguments: str) -> str:
        """Returns the output. Raises CalledProcessError; buildah prints the reason to stderr."""
        storage = ["--root", str(self.store / "root"), "--runroot", str(self.store / "run")]
        command = ["buildah", *storage, verb, *arguments]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()

    def clean(self) -> None:
        """Keeps the layers of the last build, for the next one."""
        self("rm", "--all")
        self("rmi", "--prune")
        mounted = self.store / "root/overlay"  # buildah leaves it mounted
        if mounted.is_mount():
            subprocess.run(["umount", str(mounted)], check=True)


@dataclass(frozen=True)
class BuiltImage:
    """folder: where the image's files are mounted."""

    buildah: Buildah
    container: str
    folder: Path

    @property
    def config(self) -> dict[str, Any]:
        found: dict[str, Any] = json.loads(self.buildah("inspect", self.container))
        config: dict[str, Any] = found["OCIv1"]["config"]
        return config

    def run(self, *command: str) -> str:
        """Runs the command as the image's user."""
        return self.buildah("run", "--isolation", "chroot", self.container, "--", *command)


@contextmanager
def built_images(version: str) -> Iterator[dict[str, BuiltImage]]:
    """The images of launcher, agent and operator."""
    with _buildah() as buildah:
        yield {name: _built(buildah, name, version) for name in NAMES}


def write_operator_image(file: Path) -> None:
    file.unlink(missing_ok=True)
    with _buildah() as buildah:
        target = f"docker-archive:{file}:{names.reference('operator', TAG)}"
        buildah("push", "--quiet", _build(buildah, "operator", TAG), target)


@contextmanager
def local_builder(folder: Path) -> Iterator[tuple[dict[str, str], str]]:
    """The variables and options with which any call of buildah builds as this module does."""
    with _buildah() as buildah:
        store, settings = buildah.store, folder / "storage.conf"
        places = f'graphroot = "{store}/root"\nrunroot = "{store}/run"'
        settings.write_text(f'[storage]\ndriver = "overlay"\n{places}\n')
        yield {"CONTAINERS_STORAGE_CONF": str(settings)}, " ".join(_local_options())


def _local_options() -> list[str]:
    volumes = (f"--volume={volume}" for volume in _volumes())
    return ["--isolation=chroot", f"--build-arg=BASE={BASE}", *volumes]


@contextmanager
def _buildah() -> Iterator[Buildah]:
    """As with any builder, the layers whose input has not changed come from a cache."""
    base = [str(layer.file) for layer in debian.with_python()]
    buildah = Buildah(cached("buildah", digest(*base, *_go_env("GOVERSION")), lambda _: None))
    with (buildah.store / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # another checkout may build, too
        try:
            if BASE not in buildah("images", "--format={{.Name}}:{{.Tag}}").split():
                _make_base(buildah, base)
            yield buildah
        finally:
            buildah.clean()


def _make_base(buildah: Buildah, layers: Sequence[str]) -> None:
    container = buildah("from", "scratch")
    for layer in layers:
        buildah("add", "--quiet", container, layer, "/")
    for bytecode in Path(buildah("mount", container), interpreter.LIBRARY).rglob("__pycache__"):
        shutil.rmtree(bytecode)  # the official images have none
    buildah("config", "--env", f"PATH={PATH}", container)
    buildah("commit", "--quiet", "--rm", container, BASE)


def _built(buildah: Buildah, name: str, version: str) -> BuiltImage:
    container = buildah("from", "--pull-never", _build(buildah, name, version))
    return BuiltImage(buildah, container, Path(buildah("mount", container)))


def _build(buildah: Buildah, name: str, version: str) -> str:
    """Returns the image's name."""
    tag, launcher = (f"localhost/hotupgrade/{image}:{version}" for image in (name, "launcher"))
    arguments = {"VERSION": version, "LAUNCHER": launcher}
    # --layers: the common layers of agent and operator are built once.
    options = [*_local_options(), "--layers", f"--file=deploy/Dockerfile.{name}"]
    options += [f"--build-arg={key}={value}" for key, value in arguments.items()]
    # `clean` keeps only the layers of images with a tag.
    buildah("build", *options, "--target=build", f"--tag=localhost/build/{name}", str(ROOT))
    buildah("build", *options, f"--tag={tag}", str(ROOT))
    return tag


def _go_env(*names: str) -> list[str]:
    return subprocess.check_output(["go", "env", *names], text=True).splitlines()


def _volumes() -> Sequence[str]:
    """This machine's Go, its module and build caches, and its CA certificates."""
    root, modules, compiled = _go_env("GOROOT", "GOMODCACHE", "GOCACHE")
    return (
        f"{CERTIFICATES}:{CERTIFICATES}:ro",
        f"{root}:/usr/local/go:ro",
        f"{modules}:/root/go/pkg/mod",
        f"{compiled}:/root/.cache/go-build",
    )


if __name__ == "__main__":
    write_operator_image(Path(sys.argv[1]))
