"""Runs in the tests' cluster. Measures how long one pod of PostgreSQL answers no new connection.

It also draws the picture of the README. Outside of the cluster it only fetches PostgreSQL.
"""

import itertools
import os
import time
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

from bench.connection_pool import SQLALCHEMY, queries
from bench.new_connections import REST_SECONDS, TIMEOUT_SECONDS, connections, failures, gaps
from bench.release_picture import Connection, median_release, picture
from bench.report import machine
from tests.cluster.layout import DATA_VARIABLE
from tests.e2e.cluster import Cluster
from tests.e2e.registry import Registry
from tests.programs import clients
from tests.programs.catalogue import PROGRAMS, Program, Release
from tests.programs.trial import Shop, installed, open_shop
from tests.reports import write_report

POSTGRESQL = replace(PROGRAMS[0], scope="Path", next_base=None)
PER_SECOND, RELEASES = 40, 3  # with the pools, and as many without
PICTURE = Path(__file__).resolve().parents[1] / "docs/images/release.svg"
HEAD = (
    "| way | longest gap, s: median (range) | beside pools | refused | other failures "
    "| connections | errors of a pool | with pre-ping |\n"
    "|---|---|---|---|---|---|---|---|\n"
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
    """releases: the new connections of each one beside the pools."""

    releases: list[list[Connection]] = field(default_factory=list)
    without_pools: list[list[Connection]] = field(default_factory=list)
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


def query(host: str) -> None:
    with closing(clients.connect_postgresql(host, 5432, TIMEOUT_SECONDS)) as made:
        made.run("SELECT 1")


def measure(way: Way, cluster: Cluster, images: Registry) -> Measured:
    found, versions = Measured(), itertools.cycle((Release.GOOD, Release.FIRST))

    def release() -> list[Connection]:
        with connections(partial(query, shop.address), PER_SECOND) as results:
            way.change(shop, next(versions))
        return results

    with open_shop(way.program, cluster, images, way.enabled) as shop:
        shop.deploy()
        for _ in range(RELEASES):
            found.without_pools.append(release())
            with (
                queries(shop.address, found.pool_errors.append, pre_ping=False),
                queries(shop.address, found.pre_ping_errors.append, pre_ping=True),
            ):
                found.releases.append(release())
    return found


def row(way: Way, found: Measured) -> str:
    releases = [*found.without_pools, *found.releases]
    failed = failures(releases)
    refused = sum("Refused" in each for each in failed)
    text = f"| {way.name} | {gaps(found.without_pools)} | {gaps(found.releases)} "
    text += f"| {refused} | {len(failed) - refused} | {sum(map(len, releases))} "
    text += f"| {len(found.pool_errors)} | {len(found.pre_ping_errors)} |\n"
    print(text, *sorted(set(failed))[:3], *found.pre_ping_errors[:2], flush=True)
    return text


def main() -> None:
    if DATA_VARIABLE not in os.environ:
        SQLALCHEMY.get()
        POSTGRESQL.base(Release.FIRST)
        return
    with installed() as (cluster, images):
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
