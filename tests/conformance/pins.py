"""The sources of the servers: packages with pinned versions, and small programs of this folder.

get() fetches or builds a server once, in the user's cache, and returns its folder. It raises
Unavailable, which says what is missing.
"""

import os
import platform
import shutil
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from tests.cluster.cache import cached, digest, digest_of_files
from tests.cluster.images.interpreter import compile_ahead

ROOT = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "hotupgrade"
CACHE = ROOT / "conformance"
SERVERS = Path(__file__).parent / "servers"


class Unavailable(Exception):
    """A server cannot be fetched or built on this machine."""


class Pin(Protocol):
    @property
    def what(self) -> str:
        """Name and version for the page."""
        ...

    def get(self) -> Path: ...


def _run(command: list[str], cwd: Path) -> None:
    try:
        subprocess.run(command, cwd=cwd, check=True, capture_output=True, text=True)
    except FileNotFoundError as error:
        raise Unavailable(f"cannot run {command[0]}: it is not installed") from error
    except subprocess.CalledProcessError as error:
        words = (error.stderr or error.stdout or "")[-2000:]
        raise Unavailable(f"{' '.join(command[:6])} failed: {words}") from error


def _kept(name: str, key: str, build: Callable[[Path], None]) -> Path:
    return cached(name, key, build, CACHE)


def libraries(folder: Path) -> dict[str, str]:
    """The environment for programs of unpacked Debian packages, to find their libraries."""
    return {"LD_LIBRARY_PATH": f"{folder}/usr/lib/{platform.machine()}-linux-gnu"}


@dataclass(frozen=True)
class Debian:
    """Debian packages, as NAME=VERSION, unpacked into one folder without root.

    The list must include their libraries, except those that every Debian has.
    """

    what: str
    packages: tuple[str, ...]

    def get(self) -> Path:
        return _kept(self.what.split()[0].lower(), digest(*self.packages), self._build)

    def _build(self, folder: Path) -> None:
        _run(["apt-get", "download", *self.packages], folder)
        for package in sorted(folder.glob("*.deb")):
            _run(["dpkg", "-x", str(package), "."], folder)
            package.unlink()
        for program in sorted(folder.glob("usr/*bin/*")):
            if missing := _missing_libraries(program, libraries(folder)):
                raise Unavailable(f"cannot run {program.name}: {', '.join(missing)} is missing")


def _missing_libraries(program: Path, env: dict[str, str]) -> list[str]:
    """Uses ldd(1). Empty for scripts."""
    command, env = ["ldd", str(program)], {**os.environ, **env}
    said = subprocess.run(command, env=env, capture_output=True, text=True, check=False).stdout
    return [line.split()[0] for line in said.splitlines() if line.endswith("not found")]


@dataclass(frozen=True)
class Conda:
    """Packages of conda-forge, as NAME=VERSION, for programs that Debian does not have."""

    what: str
    packages: tuple[str, ...]

    def get(self) -> Path:
        return (
            _kept(self.packages[0].partition("=")[0], digest(*self.packages), self._build) / "env"
        )

    def _build(self, folder: Path) -> None:
        create = ["micromamba", "create", "--yes", "--quiet", "--prefix", str(folder / "env")]
        _run([*create, "--override-channels", "--channel", "conda-forge", *self.packages], folder)


DOTNET = Conda("ASP.NET Core 8.0.15", ("dotnet-sdk=8.0.408", "dotnet-aspnetcore=8.0.15"))


def dotnet_program() -> str:
    return str(DOTNET.get() / "lib/dotnet/dotnet")


def publish_dotnet(folder: Path) -> None:
    """Builds the C# files in the folder to folder/out/Server.dll. The SDK has all that it needs."""
    shutil.copy(SERVERS / "kestrel/Server.csproj", folder)
    settings = ["DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1", "DOTNET_CLI_TELEMETRY_OPTOUT=1"]
    options = ["--output", "out", "--source", ".", "--disable-build-servers"]
    _run(["env", *settings, dotnet_program(), "publish", *options], folder)


