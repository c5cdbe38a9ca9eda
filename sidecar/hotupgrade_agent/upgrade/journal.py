"""Pure: the journal of this pod's upgrade, and how one starts."""

from enum import StrEnum

import msgspec

from hotupgrade_api.agent_messages import (
    FINAL,
    FailureReason,
    PodState,
    Progress,
    UpgradeCommand,
)
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.command_order import is_older
from hotupgrade_api.launcher_messages import LauncherStatus, UpgradeState
from hotupgrade_api.twin import Role
from hotupgrade_api.wire import Wire

MOST_PAST = 20
MOST_ID_CHARACTERS = 128


class ReturnState(StrEnum):
    """How far this try of the return from the twin is."""

    WAITING = "waiting"
    STARTED = "started"
    PROBED = "probed"


class Journal(Wire, frozen=True, kw_only=True):
    """All that an agent needs to continue the upgrade after a restart. A state is written before
    its action starts, except for a rollback, which does not wait for the store."""

    command: UpgradeCommand
    progress: Progress
    flipped_at: float = 0.0  # Unix seconds
    weight: int = 0  # the requested one; progress.weight is the one that was set
    promote: bool = False  # requested: ends the hold and the rollback window
    prove: bool = False  # requested with promote: a probation may still follow
    retire: bool = False  # requested; progress.retired says that it was done
    past: tuple[str, ...] = ()  # IDs of earlier upgrades, the newest last
    launcher: Role | None = None  # the one that has the upgrade; None: the app does not move
    return_state: ReturnState = ReturnState.WAITING
    failed_returns: int = 0
    v: int = 1


def begun(
    command: UpgradeCommand,
    serving: str,
    current: str,
    now: float,
    previous: Journal | None = None,
) -> Journal:
    """The journal of a new upgrade. serving: the revision that gets new connections. current: the
    one that a restarted container runs; the two differ if `current` was superseded.

    A revision that already serves needs no upgrade, at most a commit.
    """
    state = PodState.FETCHING
    if command.revision == serving:
        state = PodState.COMMITTED if serving == current else PodState.COMMITTING
    progress = Progress(
        id=command.id,
        revision=command.revision,
        version=command.version,
        state=state,
        previous_revision=serving,
        started_at=now,
        finished_at=now if state in FINAL else 0.0,
    )
    past = (*previous.past, previous.command.id)[-MOST_PAST:] if previous else ()
    return Journal(command=command, progress=progress, past=past)


def recovered(launcher: LauncherStatus, current: str, now: float) -> Journal | None:
    """A journal in place of a damaged one, from the launcher's last upgrade; None if there is none.

    The health checks of the new process are lost, so an unfinished upgrade is rolled back, unless
    it was being committed. The reason says nothing about the version.
    """
    found = launcher.upgrade
    if found is None:
        return None
    revision = found.revision or IMAGE_REVISION
    reason, message = None, found.message
    if found.state is UpgradeState.PROMOTED:
        state = PodState.COMMITTED
    elif found.state is UpgradeState.ROLLED_BACK:
        state = PodState.FAILED
        reason = FailureReason(found.reason.value) if found.reason else FailureReason.REQUESTED
    elif revision == current:
        state = PodState.COMMITTING
    else:
        state, reason = PodState.ROLLING_BACK, FailureReason.RESOURCE_SHORTAGE
        message = "the agent's journal was damaged"
    progress = Progress(
        id=found.id,
        revision=revision,
        state=state,
        previous_revision=current,
        reason=reason,
        message=message,
        finished_at=now if state in FINAL else 0.0,
    )
    command = UpgradeCommand(pod_uid="", hot_upgrade_uid="", revision=revision, id=found.id)
    return Journal(command=command, progress=progress)


def upgrade_id(journal: Journal) -> str:
    """The ID under which the launcher knows the upgrade."""
    if journal.progress.state is PodState.RETURNING:
        return return_id(journal.command.id, journal.failed_returns)
    return journal.command.id


def return_id(command: str, failures: int) -> str:
    """The end may be cut off: the app's container has restarted for this command."""
    return f"return-{failures + 1}.{command}"[:MOST_ID_CHARACTERS]


def is_outdated(command: UpgradeCommand, journal: Journal) -> bool:
    """Whether the command was sent before that of the journal, but arrived after it."""
    return command.id in journal.past or is_older(command.id, journal.command.id)


def serving_since(journal: Journal | None) -> float:
    """When the serving revision got all new connections, in Unix seconds; 0 if it had no flip."""
    flipped = (PodState.WATCHING, PodState.COMMITTING, PodState.RETURNING, PodState.COMMITTED)
    return journal.flipped_at if journal and journal.progress.state in flipped else 0.0


def rollback_window_left(journal: Journal, elapsed: float) -> float:
    """Seconds until the rollback window ends. elapsed: seconds since the flip."""
    if journal.promote:
        return 0.0
    return max(0.0, journal.command.handoff.rollback_window_seconds - elapsed)


def with_progress(journal: Journal, **changes: object) -> Journal:
    progress = msgspec.structs.replace(journal.progress, **changes)
    return msgspec.structs.replace(journal, progress=progress)
