"""The first image of each kind of app, laid out as its guides do."""

import io
import os
import shutil
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from tests.cluster.cache import cached, digest
from tests.cluster.images import debian
from tests.cluster.images.catalogue import BUSYBOX
from tests.cluster.images.layer import Entry, Layer, cached_layer, tree, write_layer
from tests.conformance.pins import DOTNET, Conda, Debian, publish_dotnet
from tests.third_party.installed import installed

APPS = Path(__file__).parent / "apps"
USER = 1000
RUBY = ("ruby", "ruby3.1", "libruby3.1", "ruby-rubygems", "libyaml-0-2")
NODE_LIBRARIES = Debian("libatomic", ("libatomic1",))  # a minimal Debian lacks it
NEXT_PYTHON = Conda("Python 3.12", ("python=3.12",))
PASSES_ON = b'#!/bin/sh\nset -e\nexec "$@"\n'


@dataclass(frozen=True)
class Content:
    """Of an image. files: by absolute path. The user owns those in `home`."""

    base: tuple[Layer, ...]
    command: tuple[str, ...]
    files: Mapping[str, bytes]
    home: str = "/app"
    user: int = USER
    variables: Mapping[str, str] = field(default_factory=lambda: {"RELEASE": "1", "DEBUG": "on"})
    volumes: tuple[str, ...] = ()
    path: str = "/"  # of its answer


def _source(name: str, code: int) -> bytes:
    return (APPS / name).read_bytes().replace(b"code-1", b"code-%d" % code)


def _with_data(home: str, files: Mapping[str, bytes], page: int) -> dict[str, bytes]:
    """Only the app's user can read setting.txt."""
    own = {"page.txt": b"page-%d" % page, "setting.txt": b"setting-%d" % page, "tmp/.keep": b""}
    placed = {str(Path(home, name)): content for name, content in {**own, **files}.items()}
    return {"/etc/release": b"system-1", **placed}


def _built(name: str, code: int, compile_in: Callable[[Path], object]) -> Path:
    """The folder in which the source was compiled."""
    source = _source(name, code)

    def build(folder: Path) -> None:
        (folder / name).write_bytes(source)
        compile_in(folder)

    return cached(f"corpus-{name}", digest(source), build)


def _running(*command: str) -> Callable[[Path], object]:
    env = {**os.environ, "CGO_ENABLED": "0"}
    return lambda folder: subprocess.run(
        command, cwd=folder, env=env, check=True, stdout=sys.stderr
    )


def _with_runtime(
    name: str, key: str, below: str, fill: Callable[[Path], object], *links: Entry
) -> tuple[Layer, ...]:
    """Debian, and the files that fill() writes. below: their folder in the image."""

    def pack(target: Path) -> None:
        with tempfile.TemporaryDirectory() as folder:
            fill(Path(folder))
            write_layer(target, [*tree(Path(folder), below), *links])

    return debian.base(), cached_layer(f"corpus-{name}", digest(key), pack)


def _copy(folder: Path, to: Path) -> None:
    shutil.copytree(folder, to, symlinks=True, dirs_exist_ok=True)


def python(code: int, page: int) -> Content:
    files = {"server.py": _source("server.py", code), "/entrypoint.sh": PASSES_ON}
    command = ("/entrypoint.sh", "python3", "-m", "server")
    return Content((debian.base(),), command, _with_data("/app", files, page))


def next_python() -> tuple[Layer, ...]:
    """A base whose `python3` is a later one than Debian's, with its own libraries."""
    link = Entry("usr/local/bin/python3", link="/opt/python/bin/python3")

    def runtime(to: Path) -> None:
        for name in ("bin", "lib"):
            _copy(NEXT_PYTHON.get() / name, to / "python" / name)

    return _with_runtime("next-python", NEXT_PYTHON.what, "opt", runtime, link)


def nginx(code: int, page: int) -> Content:
    """As in its official image, it starts as root, and its workers have another user."""
    words = b'code-%d <!--# echo var="nginx_version" --> <!--# include file="page.txt" -->' % code
    files = {"index.html": words, "/etc/nginx/nginx.conf": _source("nginx.conf", code)}
    return Content((debian.nginx(),), ("nginx",), _with_data("/app", files, page), user=0)


def node(code: int, page: int) -> Content:
    library = b"module.exports = (words) => words.join(' ')"
    files = {"dist/server.js": _source("server.js", code), "node_modules/joiner/index.js": library}
    program = Path(installed("node"))

    def runtime(to: Path) -> None:
        _copy(NODE_LIBRARIES.get() / "usr", to)
        (to / "local/bin").mkdir(parents=True)
        shutil.copy(program, to / "local/bin")

    base = _with_runtime("node", f"{program} {NODE_LIBRARIES.packages}", "usr", runtime)
    command = ("node", "dist/server.js")
    return Content(base, command, _with_data("/app", files, page))


def ruby(code: int, page: int) -> Content:
    files = {"bin/server": _source("server.rb", code), "bin/docker-entrypoint": PASSES_ON}
    packages = Debian("Ruby", RUBY)
    base = _with_runtime("ruby", str(RUBY), "usr", lambda to: _copy(packages.get() / "usr", to))
    command = ("/rails/bin/docker-entrypoint", "./bin/server")
    return Content(base, command, _with_data("/rails", files, page), "/rails")


def go(code: int, page: int) -> Content:
    program = _built("server.go", code, _running("go", "build", "server.go")) / "server"
    files = _with_data("/app", {"server": program.read_bytes()}, page)
    return Content((), ("./server",), files)


def java(code: int, page: int) -> Content:
    compiled = _built("Server.java", code, _running("javac", "Server.java"))
    with zipfile.ZipFile(packed := io.BytesIO(), "w") as jar:
        jar.writestr("META-INF/MANIFEST.MF", "Main-Class: Server\n")
        jar.writestr("page.txt", f"page-{page}")
        jar.write(compiled / "Server.class", "Server.class")
    files = {"/app.jar": packed.getvalue(), "/etc/release": b"system-1"}
    jlink = Path(installed("javac")).resolve().with_name("jlink")

    def link(to: Path) -> None:
        subprocess.run([jlink, "--add-modules=jdk.httpserver", "--output", to / "java"], check=True)

    base = _with_runtime("java", str(jlink), "opt", link)
    command = ("sh", "-c", "exec /opt/java/bin/java $JAVA_OPTS -jar /app.jar")
    return Content(base, command, files, "/", 0)


def dotnet(code: int, page: int) -> Content:
    def runtime(to: Path) -> None:
        home = DOTNET.get() / "lib/dotnet"
        for name in ("host", "shared"):
            _copy(home / name, to / name)
        shutil.copy(home / "dotnet", to)

    published = _built("Server.cs", code, publish_dotnet) / "out"
    files = {each.name: each.read_bytes() for each in published.iterdir()}
    link = Entry("usr/bin/dotnet", link="/usr/share/dotnet/dotnet")
    base = _with_runtime("dotnet", DOTNET.what, "usr/share/dotnet", runtime, link)
    return Content(base, ("dotnet", "Server.dll"), _with_data("/app", files, page))


def shell(code: int, page: int) -> Content:
    """Small, for the tests that always run."""
    programs = dict.fromkeys(("/bin/busybox", "/bin/sh"), BUSYBOX.read_bytes())
    files = {"cgi-bin/answer": _source("server.sh", code), "/entrypoint.sh": PASSES_ON, **programs}
    command = ("/entrypoint.sh", "busybox", "httpd", "-f", "-p", "8080")
    return Content((), command, _with_data("/app", files, page), path="/cgi-bin/answer")


Layout = Callable[[int, int], Content]
