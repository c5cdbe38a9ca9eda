"""Runs in the tests' cluster. Measures how long one pod of PostgreSQL answers no new connection.

It also draws the picture of the README. Outside of the cluster it only fetches PostgreSQL.
"""

import os
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from threading import Event

from bench.connection_pool import SQLALCHEMY, queries
from bench.release_picture import Connection, longest_gap, median_release, picture
from bench.report import machine
from tests.cluster.layout import DATA_VARIABLE, Layout
from tests.e2e.cluster import Cluster
from tests.e2e.namespace import OPERATOR_NAMESPACE
from tests.e2e.registry import Registry, registry
from tests.e2e.release import install
from tests.programs import clients
from tests.programs.catalogue import PROGRAMS, Program, Release
from tests.programs.trial import Shop, open_shop
from tests.reports import write_report

POSTGRESQL = replace(PROGRAMS[0], scope="Path", next_base=None)
PAUSE_SECONDS, MOST_CONNECTIONS, MOST_WAITING = 0.025, 8000, 90  # max_connections is 100
REST_SECONDS, TIMEOUT_SECONDS = 2.0, 30
RELEASES = (Release.GOOD, Release.FIRST, Release.GOOD)
PICTURE = Path(__file__).resolve().parents[1] / "docs/images/release.svg"
HEAD = (
    "| way | longest gap, s: median (range) | refused | other failures | connections "
    "| errors of a pool | with pre-ping |\n"
    "|---|---|---|---|---|---|---|\n"
)


@dataclass(frozen=True)
class Way:
    name: str
    program: Program
    change: Callable[[Shop, Release], None]
    enabled: bool = False
    drawn_as: str = ""  # its heading in the picture


@dataclass(frozen=True)
class Measured:
    """releases: the new connections of each."""

    releases: list[list[Connection]] = field(default_factory=list)
    pool_errors: list[Exception] = field(default_factory=list)
    pre_ping_errors: list[Exception] = field(default_factory=list)


def deploy(shop: Shop, release: Release) -> None:
    shop.set_image(release)
    shop.settle(release)


def change_in_place(shop: Shop, release: Release) -> None:
    # Another name each time, or the kubelet's back-off would apply.
    image = shop.push(release, f"-{next(shop.numbers)}")
    shop.namespace.kubectl("set", "image", "pod/web-0", f"web={image}")
    shop.namespace.until("it serves", lambda: shop.versions() == {release})


def stop_and_start(shop: Shop, _: Release) -> None:
    """The container's loop starts it again."""
    shop.namespace.kubectl("exec", "web-0", "--", "pg_ctl", "stop", "--no-wait")
    time.sleep(REST_SECONDS)
    shop.namespace.until("it serves", shop.versions)


LOOP = replace(POSTGRESQL, command="sh -c 'while true; do ./postgresql.sh; done'")
WAYS = (
    Way("its own stop and start", LOOP, stop_and_start),
    Way("hotupgrade, `scope: Path`", POSTGRESQL, deploy, enabled=True),
    Way(
        "hotupgrade, `scope: Image`",
        replace(POSTGRESQL, scope="Image"),
        deploy,
        enabled=True,
        drawn_as="With hotupgrade: the pod stays",
    ),
    Way("image changed in place", POSTGRESQL, change_in_place),
    Way("replaced pod", POSTGRESQL, deploy, drawn_as="Without hotupgrade: the pod is replaced"),
)


@contextmanager
def connections(shop: Shop) -> Iterator[list[Connection]]:
    """Opens them at a fixed rate, also while others wait."""
    results, stop = list[Connection](), Event()

    def ask(began: float) -> None:
        failure = ""
        try:
            with closing(clients.connect_postgresql(shop.address, 5432, TIMEOUT_SECONDS)) as made:
                made.run("SELECT 1")
        except Exception as error:  # noqa: BLE001  (the library has several)
            failure = repr(error.__cause__ or error)
        results.append(Connection(began, time.monotonic(), failure))

    def repeat() -> None:
        for _ in range(MOST_CONNECTIONS):
            pool.submit(ask, time.monotonic())
            if stop.wait(PAUSE_SECONDS):
                return

    with ThreadPoolExecutor(MOST_WAITING) as pool:
        running = pool.submit(repeat)
        try:
            time.sleep(REST_SECONDS)
            yield results
            time.sleep(REST_SECONDS)
        finally:
            stop.set()
            running.result()


def measure(way: Way, cluster: Cluster, images: Registry) -> Measured:
    found = Measured()
    with open_shop(way.program, cluster, images, way.enabled) as shop:
        shop.deploy()
        for release in RELEASES:
            with (
                queries(shop.address, found.pool_errors.append, pre_ping=False),
                queries(shop.address, found.pre_ping_errors.append, pre_ping=True),
                connections(shop) as results,
            ):
                way.change(shop, release)
            found.releases.append(results)
    return found


def row(way: Way, found: Measured) -> str:
    releases = found.releases
    gaps, count = [longest_gap(each).seconds for each in releases], sum(map(len, releases))
    failures = [each.failure for release in releases for each in release if each.failure]
    refused = sum("Refused" in each for each in failures)
    spread = f"{statistics.median(gaps):.2f} ({min(gaps):.2f} to {max(gaps):.2f})"
    text = f"| {way.name} | {spread} | {refused} | {len(failures) - refused} | {count} "
    text += f"| {len(found.pool_errors)} | {len(found.pre_ping_errors)} |\n"
    print(text, *sorted(set(failures))[:3], *found.pre_ping_errors[:2], flush=True)
    return text


def main() -> None:
    if DATA_VARIABLE not in os.environ:
        SQLALCHEMY.get()
        POSTGRESQL.base(Release.FIRST)
        return
    cluster = Cluster(Layout(Path(os.environ[DATA_VARIABLE])))
    cluster.create_namespace(OPERATOR_NAMESPACE, {})
    install(cluster)
    with (
        tempfile.TemporaryDirectory() as folder,
        registry(Path(folder), Path(folder, "registry.log")) as images,
    ):
        rows, drawn = "", {}
        for way in WAYS:
            found = measure(way, cluster, images)
            rows += row(way, found)
            if way.drawn_as:
                drawn[way.drawn_as] = median_release(found.releases)
    PICTURE.write_text(picture("A release of one PostgreSQL pod", dict(reversed(drawn.items()))))
    end = f"\n{machine()}; load {os.getloadavg()[1]:.1f}.\n"
    print(f"written to {write_report('stop-first', HEAD + rows + end)} and {PICTURE}")


if __name__ == "__main__":
    main()