@dataclass(frozen=True)
class Dotnet:
    """A C# program in servers/<name>."""

    what: str
    name: str

    def get(self) -> Path:
        key = digest(*DOTNET.packages, digest_of_files((SERVERS / self.name).iterdir()))
        return _kept(self.name, key, self._build) / "out"

    def _build(self, folder: Path) -> None:
        shutil.copytree(SERVERS / self.name, folder, dirs_exist_ok=True)
        publish_dotnet(folder)


@dataclass(frozen=True)
class Pip:
    """Python packages in a folder for PYTHONPATH."""

    what: str
    requirements: tuple[str, ...]

    def get(self) -> Path:
        key = digest(sys.version, *self.requirements)
        return _kept(self.what.split()[0].lower(), key, self._build)

    def _build(self, folder: Path) -> None:
        pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
        _run([*pip, "--no-compile", "--target", ".", *self.requirements], folder)
        compile_ahead(folder)  # in an image, Django would otherwise be compiled at each start


@dataclass(frozen=True)
class Npm:
    """A Node package in a folder for require.resolve."""

    what: str
    package: str

    def get(self) -> Path:
        return _kept("node-packages", digest(self.package), self._build)

    def _build(self, folder: Path) -> None:
        _run(["npm", "install", "--silent", "--no-package-lock", self.package], folder)


@dataclass(frozen=True)
class Maven:
    """A Java program in servers/<name>, whose pom.xml pins its libraries."""

    what: str
    name: str

    def get(self) -> Path:
        source = SERVERS / self.name
        return _kept(self.name, digest_of_files(source.iterdir()), self._build)

    def _build(self, folder: Path) -> None:
        source = SERVERS / self.name
        libraries = folder / "lib"
        copy = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies"
        pom = ["-f", str(source / "pom.xml"), f"-DoutputDirectory={libraries}"]
        _run(["mvn", "--quiet", "--batch-mode", *pom, copy], folder)
        java = [str(file) for file in sorted(source.glob("*.java"))]
        _run(["javac", "-cp", f"{libraries}/*", "-d", str(folder / "classes"), *java], folder)


@dataclass(frozen=True)
class Javac:
    """A Java program without libraries."""

    what: str
    source: Path

    def get(self) -> Path:
        return _kept("java", digest_of_files([self.source]), self._build)

    def _build(self, folder: Path) -> None:
        _run(["javac", "-d", ".", str(self.source)], folder)


@dataclass(frozen=True)
class Cargo:
    """A Rust program in servers/<name>, whose Cargo.toml pins its crates."""

    what: str
    name: str

    def get(self) -> Path:
        source = SERVERS / self.name
        key = digest_of_files([source / "Cargo.toml", *source.glob("src/*.rs")])
        return _kept(self.name, key, self._build)

    def _build(self, folder: Path) -> None:
        source = folder / "source"
        shutil.copytree(SERVERS / self.name, source)
        _run(["cargo", "build", "--quiet", "--release", "--jobs", "1"], source)
        (source / "target" / "release" / self.name).rename(folder / self.name)
        shutil.rmtree(source)


@dataclass(frozen=True)
class Gcc:
    """A C program, servers/<name>.c."""

    what: str
    name: str

    def get(self) -> Path:
        source = SERVERS / f"{self.name}.c"
        return _kept(self.name, digest_of_files([source]), self._build)

    def _build(self, folder: Path) -> None:
        flags = ["-O2", "-Wall", "-Wextra", "-Werror"]
        _run(["gcc", *flags, "-o", self.name, str(SERVERS / f"{self.name}.c")], folder)


@dataclass(frozen=True)
class OnPath:
    """A program on PATH, in the version of the machine."""

    what: str
    program: str

    def get(self) -> Path:
        found = shutil.which(self.program)
        if found is None:
            raise Unavailable(f"cannot find {self.program}: it is not on PATH")
        return Path(found).parent
