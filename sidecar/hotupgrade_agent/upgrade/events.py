"""Pure: the journal after each event of an upgrade."""

from collections.abc import Iterable

import msgspec

from hotupgrade_agent.upgrade import stop_first
from hotupgrade_agent.upgrade.failure import reason_of
from hotupgrade_agent.upgrade.journal import Journal, ReturnState, with_progress
from hotupgrade_api.agent_messages import FINAL, FailureReason, PodState
from hotupgrade_api.launcher_messages import LauncherStatus

MOST_MESSAGE_CHARACTERS = 2000


def command_taken(journal: Journal) -> Journal:
    """Counts the commands for this upgrade: a later one says how many its sender knows of."""
    return with_progress(journal, commands=journal.progress.commands + 1)


def moved(journal: Journal, state: PodState) -> Journal:
    return with_progress(journal, state=state)


def staged(journal: Journal, fetch_ms: float) -> Journal:
    return with_progress(journal, state=PodState.STAGED, fetch_ms=fetch_ms)


def probe_passed(journal: Journal) -> Journal:
    """The new process is healthy and can get connections of users."""
    if journal.progress.state is PodState.RETURNING:
        return msgspec.structs.replace(journal, return_state=ReturnState.PROBED)
    hold = journal.command.hold and not journal.promote
    return with_progress(journal, state=PodState.HOLDING if hold else PodState.FLIPPING)


def weight_requested(journal: Journal, weight: int, retire: bool = False) -> Journal:
    """weight: the new process' share of new connections, in percent. It stays at 100 once the old
    process is to be retired, or has stopped first."""
    retire = journal.retire or (retire and weight == 100)
    is_alone = retire or journal.command.stop_first is not None
    return msgspec.structs.replace(journal, weight=100 if is_alone else weight, retire=retire)


def weight_set(journal: Journal, weight: int, now: float) -> Journal:
    first = journal.progress.weighted_at or (now if weight else 0.0)
    return with_progress(journal, weight=weight, weighted_at=first)


def retired(journal: Journal) -> Journal:
    return with_progress(journal, retired=True)


def promote_requested(journal: Journal, prove: bool = False, proven: Iterable[int] = ()) -> Journal:
    """Ends the hold, and the rollback window."""
    after = msgspec.structs.replace(journal, promote=True, prove=prove, proven_ports=tuple(proven))
    if after.progress.state is PodState.HOLDING:
        return with_progress(after, state=PodState.FLIPPING)
    return after


def flipped(journal: Journal, launcher: LauncherStatus, now: float) -> Journal:
    upgrade = launcher.upgrade
    flip_ms = upgrade.flip_ms if upgrade else 0.0
    listen_ms = upgrade.listen_ms if upgrade else 0.0
    after = with_progress(journal, state=PodState.WATCHING, flip_ms=flip_ms, listen_ms=listen_ms)
    return msgspec.structs.replace(with_progress(after, flipped_at=now), flipped_at=now)


def committed(journal: Journal, now: float) -> Journal:
    return with_progress(journal, state=PodState.COMMITTED, finished_at=now)


def failed(journal: Journal, reason: FailureReason, message: str) -> Journal:
    """The upgrade must be rolled back. The first reason is kept."""
    if journal.progress.state in FINAL or journal.progress.state is PodState.ROLLING_BACK:
        return journal
    state, text = PodState.ROLLING_BACK, as_message(message)
    return with_progress(
        journal, state=state, reason=reason, message=text, awaits=None, awaits_init=[]
    )


def found_lock(journal: Journal, file: str) -> Journal:
    """The serving process has claimed data in a volume for itself."""
    why = (
        f"the old process holds a lock on {file}, in a volume; set spec.handoff.overlap to Never "
        "to stop it first, or to Allow if two processes may run at a time"
    )
    return failed(with_progress(journal, locked=True), FailureReason.NOT_HOT_CAPABLE, why)


def as_message(text: str) -> str:
    """It may quote a server's bytes, which need not be valid text."""
    return text[:MOST_MESSAGE_CHARACTERS].encode(errors="replace").decode()


def step_failed(journal: Journal, error: Exception) -> Journal:
    """Every retry of a step failed with an unexpected error. A commit and a return are retried
    forever: there may be no old process to roll back to."""
    if journal.progress.state in (PodState.COMMITTING, PodState.RETURNING):
        return journal
    why = str(error) or type(error).__name__
    return failed(journal, reason_of(error), f"the agent cannot continue: {why}")


def failed_beside(journal: Journal, evidence: str) -> Journal:
    """The version may be good, so the operator does not reject it."""
    text = f"the new process cannot run beside the old one: {evidence} ({journal.progress.message})"
    return with_progress(journal, reason=FailureReason.NOT_HOT_CAPABLE, message=as_message(text))


def rolled_back(journal: Journal, rollback_ms: float, now: float) -> Journal:
    return with_progress(journal, state=PodState.FAILED, rollback_ms=rollback_ms, finished_at=now)


def merged(done: Journal, requested: Journal) -> Journal:
    """done: the journal after an action. requested: the journal with the commands that arrived
    during the action. A rollback wins, but not over a finished commit."""
    if requested.command.id != done.command.id:
        return requested
    if requested.progress.state is PodState.ROLLING_BACK and done.progress.state not in FINAL:
        return requested
    after = weight_requested(done, requested.weight, requested.retire)
    after = with_progress(after, commands=requested.progress.commands)
    if (stop := requested.progress.stop_first) is not None:
        after = stop_first.changed(after, permit=stop.permit, withdrawn=stop.withdrawn)
    return (
        promote_requested(after, requested.prove, requested.proven_ports)
        if requested.promote
        else after
    )
