"""Programs that are folders, in two versions. Each answers with the version of everything that it
uses: its library, a file beside its code, one that a variable names, and one by a relative path."""

import functools
import json
import subprocess
import sys
import tempfile
import urllib.request
import zipfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from tests.functional.launcher_process import SERVERS, LauncherProcess, free_port, until
from tests.third_party.installed import installed

SOURCES = SERVERS / "folders"


@functools.cache
def _main_class() -> bytes:
    with tempfile.TemporaryDirectory() as folder:
        javac = installed("javac")
        subprocess.run([javac, "-d", folder, str(SOURCES / "Main.java")], check=True)
        return Path(folder, "Main.class").read_bytes()


def _node(folder: Path, version: str, app: Path) -> None:
    _copy("server.js", folder)
    library = folder / "node_modules/dep"
    library.mkdir(parents=True)
    (library / "index.js").write_text(f"module.exports = '{version}'")


def _python(folder: Path, version: str, app: Path) -> None:
    _copy("app.py", folder)
    venv = folder / "venv"
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", str(venv)], check=True)
    (library,) = venv.glob("lib/python*/site-packages")
    (library / "dep.py").write_text(f"VERSION = '{version}'")
    (library / "app.pth").write_text(f"{app}\n")  # as `pip install --editable` does
    script = venv / "bin/serve"  # as pip writes it
    script.write_text(
        f"#!{app}/venv/bin/python\nimport sys\nfrom app import main\nsys.exit(main())"
    )
    script.chmod(0o755)


def _java(folder: Path, version: str, app: Path) -> None:
    (folder / "classes").mkdir()
    (folder / "lib").mkdir()
    (folder / "classes/Main.class").write_bytes(_main_class())
    (folder / "classes/in-classes").write_text(version)
    with zipfile.ZipFile(folder / "lib/dep.jar", "w") as jar:
        jar.writestr("in-jar", version)


def _copy(name: str, folder: Path) -> None:
    (folder / name).write_bytes((SOURCES / name).read_bytes())


@dataclass(frozen=True)
class Program:
    """{app} in the command stands for the folder in the image."""

    command: str
    fill: Callable[[Path, str, Path], None]

    def make(self, folder: Path, version: str, app: Path) -> Path:
        """Writes a version to a folder, as it would be built for the image's folder `app`."""
        (folder / "data").mkdir(parents=True)
        (folder / "data/version").write_text(version)
        self.fill(folder, version, app)
        return folder

    def words(self, app: Path) -> list[str]:
        return self.command.format(app=app).split()


PROGRAMS = {
    "node": Program("node {app}/server.js", _node),
    "node in its directory": Program("node server.js", _node),
    "python": Program("{app}/venv/bin/python -m app", _python),
    "python script": Program("{app}/venv/bin/serve", _python),
    "python script of a shell": Program("sh -c exec${{IFS}}serve", _python),
    "java": Program("java -cp {app}/lib/*:{app}/classes Main", _java),
}


def versions(port: int) -> set[str]:
    """The versions that one answer has; empty if there is none."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=10) as answer:
            return set(json.load(answer).values())
    except OSError:
        return set()


class App:
    """Version 1 in the image's folder, version 2 in another one."""

    def __init__(self, folder: Path) -> None:
        self.program = PROGRAMS["node in its directory"]
        self.folder, self.new, self.store = folder / "app", folder / "store/new", folder / "store"
        self.program.make(self.folder, "1", self.folder)
        self.program.make(self.new, "2", self.folder)
        self.port = free_port()
        env = {"PORT": str(self.port), "DATA": f"{self.folder}/data"}
        env |= {"HOTUPGRADE_STORE": str(self.store), "HOTUPGRADE_IMAGE": "app:1"}
        self.launcher = LauncherProcess(
            folder, self.program.words(self.folder), env=env, under=["env", "-C", str(self.folder)]
        )

    def serves(self, version: str) -> None:
        until(f"version {version} serves", lambda: versions(self.port) == {version})

    def upgrade(self, *options: str) -> str:
        return self.launcher.must("upgrade", "--replace", f"{self.folder}={self.new}", *options)

    def commit(self, sha256: str, **more: object) -> None:
        program = {"file": "new", "sha256": sha256, "replaces": str(self.folder)}
        record = {"revision": "r2", "program": program, **more}
        (self.store / "current").write_text(json.dumps(record))
