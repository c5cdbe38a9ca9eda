"""Prepares three copies of the chart together, because that is mostly waiting for probes. Then it
measures one after the other. Each goes from the old image to the new one, on data of its own."""

import json
import os
import secrets
import shutil
import subprocess
import sys
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Protocol

from bench.chart import table
from bench.chart.installation import CannotMeasure, Installation
from bench.chart.options import Options, parse
from bench.chart.own_restart import OwnRestart
from bench.chart.upgrade import Upgrade
from tests.cluster.layout import DATA_VARIABLE, Layout
from tests.e2e.cluster import Cluster
from tests.e2e.namespace import OPERATOR_NAMESPACE
from tests.e2e.release import install

OPERATOR = "app.kubernetes.io/part-of=hotupgrade,app.kubernetes.io/component=operator"


class Way[Figures](Protocol):
    @property
    def copy(self) -> Installation: ...
    def prepare(self) -> None: ...
    def measure(self) -> Figures: ...
    def finish(self) -> None: ...


def operator_image() -> str:
    """The client runs in it, because it has Python and the nodes can pull it. The test cluster
    gets an operator if it has none."""
    command = ["kubectl", "get", "deployments", "--all-namespaces", "-l", OPERATOR, "-o", "json"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"cannot find the operator: {done.stderr.strip()}")
    if found := json.loads(done.stdout)["items"]:
        return str(found[0]["spec"]["template"]["spec"]["containers"][0]["image"])
    if DATA_VARIABLE not in os.environ:
        sys.exit("cannot find the operator: install hotupgrade in the cluster of your kubeconfig")
    cluster = Cluster(Layout(Path(os.environ[DATA_VARIABLE])))
    cluster.create_namespace(OPERATOR_NAMESPACE, {})
    install(cluster)
    return operator_image()


def prepare(way: Way[object], client_image: str) -> None:
    way.copy.open(client_image)
    way.prepare()


def remove(way: Way[object]) -> None:
    try:
        way.copy.save_logs()
    except CannotMeasure as error:
        print(f"cannot save the logs: {error}", file=sys.stderr)
    way.finish()
    way.copy.remove()


def measure(options: Options, client_image: str) -> tuple[str, bool]:
    """The table, and whether it is complete."""
    suffix = secrets.token_hex(2)

    def copy(name: str) -> Installation:
        return Installation(options, f"bench-{name}-{suffix}", options.logs / name)

    hot, plain = Upgrade(copy("hot"), enabled=True), Upgrade(copy("plain"), enabled=False)
    own = OwnRestart(copy("own"))
    left: list[Way[object]] = [hot, plain] if options.broken else [hot, plain, own]

    def figures[Figures](way: Way[Figures], prepared: Future[None]) -> Figures | None:
        try:
            prepared.result()
            found = way.measure()
            print(f"{way.copy.name}: {found}", file=sys.stderr)
        except CannotMeasure as error:
            print(f"{way.copy.name}: {error}\nSee {way.copy.logs}", file=sys.stderr)
            found = None
        remove(way)
        left.remove(way)
        return found

    try:
        with ThreadPoolExecutor() as pool:
            prepared = [pool.submit(prepare, way, client_image) for way in left]
        # The idle copies take some CPU time. In this order, that never favours hotupgrade.
        with_it, without = figures(hot, prepared[0]), figures(plain, prepared[1])
        if options.broken:
            row = table.rollback_row(options.name, with_it, without)
            return table.ROLLBACK_HEAD + row, all((with_it, without))
        restart = figures(own, prepared[2])
    finally:
        for way in left:
            remove(way)
    row = table.row(options.name, restart, with_it, without)
    return table.HEAD + row, all((restart, with_it, without))


def main() -> int:
    options = parse(sys.argv[1:])
    for program in ("kubectl", "helm"):
        if not shutil.which(program):
            sys.exit(f"cannot run {program}: it is not on PATH")
    text, is_complete = measure(options, operator_image())
    print(text, end="")
    return 0 if is_complete else 1


if __name__ == "__main__":
    sys.exit(main())
