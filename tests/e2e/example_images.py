"""Serves the images that examples/ names, so that tests apply its files unchanged.

Debian's programs replace the public images. The Dockerfiles are read here, because a builder would
compress each base, and the node would unpack it again.
"""

import json
import os
import re
import subprocess
import uuid
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from string import Template

from tests.cluster.images import debian
from tests.cluster.images.image import ENVIRONMENT, Image
from tests.cluster.images.layer import Entry, layer_of, write_layer
from tests.e2e.registry import Registry, serving
from tests.programs.catalogue import PROGRAMS, Release
from tests.reports import ROOT

ADDRESS, HEALTH = "127.0.0.1:5005", "127.0.0.1:5006"
EXAMPLES = ROOT / "examples"
PUBLIC = {
    "library/postgres": ("15.13-bookworm", "15.14-bookworm"),
    "library/redis": ("7.4-bookworm",),
}
PYTHON = "library/python:3.14-slim-bookworm"
# As in the official image, the first start runs a temporary server on the Unix socket.
POSTGRES_ENTRYPOINT = b"""#!/bin/bash -e
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  initdb --no-sync --no-locale --auth=trust --pwfile=<(echo "$POSTGRES_PASSWORD")
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
  echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
  pg_ctl start --options "-c listen_addresses=''"
  pg_ctl stop
fi
exec "$@"
"""


@contextmanager
def example_images(cluster, folder):
    for host in ("docker.io", "localhost:5005"):
        (settings := cluster.layout.registries / host).mkdir(parents=True, exist_ok=True)
        (settings / "hosts.toml").write_text(f'server = "http://{ADDRESS}"\n')
    with serving(Registry(folder, folder / "registry.log", ADDRESS), HEALTH, None) as registry:
        yield ExampleImages(registry)


class ExampleImages:
    def __init__(self, registry):
        self._registry, self._pushed = registry, set()
        env = {"PATH": os.environ["PATH"], "BUILDER": "echo"}
        self._builds = subprocess.check_output([EXAMPLES / "push-images.sh"], env=env, text=True)

    def push(self, *repositories):
        for name in set(repositories) - self._pushed:
            registry = replace(self._registry, repository=name, pushed=[])
            for tag in PUBLIC.get(name, ()):
                registry.push_image(tag, public_image(f"{name}:{tag}", registry.folder))
            builds = re.findall(rf"VERSION=(\S+) --tag \S+/{name}:(\S+) (\S+)", self._builds)
            for version, tag, folder in builds:
                registry.push_image(tag, self._built(EXAMPLES / folder, version))
            self._pushed.add(name)

    def push_python(self):
        name, tag = PYTHON.split(":")
        if name not in self._pushed:
            python = public_image(PYTHON, self._registry.folder)
            replace(self._registry, repository=name, pushed=[]).push_image(tag, python)
            self._pushed.add(name)

    def _built(self, folder, version):
        text, files = Template((folder / "Dockerfile").read_text()).substitute(VERSION=version), []
        for word, rest in re.findall(r"^(\w+) (.*)", text, re.MULTILINE):
            match word:
                case "FROM":
                    image = public_image(rest, self._registry.folder)
                case "WORKDIR":
                    image = replace(image, work_dir=rest)
                case "USER":
                    image = replace(image, user=rest)
                case "ENV":
                    name, value = rest.split("=")
                    image = replace(image, environment={**image.environment, name: value})
                case "CMD" | "ENTRYPOINT":
                    image = replace(image, **{word.lower(): tuple(json.loads(rest))})
                case "COPY":
                    *sources, target = rest.split()
                    for each in sources:
                        path = Path("/", image.work_dir, each if target == "./" else target)
                        file = folder / each
                        mode = 0o755 if os.access(file, os.X_OK) else 0o644
                        files.append(Entry(str(path)[1:], file.read_bytes(), mode))
                case _:
                    assert word == "ARG", f"cannot build {folder}: {word} is not supported"
        return _with_files(image, self._registry.folder, files) if files else image


def public_image(reference, folder):
    """folder: for its small layers."""
    name, tag = reference.rpartition("/")[2].split(":")
    if name == "python":
        return Image(name, debian.with_python(), (), user="")
    (program,) = (each for each in PROGRAMS if each.name.lower().startswith(name))
    image = Image(name, program.base(Release.FIRST), (), user="")
    if name == "redis":
        return image
    files = [
        Entry("usr/local/bin/docker-entrypoint.sh", POSTGRES_ENTRYPOINT, 0o755),
        Entry("etc/passwd", b"root:x:0:0::/root:\npostgres:x:999:999::/var/lib/postgresql:\n"),
    ]
    path = f"{ENVIRONMENT['PATH']}:/usr/lib/postgresql/15/bin"
    return replace(
        _with_files(image, folder, files, "run/postgresql"),
        entrypoint=("docker-entrypoint.sh",),
        cmd=("postgres",),
        environment={"PATH": path, "PG_VERSION": tag},
        volumes=("/var/lib/postgresql/data",),
        stop_signal=program.stop_signal,
    )


def _with_files(image, folder, files, *folders):
    write_layer(file := folder / f"{uuid.uuid4()}.tar", files, folders)
    return replace(image, layers=(*image.layers, layer_of(file)))
