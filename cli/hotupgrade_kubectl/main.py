"""The console script `kubectl-hotupgrade`, which kubectl runs as `kubectl hotupgrade`.

Exit codes: 0 success; 1 the command failed, or lint found an error; 2 wrong usage, or a file that
cannot be read.
"""

import argparse
import asyncio
import logging
import re
import sys
from collections.abc import Sequence
from io import TextIOWrapper
from typing import TextIO

from rich.console import Console

from hotupgrade_api import program_version
from hotupgrade_api.plain_text import plain
from hotupgrade_api.request import Verb
from hotupgrade_kubectl.client.cluster import Cluster
from hotupgrade_kubectl.client.connection import ConnectionOptions, connect
from hotupgrade_kubectl.command_failed import CommandFailed
from hotupgrade_kubectl.commands import (
    connection_options,
    dashboard_options,
    enable_options,
    exec_command,
    show,
)
from hotupgrade_kubectl.commands.help_texts import COMMANDS, OVERVIEW, PROGRAM
from hotupgrade_kubectl.commands.request import new_request, request
from hotupgrade_kubectl.commands.undo import undo
from hotupgrade_kubectl.commands.wait import wait
from hotupgrade_kubectl.output.console import console_for

USAGE = f"{PROGRAM} [-h] [--version] VERB ..."
TIMEOUT_SECONDS = 30.0
WAIT_SECONDS = 600.0
UNITS = {"h": 3600, "m": 60, "s": 1}
VERBS = (Verb.PROMOTE, Verb.PAUSE, Verb.RESUME, Verb.ABORT, Verb.RETRY, Verb.RESTART, Verb.UNDO)


def ordered(words: Sequence[str]) -> list[str]:
    """Moves options behind the verb, where argparse expects them: kubectl accepts them anywhere."""
    before = argparse.ArgumentParser(
        PROGRAM, USAGE, add_help=False, parents=[connection_options.parser()]
    )
    before.add_argument("-o", "--output")
    before.add_argument("--timeout")
    before.add_argument("rest", nargs=argparse.REMAINDER)
    given, others = before.parse_known_args(words)
    if not given.rest or "--version" in others:
        return others
    options = words[: len(words) - len(given.rest)]
    return [given.rest[0], *options, *given.rest[1:]]


def parser() -> argparse.ArgumentParser:
    raw = argparse.RawDescriptionHelpFormatter
    whole = argparse.ArgumentParser(PROGRAM, description=OVERVIEW.description, formatter_class=raw)
    program_version.add_to(whole)
    verbs = whole.add_subparsers(dest="verb", required=True, metavar="VERB")
    options = connection_options.parser()
    output = argparse.ArgumentParser(add_help=False)
    output.add_argument("-o", "--output", choices=["json"], help="output for programs")
    name = argparse.ArgumentParser(add_help=False)
    name.add_argument("name", metavar="NAME", help="the HotUpgrade's name")

    def add(verb: str, *parents: argparse.ArgumentParser) -> argparse.ArgumentParser:
        summary, description = COMMANDS[verb].summary, COMMANDS[verb].description
        return verbs.add_parser(
            verb, parents=parents, help=summary, description=description, formatter_class=raw
        )

    status = add("status", name, options, output)
    until = status.add_mutually_exclusive_group()
    until.add_argument("-w", "--watch", action="store_true", help="update until Ctrl-C")
    until.add_argument(
        "--wait",
        action="store_true",
        help="wait until the upgrade is done (exit code 0) or has failed (1)",
    )
    status.add_argument(
        "--timeout",
        type=_seconds,
        default=WAIT_SECONDS,
        metavar="SECONDS",
        help=f"how long --wait waits, such as 90 or 15m; default: {WAIT_SECONDS:g}",
    )
    status.add_argument(
        "-p", "--processes", action="store_true", help="show the processes in each pod"
    )
    listing = add("list", options, output)
    listing.add_argument("-A", "--all-namespaces", action="store_true", help="the whole cluster")
    add("history", name, options, output)
    for verb in VERBS:
        command = add(verb.value, name, options)
        if verb is Verb.PROMOTE:
            command.add_argument("--full", action="store_true", help="skip all remaining steps")
        if verb is Verb.UNDO:
            which = "a version, revision or image that was stable; default: the one before"
            command.add_argument("--to", default="", metavar="VERSION", help=which)
        _add_timeout(command)
        command.add_argument("--no-wait", action="store_true", help="do not wait for the operator")
    enabler = add("enable", options)
    enable_options.add_to(enabler)
    _add_timeout(enabler)
    exec_command.add_options(add("exec", name, options))
    dashboard_options.add_to(add("dashboard", options))
    linter = add("lint", options, output)
    linter.add_argument(
        "targets",
        nargs="+",
        metavar="FILE",
        help="YAML or JSON, or a folder; - for stdin; with --cluster also the name of a HotUpgrade",
    )
    linter.add_argument(
        "--cluster", action="store_true", help="also run the preflight checks in the cluster"
    )
    scanner = add("scan", options, output)
    scanner.add_argument("-A", "--all-namespaces", action="store_true", help="the whole cluster")
    scanner.add_argument(
        "targets",
        nargs="*",
        metavar="FILE",
        help="YAML or JSON, or a folder; - for stdin; default: the namespace in the cluster",
    )
    return whole


