"""Runs in the tests' cluster. Measures each way in turn, and writes the page."""

import argparse
import os
import socket
import time
from collections.abc import Iterator
from contextlib import nullcontext
from datetime import UTC, datetime

from bench.followed_image import clients, page, ways
from bench.followed_image.page import Run
from bench.followed_image.ways import Way
from bench.report import machine
from tests.cluster.layout import NODE_ADDRESS
from tests.e2e.namespace import Namespace
from tests.e2e.registry import Registry
from tests.e2e.release import operator_and_registry
from tests.functional.launcher_process import go_build
from tests.reports import write_report

RUNS = 3
START_SECONDS = (0, 10)  # of the app
REST_SECONDS = 2.0  # of requests before and after a change


def push(images: Registry, version: str, start_seconds: int) -> str:
    server = go_build("bench/server", "bench-server", version=version, delay=f"{start_seconds}s")
    return images.push_server(version, server)


def measure(namespace: Namespace, way: Way, image: str, start_seconds: int, pipeline: bool) -> Run:
    """pipeline: the time ends with `kubectl rollout status`, and clients keep streams open."""
    address, version = namespace.service_address("web"), image.rpartition(":")[2]
    namespace.until("the Service answers", lambda: clients.ask(address))
    before = {pod.uid: pod.restarts for pod in namespace.pods("web")}
    streams = clients.streams(address) if pipeline else nullcontext()
    with streams, clients.requests(address) as answers:
        time.sleep(REST_SECONDS)
        began = time.monotonic()
        (ways.deploy if pipeline else way.change)(namespace, image)
        ended = time.monotonic()
        time.sleep(REST_SECONDS)
    if answers[-1][1] != version:
        raise SystemExit(f"{way.name}: the last answer is {answers[-1][1]!r}, not {version}")
    after = namespace.pods("web")
    if not pipeline:
        ended = max(at for at, answer in answers if answer not in ("", version))
    return Run(
        way=way.name,
        start_seconds=start_seconds,
        seconds=ended - began,
        replaced=sum(pod.uid not in before for pod in after),
        restarts=sum(pod.restarts - before.get(pod.uid, 0) for pod in after),
        failed=sum(not answer for _, answer in answers),
        requests=len(answers),
        load=os.getloadavg()[0],
    )


def runs_of(
    way: Way, namespace: Namespace, images: Registry, options: argparse.Namespace
) -> Iterator[Run]:
    """Each run gets an image of its own, so that the node has to pull it."""
    starts = [each for each in options.start for _ in range(RUNS)]
    planned = [(push(images, f"{namespace.name}-{n}", s), s) for n, s in enumerate(starts)]
    namespace.cluster.create_namespace(namespace.name, {})
    workload = ways.deployment(push(images, "first", 0))
    if options.pool:
        database = namespace.at_end.enter_context(socket.create_server((NODE_ADDRESS, 0)))
        address = {"name": "DATABASE", "value": f"{NODE_ADDRESS}:{database.getsockname()[1]}"}
        workload["spec"]["template"]["spec"]["containers"][0].setdefault("env", []).append(address)
    way.prepare(namespace, workload)
    for image, start_seconds in planned:
        run = measure(namespace, way, image, start_seconds, options.pipeline)
        print(run, flush=True)
        yield run
    namespace.cluster.kubectl("delete", "namespace", namespace.name, "--wait=true")
    namespace.at_end.close()


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--ways", nargs="+", choices=ways.WAYS, help="to compare with a rolling update"
    )
    parser.add_argument("--start", nargs="+", type=int, help="seconds that the app needs to start")
    parser.add_argument(
        "--pipeline", action="store_true", help="time `kubectl rollout status`, with open streams"
    )
    parser.add_argument("--pool", action="store_true", help="the app keeps a connection open")
    options = parser.parse_args()
    options.ways = options.ways or (["path"] if options.pipeline else ways.WAYS)
    options.start = options.start or ([0] if options.pipeline else START_SECONDS)
    return options


def main() -> None:
    options = parse()
    runs: list[Run] = []
    with operator_and_registry() as (cluster, images):
        for name in dict.fromkeys(["rolling", *options.ways]):
            runs += runs_of(ways.WAYS[name], Namespace(cluster, name), images, options)
    text = page.render(runs, options.pipeline, datetime.now(UTC).strftime("%Y-%m-%d"), machine())
    print(f"{text}\nwritten to {write_report('pipeline' if options.pipeline else 'images', text)}")


if __name__ == "__main__":
    main()
