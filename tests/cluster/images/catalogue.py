"""All images of the cluster: the three of the Dockerfiles, and those for tests."""

from collections.abc import Iterable
from pathlib import Path

from tests.cluster.cache import digest
from tests.cluster.images import debian, names, python
from tests.cluster.images.artifacts import all_artifacts
from tests.cluster.images.image import ENVIRONMENT, Image
from tests.cluster.images.layer import Entry, Layer, cached_layer, program, write_layer
from tests.functional.launcher_process import ROOT, go_build, go_server, launcher_binary

BUSYBOX = Path("/bin/busybox")
ARTIFACTS_PORT = 8080
NEWER = "newer"  # the version of the launcher in AGENT_NEWER


def images() -> list[Image]:
    launcher = launcher_binary()
    newer = go_build("sidecar/launcher", "hotupgrade-launcher", version=NEWER)
    return [
        operator(names.OPERATOR),
        agent(names.AGENT, launcher),
        agent(names.AGENT_NEWER, newer),
        Image(
            names.LAUNCHER,
            (_layer("launcher", [program(python.LAUNCHER, launcher)]),),
            (f"/{python.LAUNCHER}",),
        ),
        *_test_images(),
    ]


def bases() -> list[Image]:
    """The large layers of images(), which no change of the project's code affects."""
    layers = {
        "operator": _python_base("operator"),
        "agent": _python_base("agent"),
        "nginx": (debian.nginx(),),
    }
    return [Image(names.reference(f"{name}-base"), each, ()) for name, each in layers.items()]


def _python_base(part: str) -> tuple[Layer, ...]:
    return *debian.with_python(), python.dependencies(part)


def operator(reference: str, root: Path = ROOT) -> Image:
    layers = (*_python_base("operator"), python.project("operator", root=root))
    command = ("/usr/local/bin/hotupgrade-operator",)
    return Image(reference, layers, command, environment={**ENVIRONMENT, "HOME": "/"})


def agent(reference: str, launcher: Path, root: Path = ROOT) -> Image:
    layers = (*_python_base("agent"), python.project("agent", launcher, root))
    return Image(reference, layers, ("/usr/local/bin/hotupgrade-agent",))


def _test_images() -> list[Image]:
    busybox = program("bin/busybox", BUSYBOX)
    served = [program(f"artifacts/{found.name}", found.file) for found in all_artifacts()]
    serve = ("httpd", "-f", "-p", str(ARTIFACTS_PORT), "-h", "/artifacts")
    return [
        Image(names.PAUSE, (_layer("pause", [busybox]),), ("/bin/busybox", "sleep", "1000000000")),
        Image(
            names.ARTIFACTS,
            (_layer("artifacts", [busybox, *served]),),
            ("/bin/busybox", *serve),
        ),
        Image(names.APP_V1, (_layer("app-v1", _app("v1")),), ("/app/server",)),
        Image(names.APP_V5, (_layer("app-v5", _app("v5")),), ("/app/server",)),
        Image(names.NGINX, (debian.nginx(),), ("/usr/sbin/nginx",)),
    ]


def _app(version: str) -> list[Entry]:
    """Includes Busybox, so that tests can run commands in the container."""
    shell = Entry("bin/sh", link="busybox")
    return [program("app/server", go_server(version)), program("bin/busybox", BUSYBOX), shell]


def _layer(name: str, entries: Iterable[Entry]) -> Layer:
    content = list(entries)

    def build(target: Path) -> None:
        write_layer(target, content, folders=("tmp",))

    key = digest(*(part for e in content for part in (e.path, e.content, e.link)))
    return cached_layer(name, key, build)