def _add_timeout(command: argparse.ArgumentParser) -> None:
    what = f"how long to wait for the operator; default: {TIMEOUT_SECONDS:g}"
    command.add_argument(
        "--timeout", type=_seconds, default=TIMEOUT_SECONDS, metavar="SECONDS", help=what
    )


def _seconds(text: str) -> float:
    """A number, or a duration as kubectl accepts it: 90s, 1h30m."""
    parts = re.findall(r"([0-9.]+)(h|m|s)", text)
    try:
        if parts and "".join(map("".join, parts)) == text:
            seconds = sum(float(number) * UNITS[unit] for number, unit in parts)
        else:
            seconds = float(text)
    except ValueError:
        raise argparse.ArgumentTypeError(f"{text}: must be a time such as 90 or 10m") from None
    if not 0 < seconds <= 3600:
        raise argparse.ArgumentTypeError(f"{text}: must be more than 0 and at most 3600")
    return seconds


async def run(arguments: argparse.Namespace, stdout: TextIO, stderr: TextIO) -> int:
    """The exit code."""
    console = console_for(stdout)
    try:
        options = connection_options.read(arguments)
        if arguments.verb == "lint":
            return await _lint(options, arguments, console)
        if arguments.verb == "scan":
            return await _scan(options, arguments, console)
        api, namespace = await connect(options)
        async with api:
            await _in_cluster(Cluster(api, namespace), arguments, console)
    except CommandFailed as error:
        print(plain(f"{PROGRAM}: {error}"), file=stderr)
        return error.exit_code
    return 0


async def _lint(options: ConnectionOptions, arguments: argparse.Namespace, console: Console) -> int:
    """The exit code."""
    # Imported here: the other commands start faster without its parsers and schemas.
    from hotupgrade_kubectl.commands.lint_command import run_cluster, run_offline  # noqa: PLC0415

    as_json = arguments.output == "json"
    if arguments.cluster:
        return await run_cluster(arguments.targets, options, as_json, console)
    return run_offline(arguments.targets, as_json, console)


async def _scan(options: ConnectionOptions, arguments: argparse.Namespace, console: Console) -> int:
    """The exit code. A workload that must roll is no error."""
    from hotupgrade_kubectl.commands import scan_command  # noqa: PLC0415  (loads slowly)

    if arguments.targets:
        result = scan_command.of_files(arguments.targets)
    else:
        api, namespace = await connect(options)
        async with api:
            cluster = Cluster(api, namespace)
            result = await scan_command.of_cluster(cluster, arguments.all_namespaces)
    scan_command.show(console, result, arguments.output == "json")
    return 0


async def _in_cluster(cluster: Cluster, arguments: argparse.Namespace, console: Console) -> None:
    as_json = getattr(arguments, "output", None) == "json"
    match arguments.verb:
        case "status" if arguments.wait:
            await wait(cluster, console, arguments.name, arguments.timeout)
        case "status" if arguments.watch:
            await show.watch(cluster, console, arguments.name, arguments.processes)
        case "status":
            await show.status(cluster, console, arguments.name, arguments.processes, as_json)
        case "list":
            await show.list_all(cluster, console, arguments.all_namespaces, as_json)
        case "history":
            await show.history(cluster, console, arguments.name, as_json)
        case "enable":
            from hotupgrade_kubectl.commands.enable import enable  # noqa: PLC0415  (loads slowly)

            await enable(cluster, console, enable_options.read(arguments))
        case "dashboard":
            from hotupgrade_kubectl.dashboard.server import serve  # noqa: PLC0415  (loads slowly)

            await serve(cluster.api, cluster.namespace, console, dashboard_options.read(arguments))
        case "exec":
            await exec_command.run(cluster, arguments)
        case "undo":
            seconds = 0.0 if arguments.no_wait else arguments.timeout
            await undo(cluster, console, arguments.name, arguments.to, seconds)
        case _:
            verb = Verb(arguments.verb)
            if verb is Verb.PROMOTE and arguments.full:
                verb = Verb.PROMOTE_FULL
            seconds = 0.0 if arguments.no_wait else arguments.timeout
            await request(cluster, console, arguments.name, new_request(verb), seconds)


def main() -> None:
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, TextIOWrapper):  # not every terminal has all characters
            stream.reconfigure(errors="backslashreplace")
    arguments = parser().parse_args(ordered(sys.argv[1:]))
    for option in ("watch", "wait"):
        if getattr(arguments, option, False) and arguments.output:
            parser().error(f"must not have both --{option} and --output")
    if arguments.verb == "scan" and arguments.targets and arguments.all_namespaces:
        parser().error("must not have both --all-namespaces and a FILE")
    logging.basicConfig(level=logging.ERROR)  # hides warnings of the Kubernetes client
    try:
        sys.exit(asyncio.run(run(arguments, sys.stdout, sys.stderr)))
    except KeyboardInterrupt:
        sys.exit(130)


if __name__ == "__main__":
    main()
