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
from hotupgrade_operator.for_plugin.objects import (
    APPS,
    HOLD_FIELDS,
    KINDS,
    Workload,
    follows_workload,
)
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
    rolls: bool = False  # the workload of a named version has pods of an earlier template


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
    has_answered, noticed, refused_at, pulled_at, has_rolled = False, None, None, clock(), False
    while True:
        try:
            found = await cluster.hot_upgrade(name)
            has_answered = True
            state = await _state(cluster, found, noticed is None or clock() < noticed, has_rolled)
            refused_at, has_rolled = None, has_rolled or state.rolls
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


async def _state(cluster: Cluster, found: HotUpgrade, is_early: bool, has_rolled: bool) -> _State:
    """is_early: the operator may not have noticed a new image yet. has_rolled: an earlier poll has
    seen a rolling update. Raises CannotReach."""
    if not found.is_observed:
        return _State("the operator has not seen it yet")
    if found.open_request:
        return _State(f"the operator has not handled the request {found.open_request} yet")
    ref, status, text = found.spec.workload_ref, found.status, progress(found)
    done, failed = found.is_true("Ready"), found.is_true("Stalled")
    if ref.api_version != APPS or ref.kind not in KINDS:  # a custom kind has no known counts
        return _State(text, is_known=True, done=done, failed=failed)
    follows = ref.kind in HOLD_FIELDS and follows_workload(found.spec.artifact)
    try:
        workload = await cluster.read_workload(ref)
    except NotFound:  # a Ready is from before the workload was deleted
        return _State(text, is_known=True, failed=failed)
    except Forbidden as error:
        if follows:  # only the workload shows that the status is about an earlier image
            need = f"{found.name} follows its image, so --wait needs the right to get it"
            raise Forbidden(f"{error}; {need}") from error
        # A user of named versions need not have that right.
        text += f"; the status may be old: {error}" if done else ""
        return _State(text, is_known=True, done=done, failed=failed)
    if follows:
        if not status.workload_generation:
            done = done and older_status.has_rolled_out(status, workload)
            failed = failed and older_status.is_current(status, workload, is_early)
        elif status.workload_generation != workload.generation:
            done = failed = False
        # If running pods cannot pull the image, new pods may still get it from a mirror.
        failed = failed and not (_is_unavailable(found) and may_roll(found.spec))
    elif status.halted_template and status.workload_generation != workload.generation:
        failed = False  # the workload may have a fix that the operator has not seen
    # The operator awaits the rollout only of a workload whose image it follows.
    rolls = not follows and workload.rolling and not workload.spec.paused
    if done and (why := _unfinished(found, workload, rolls, has_rolled)):
        done, text = False, f"{text}; {why}"
    cannot_pull = follows and workload.rolling and _is_unavailable(found)
    rolls = rolls and not workload.only_unobserved
    return _State(text, True, done=done, failed=failed, cannot_pull=cannot_pull, rolls=rolls)


def _unfinished(found: HotUpgrade, workload: Workload, rolls: bool, has_rolled: bool) -> str:
    """Why the workload contradicts the condition Ready, which stays true while no operator runs.
    Ready leaves out pods that start, but a rolling update ends only when its last pod is ready."""
    kind, ready, wanted = found.spec.workload_ref.kind, workload.ready_pods, workload.replicas or 0
    if ready < min(wanted, max(found.status.ready_pods, 1)):
        counts = f"{ready} of {wanted} pods of the {kind} are ready"
        return f"{counts}, so the status may be old: if that lasts, check that the operator runs"
    is_open = rolls or (has_rolled and ready < wanted)
    return f"the rollout of the {kind} has not ended yet" if is_open else ""


def _is_unavailable(found: HotUpgrade) -> bool:
    return any(each.reason == Reason.IMAGE_UNAVAILABLE for each in found.status.conditions)
