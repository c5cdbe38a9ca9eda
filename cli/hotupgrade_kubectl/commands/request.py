"""The commands that request something of the operator: `promote`, `pause`, `abort`, ..."""

import asyncio
import secrets
from collections.abc import Callable

from rich.console import Console

from hotupgrade_api import clock
from hotupgrade_api.request import Request, Verb
from hotupgrade_kubectl.client.cluster import Cluster
from hotupgrade_kubectl.command_failed import CommandFailed
from hotupgrade_kubectl.commands.request_check import refusal
from hotupgrade_kubectl.commands.show import compared
from hotupgrade_kubectl.objects.hot_upgrade import HotUpgrade
from hotupgrade_kubectl.output.console import show_line
from hotupgrade_kubectl.output.progress import progress

POLL_SECONDS = 0.5


def new_request(verb: Verb, revision: str = "") -> Request:
    """revision: for `undo-to`."""
    token = secrets.token_hex(8)
    return Request(verb, f"{revision}/{token}" if revision else token)


async def request(
    cluster: Cluster, console: Console, name: str, wanted: Request, seconds: float
) -> None:
    """seconds: the timeout for the operator; 0: does not wait for it. Raises CommandFailed."""
    verb, is_sent = wanted.verb, False
    try:
        async with asyncio.timeout(seconds or None):
            before = await _current(cluster, name, seconds > 0)
            if why := refusal(wanted, before, clock.now()):
                before, _ = await compared(cluster, before)
                raise CommandFailed(f"{why} ({progress(before)})")
            await cluster.request(name, wanted)
            is_sent = True
            if not seconds:
                show_line(console, f"{name}: {verb.value} requested")
                return
            after = await until(
                cluster, name, lambda found: found.status.handled_request == str(wanted)
            )
    except TimeoutError:
        state = "an operator can still handle the request" if is_sent else "no request was sent"
        raise CommandFailed(
            f"cannot {verb.value}: no operator responded within {seconds:g} s ({state}): "
            "check that one runs and holds its Lease"
        ) from None
    if why := after.status.request_refused:  # the upgrade changed after the check above
        raise CommandFailed(f"{why} ({progress(after)})")
    show_line(console, f"{name}: {verb.value} is done: {progress(after)}")


async def _current(cluster: Cluster, name: str, wait: bool) -> HotUpgrade:
    """wait: until the status is about the current spec. Before that, the check could be wrong."""
    if not wait:
        return await cluster.hot_upgrade(name)
    return await until(cluster, name, lambda found: found.is_observed)


async def until(cluster: Cluster, name: str, check: Callable[[HotUpgrade], bool]) -> HotUpgrade:
    """The caller sets a timeout."""
    while True:
        found = await cluster.hot_upgrade(name)
        if check(found):
            return found
        await asyncio.sleep(POLL_SECONDS)
