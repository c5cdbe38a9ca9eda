"""The command line."""

import argparse
import re
import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from bench.chart.protocols import REQUESTS, parse_target

RELEASE = "{release}"
WORKLOAD = re.compile(r"(deployment|statefulset|daemonset)/\S+")
DESCRIPTION = f"""Installs a chart three times in the cluster of your kubeconfig, in new namespaces,
and releases a new image in each. Prints a row of a Markdown table. In --workload and --url,
{RELEASE} stands for the name of the Helm release."""


@dataclass(frozen=True)
class Options:
    chart: str
    values: list[str]
    old: str
    new: str
    broken: bool
    workload: str
    url: str
    body: str
    advice: list[str]
    enable: list[str]
    stop: str
    restart_post: list[str]
    name: str
    per_second: int
    timeout: int
    logs: Path


def parse(words: Sequence[str]) -> Options:
    parser = argparse.ArgumentParser(prog="python -m bench.chart", description=DESCRIPTION)
    add = parser.add_argument
    add("chart", help="as for `helm install`")
    add("--values", action="append", default=[], metavar="FILE", help="as for `helm install`")
    add("--old", required=True, metavar="KEY=VALUE", help="the value that names the first image")
    add("--new", required=True, metavar="KEY=VALUE", help="the value that names the second image")
    add("--broken", action="store_true", help="the second image fails: measure its rollback")
    add("--workload", required=True, metavar="KIND/NAME", help=f"such as statefulset/{RELEASE}")
    add(
        "--url",
        required=True,
        help=f"SCHEME://[USER:PASSWORD@]SERVICE:PORT[/PATH]; schemes: {', '.join(REQUESTS)}",
    )
    add("--body", default="", metavar="JSON", help="makes the HTTP request a POST")
    add(
        "--advice",
        action="append",
        default=[],
        metavar="FILE",
        help="values that `enable` advises; they are applied after it",
    )
    add("--enable", type=shlex.split, default=[], metavar="WORDS", help="options for `enable`")
    add("--stop", default="", metavar="COMMAND", help="stops the app for its own restart")
    add(
        "--restart-post",
        nargs=2,
        default=[],
        metavar=("PATH", "JSON"),
        help="the HTTP request that ends the own restart; default: the client's",
    )
    add("--name", help="of the row; default: the chart's")
    add("--per-second", type=int, default=5, metavar="N", help="new connections; default: 5")
    add("--timeout", type=int, default=300, metavar="SECONDS", help="for each step; default: 300")
    add("--logs", type=Path, default=Path("build/reports/chart"), metavar="FOLDER")
    given = parser.parse_args(words)
    given.name = given.name or Path(given.chart).name
    if not WORKLOAD.fullmatch(given.workload):
        kinds = "deployment/NAME, statefulset/NAME or daemonset/NAME"
        parser.error(f"--workload is {given.workload!r}: must be {kinds}")
    # The client has 90 threads, and each connection may wait for 10 s.
    if not 1 <= given.per_second <= 8:
        parser.error(f"--per-second is {given.per_second}: must be 1 to 8")
    if given.timeout < 1:
        parser.error(f"--timeout is {given.timeout}: must be 1 or more")
    try:
        parse_target(given.url)
    except ValueError as error:
        parser.error(f"cannot use --url: {error}")
    return Options(**vars(given))
