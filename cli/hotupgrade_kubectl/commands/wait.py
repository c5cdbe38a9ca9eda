"""The command `status --wait`, which ends with the upgrade, as `kubectl rollout status` does."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass, replace

from rich.console import Console

from hotupgrade_kubectl.client.api_request import Busy, CannotReach, Forbidden, NotFound, Refused
from hotupgrade_kubectl.client.cluster import Cluster
from hotupgrade_kubectl.command_failed import CommandFailed
from hotupgrade_kubectl.objects import older_status
from hotupgrade_kubectl.objects.hot_upgrade import HotUpgrade
from hotupgrade_kubectl.output.console import show_line
from hotupgrade_kubectl.output.progress import progress
from hotupgrade_operator.for_plugin.objects import APPS, HOLD_FIELDS, Workload, follows_workload
from hotupgrade_operator.for_plugin.statuses import Reason, may_roll

POLL_SECONDS = 0.5
NOTICE_SECONDS = 10.0  # for an older operator to notice a new image of a followed workload
REFUSED_SECONDS = 30.0  # an API server that starts refuses requests until it has read the roles
PULL_SECONDS = 60.0  # a node tries three times meanwhile


@dataclass(frozen=True)
class _State:
    """is_known: False if the text says why the state of the upgrade is not known yet."""

    text: str
    is_known: bool = False
    done: bool = False
    failed: bool = False
    cannot_pull: bool = False  # a new pod


async def wait(cluster: Cluster, console: Console, name: str, seconds: float) -> None:
    """Until the upgrade is done; prints each change. Raises CommandFailed."""
    last, why = "", "the API server has not answered"
    try:
        async with asyncio.timeout(seconds), aclosing(_states(cluster, name)) as states:
            async for state in states:
                why = state.text
                if state.failed:
                    break
                if state.is_known and state.text != last:
                    show_line(console, f"{name}: {state.text}")
                    last = state.text
                if state.done:
                    return
    except TimeoutError:
        raise CommandFailed(f"{name}: not done within {seconds:g} s: {why}") from None
    from hotupgrade_kubectl.commands import last_line  # noqa: PLC0415  (loads slowly)

    raise CommandFailed(f"{name}: {await last_line.with_last_line(cluster, name, why)}")


async def _states(cluster: Cluster, name: str) -> AsyncGenerator[_State, None]:
    """One for each poll, without end."""
    clock = asyncio.get_running_loop().time
    has_answered, noticed, refused_at, pulled_at = False, None, None, clock()
    while True:
        try:
            found = await cluster.hot_upgrade(name)
            has_answered = True
            state = await _state(cluster, found, noticed is None or clock() < noticed)
            refused_at = None
        except Refused as error:
            refused_at = refused_at or clock()
            if noticed is None or clock() - refused_at > REFUSED_SECONDS:
                raise
            state = _State(str(error))
        except CannotReach as error:
            # A server that has answered before may be restarting; another may be the wrong one.
            has_answered = has_answered or isinstance(error, Busy)
            if not has_answered:
                raise
            state = _State(str(error))
        # Not from the start: an API server that is too busy for us holds up the operator, too.
        if state.is_known and noticed is None:
            noticed = clock() + NOTICE_SECONDS
        pulled_at = pulled_at if state.cannot_pull else clock()
        yield replace(state, failed=True) if clock() - pulled_at > PULL_SECONDS else state
        await asyncio.sleep(POLL_SECONDS)


async def _state(cluster: Cluster, found: HotUpgrade, is_early: bool) -> _State:
    """is_early: the operator may not have noticed a new image yet. Raises CannotReach."""
    if not found.is_observed:
        return _State("the operator has not seen it yet")
    if found.open_request:
        return _State(f"the operator has not handled the request {found.open_request} yet")
    done, failed = found.is_true("Ready"), found.is_true("Stalled")
    try:
        workload = await _followed(cluster, found)
    except NotFound:  # a Ready is from before the workload was deleted
        workload, done = None, False
    if workload is not None:
        status = found.status
        if not status.workload_generation:
            done = done and older_status.has_rolled_out(status, workload)
            failed = failed and older_status.is_current(status, workload, is_early)
        elif status.workload_generation != workload.generation:
            done = failed = False
        # If running pods cannot pull the image, new pods may still get it from a mirror.
        failed = failed and not (_is_unavailable(found) and may_roll(found.spec))
    elif failed and found.status.halted_template:
        failed = not await _has_changed(cluster, found)
    cannot_pull = workload is not None and workload.rolling and _is_unavailable(found)
    return _State(progress(found), is_known=True, done=done, failed=failed, cannot_pull=cannot_pull)


async def _followed(cluster: Cluster, found: HotUpgrade) -> Workload | None:
    """The workload whose image the HotUpgrade follows; None if it follows none. Only the workload
    shows that the status is about an earlier image. Raises NotFound and CannotReach."""
    ref = found.spec.workload_ref
    can_be_followed = ref.api_version == APPS and ref.kind in HOLD_FIELDS
    if not (can_be_followed and follows_workload(found.spec.artifact)):
        return None
    try:
        return await cluster.read_workload(ref)
    except Forbidden as error:
        raise Forbidden(
            f"{error}; {found.name} follows its image, so --wait needs the right to get it"
        ) from error


async def _has_changed(cluster: Cluster, found: HotUpgrade) -> bool:
    """Whether the workload of a halted named version may have a fix that the operator has not seen.
    A user of named versions need not have the right to read it. Raises CannotReach."""
    try:
        workload = await cluster.read_workload(found.spec.workload_ref)
    except (Forbidden, NotFound):
        return False
    return workload.generation != found.status.workload_generation


def _is_unavailable(found: HotUpgrade) -> bool:
    return any(each.reason == Reason.IMAGE_UNAVAILABLE for each in found.status.conditions)
