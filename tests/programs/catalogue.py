"""The programs, their images, and the workloads that people write for them.

The programs are unmodified. A release changes the configuration or the app's code in /app. For the
databases, it also goes from Debian 12 to Debian 13. For the programs in Go, it changes their file.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from enum import IntEnum
from pathlib import Path

from tests.cluster import conda
from tests.cluster.cache import digest
from tests.cluster.images import debian
from tests.cluster.images.layer import Entry, Layer, cached_layer, tree, write_layer
from tests.cluster.images.python import PACKAGES
from tests.conformance.pins import Debian, Pip
from tests.functional.launcher_process import go_build

APPS = Path(__file__).parent / "apps"
PORT = 8080


class Release(IntEnum):
    """The value is the version that its clients see."""

    FIRST = 1
    GOOD = 2
    UNREADY = 3
    CRASHING = 4


@dataclass(frozen=True)
class Program:
    """unready, crashing: the text of the first file that such a release replaces, and with what.
    data: how the workload keeps one writer on its claim; empty if it has none. next_base: the
    layers of every release after the first. compiled: returns the program's file, of which each
    release has its own: the first of `files` is appended to it, and has the image's variables."""

    name: str
    client: str  # in clients.py
    source: Debian | Pip | None  # None: Debian with nginx, or with `compiled`
    command: str
    files: tuple[str, ...]
    probe: dict
    unready: tuple[str, str]
    crashing: tuple[str, str]
    scope: str = "Path"
    next_base: Callable[[Program], tuple[Layer, ...]] | None = None
    is_worker: bool = False
    members: int = 1  # pods with data
    data: str = ""
    port: int = PORT
    stop_signal: str = ""
    liveness_probe: dict | None = None
    variables: Mapping[str, str] = field(default_factory=dict)
    compiled: Callable[[], Path] | None = None

    def base(self, release: Release) -> tuple[Layer, ...]:
        if self.compiled:
            return (debian.base(),)
        if self.source is None:
            return (debian.nginx(),)
        if self.next_base and release is not Release.FIRST:
            return self.next_base(self)
        if isinstance(self.source, Pip):  # its wheels are for the project's Python
            return *debian.with_python(), self.layer()
        return debian.base(), self.layer()

    def layer(self) -> Layer:
        return cached_layer(f"program-{self.name}", digest(repr(self.source), PACKAGES), self._pack)

    def app(self, release: Release, addresses: Mapping[str, str]) -> list[Entry]:
        texts, entries = self._texts(release, addresses), []
        if self.compiled:
            content = self.compiled().read_bytes() + b"\n" + texts.pop(self.files[0]).encode()
            entries.append(Entry(f"usr/local/bin/{self.command.split()[0]}", content, 0o755))
        return entries + [
            Entry(f"app/{name}", text.encode(), 0o755) for name, text in texts.items()
        ]

    def environment(self, release: Release, addresses: Mapping[str, str]) -> dict[str, str]:
        text = self._texts(release, addresses)[self.files[0]] if self.compiled else ""
        return {**self.variables, **dict(line.split("=", 1) for line in text.splitlines())}

    def _texts(self, release: Release, addresses: Mapping[str, str]) -> dict[str, str]:
        texts = {name: (APPS / name).read_text() for name in self.files}
        if change := {Release.UNREADY: self.unready, Release.CRASHING: self.crashing}.get(release):
            assert change[0] in texts[self.files[0]]
            texts[self.files[0]] = texts[self.files[0]].replace(*change)
        for word, value in {"VERSION": release.value, **addresses}.items():
            texts = {name: text.replace(f"@{word}@", str(value)) for name, text in texts.items()}
        return texts

    def _pack(self, target: Path) -> None:
        folder = self.source.get()
        if isinstance(self.source, Pip):
            write_layer(target, tree(folder, PACKAGES))
        else:  # /lib is a link in the base
            files = [*tree(folder / "usr", "usr"), *tree(folder / "lib", "usr/lib")]
            write_layer(target, (each for each in files if "/bitcode/" not in each.path))


def _exec(script):
    return {"exec": {"command": ["sh", "-c", script]}}


def _next_debian(_):
    """With its own Redis and etcd, and the libraries that PostgreSQL has from its base."""
    libraries = ("libstdc++6", "liblz4-1", "libgssapi-krb5-2", "libffi8")
    return (debian.next_release("servers", "redis-server", "etcd-server", *libraries),)


def _debian(names):
    return Debian(f"program-{names.split()[0]}", tuple(names.split()))


HTTP = {"httpGet": {"path": "/", "port": PORT}}
REDIS = _debian("redis-tools redis-server libatomic1 libjemalloc2 liblzf1")
POSTGRESQL = _debian(
    "postgresql-15 postgresql-client-15 libpq5 libicu72 libxml2 libxslt1.1 libldap-2.5-0 "
    "libgnutls30 libp11-kit0 libidn2-0 libunistring2 libtasn1-6 libnettle8 libhogweed6 tzdata "
    "libsasl2-2"
)
GRPC, RQ = ("grpcio==1.86.1",), ("rq==3.1.0", "redis==8.2.1")
CLIENTS = Pip("program-clients", (*GRPC, *RQ, "pg8000==1.31.8", "paho-mqtt==2.2.0"))

DJANGO = Program(
    "Django",
    "Http",
    Pip("program-django", ("django==5.2.20", "gunicorn==27.0.1")),
    f"python3 -m gunicorn --bind :{PORT} --threads 4 web",
    ("store.py", "web.py"),
    HTTP,
    unready=("WORKS = True", "WORKS = False"),
    crashing=("WORKS = True", "import forgotten"),
)
FORKING = Program(
    "Prefork",
    "Http",
    None,
    "forking",
    ("proxy.env",),
    HTTP,
    unready=("@STORE@", "127.0.0.1:1"),
    crashing=(":8080", ":80800"),
    compiled=lambda: go_build("tests/programs/apps/forking", "forking"),
)
PROGRAMS = (
    Program(
        "PostgreSQL",
        "PostgreSql",
        POSTGRESQL,
        "./postgresql.sh",
        ("postgresql.conf", "postgresql.sh"),
        _exec("pg_isready --host 127.0.0.1 --username shop --dbname postgres"),
        unready=("jit = off", "port = 5433"),
        crashing=("jit = off", "jitt = off"),
        data="StatefulSet",
        scope="Image",
        next_base=lambda program: (*_next_debian(program), program.layer()),
        port=5432,
        stop_signal="SIGINT",
        variables={"PATH": "/usr/lib/postgresql/15/bin:/usr/bin", "PGDATA": "/data/shop"},
    ),
    Program(
        "Redis",
        "Redis",
        REDIS,
        "redis-server redis.conf",
        ("redis.conf",),
        _exec("redis-cli ping | grep PONG"),
        unready=("protected-mode no", "requirepass forgotten"),
        crashing=("protected-mode", "protected-mood"),
        data="StatefulSet",
        scope="Image",
        next_base=_next_debian,
        port=6379,
    ),
    Program(
        "etcd",
        "Etcd",
        _debian("etcd-server"),
        "./etcd.sh",
        ("etcd.sh",),
        {"httpGet": {"path": "/health", "port": 2379}},
        unready=("0.0.0.0:2379", "0.0.0.0:2378"),
        crashing=("--data-dir", "--date-dir"),
        data="StatefulSet",
        scope="Image",
        next_base=_next_debian,
        members=3,
        port=2379,
    ),
    Program(
        "Mosquitto",
        "Mqtt",
        _debian("mosquitto libmosquitto1 libcjson1 libdlt2 libwebsockets17 libwrap0"),
        "mosquitto -c mosquitto.conf",
        ("mosquitto.conf",),
        {"tcpSocket": {"port": PORT}},
        unready=("listener 8080", "listener 8080 127.0.0.1"),
        crashing=("allow_anonymous", "allow_anybody"),
        data="Recreate",
    ),
    Program(
        "nginx",
        "Http",
        None,
        "nginx -e stderr -p . -c nginx.conf",
        ("nginx.conf",),
        HTTP,
        unready=("@STORE@", "127.0.0.1:1"),
        crashing=("proxy_pass", "proxy_path"),
        stop_signal="SIGQUIT",
    ),
    Program(
        "HAProxy",
        "Http",
        _debian("haproxy liblua5.3-0 libopentracing-c-wrapper0 libopentracing1"),
        "haproxy -W -db -f haproxy.cfg",
        ("haproxy.cfg",),
        HTTP,
        unready=("@STORE@", "127.0.0.1:1"),
        crashing=("mode http", "mood http"),
        stop_signal="SIGUSR1",
    ),
    replace(
        DJANGO,
        name="grpcio",
        client="Grpc",
        source=Pip("program-grpcio", (*GRPC, "grpcio-health-checking==1.86.0")),
        command="python3 rpc.py",
        files=("store.py", "rpc.py"),
        probe={"grpc": {"port": PORT}},
    ),
    FORKING,
    replace(
        FORKING,
        name="Caddy",
        command="caddy run --config /app/Caddyfile",
        files=("proxy.env", "Caddyfile"),
        variables={"HOME": "/tmp"},
        compiled=lambda: conda.installed("program-caddy", "caddy=2.11.2") / "caddy",
    ),
    Program(
        "NATS",
        "Nats",
        None,
        "nats-server --config /app/nats.conf",
        ("nats.env", "nats.conf"),
        {"httpGet": {"path": "/healthz", "port": PORT}},
        unready=("0.0.0.0:8080", "0.0.0.0:8081"),
        crashing=("0.0.0.0:4222", "0.0.0.0:port"),
        data="Recreate",
        port=4222,
        compiled=lambda: _debian("nats-server").get() / "usr/sbin/nats-server",
    ),
    DJANGO,
    replace(
        DJANGO,
        name="RQ",
        client="Jobs",
        source=Pip("program-rq", RQ),
        command="python3 -m rq.cli worker --config jobs",
        files=("store.py", "jobs.py"),
        probe={"exec": {"command": ["python3", "-c", "import store; assert store.WORKS"]}},
        is_worker=True,
    ),
)
