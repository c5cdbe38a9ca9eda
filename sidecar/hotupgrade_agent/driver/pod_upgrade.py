"""The one upgrade of this pod: its journal, and the operator's commands, which change it."""

import asyncio
import logging
from collections.abc import Callable, Coroutine, Iterable
from contextlib import suppress
from typing import Any, TypeVar

from hotupgrade_agent.store import Store
from hotupgrade_agent.telemetry import metrics
from hotupgrade_agent.upgrade import events, stop_first
from hotupgrade_agent.upgrade.journal import Journal, begun
from hotupgrade_agent.upgrade.next_action import ROLLBACK_STATES
from hotupgrade_api.agent_messages import FailureReason, UpgradeCommand
from hotupgrade_api.stop_first import Permit

log = logging.getLogger("hotupgrade.agent")

Clock = Callable[[], float]  # Unix seconds
T = TypeVar("T")


class PodUpgrade:
    """`sequence` grows with each change of the journal; `changed` is notified of it."""

    def __init__(self, store: Store, clock: Clock) -> None:
        self.clock = clock
        self.journal = store.journal()
        self.sequence = 0
        self.changed = asyncio.Condition()
        self._store = store
        self._is_written = True
        self._wake = asyncio.Event()
        self._cancellable: asyncio.Task[Any] | None = None
        with suppress(OSError):  # an agent may have ended between the two files
            store.write_gap(stop_first.gap_file(self.journal))

    async def begin(self, command: UpgradeCommand, serving: str) -> None:
        """serving: the revision that gets new connections. No `await` may come between the caller's
        check of `journal` and this call: another command could arrive."""
        await self.save(
            begun(command, serving, self._store.current(), self.clock(), previous=self.journal)
        )

    async def set_weight(self, weight: int, retire: bool = False) -> None:
        if self.journal:
            requested = events.weight_requested(self.journal, weight, retire)
            await self.save(events.command_taken(requested))

    async def permit(self, permit: Permit) -> None:
        if self.journal:
            await self.save(events.command_taken(stop_first.permitted(self.journal, permit)))

    async def promote(self, prove: bool = False, proven: Iterable[int] = ()) -> None:
        if self.journal:
            requested = events.promote_requested(self.journal, prove, proven)
            await self.save(events.command_taken(requested))

    async def roll_back(self, message: str) -> None:
        if self.journal:
            reason = FailureReason.REQUESTED
            await self.save(events.failed(self.journal, reason, message or "requested"))
            if self._cancellable:
                self._cancellable.cancel()

    async def save(self, journal: Journal) -> None:
        """Writes the journal before its next action starts. A rollback does not wait for a store
        that is full or read-only: it is written later, and after a restart the launcher's status or
        the health checks lead to it again."""
        if journal == self.journal:
            return
        try:
            if (gap := stop_first.gap_file(journal)) != stop_first.gap_file(self.journal):
                self._store.write_gap(gap)
            self._store.write_journal(journal)
            self._is_written = True
        except OSError as error:
            if journal.progress.state not in ROLLBACK_STATES:
                raise
            self._is_written = False
            log.warning("cannot write the rollback to the journal yet: %s", error)
        before, self.journal = self.journal, journal
        log.info("upgrade %s: %s", journal.command.id, journal.progress.state)
        metrics.upgrade_changed(before.reported if before else None, journal.reported)
        self._wake.set()
        async with self.changed:
            self.sequence += 1
            self.changed.notify_all()

    def write_if_missing(self) -> None:
        """Writes the journal if the store refused it before. Raises OSError."""
        if self.journal and not self._is_written:
            self._store.write_journal(self.journal)
            self._is_written = True

    async def wait_for_command(self) -> None:
        await self._wake.wait()
        self._wake.clear()

    async def changes_within(self, seconds: float | None, journal: Journal) -> bool:
        """Waits until the journal is another one (True), or for so long (False). None: forever."""
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while self.journal is journal:
                    await self._wake.wait()
                    self._wake.clear()
        return self.journal is not journal

    async def unless_rolled_back(self, work: Coroutine[Any, Any, T]) -> T | None:
        """Does work that may take long. None if it was cancelled by the command to roll back."""
        task = self._cancellable = asyncio.create_task(work)
        try:
            await asyncio.wait({task})
        finally:
            self._cancellable = None
            task.cancel()  # if this call is cancelled; no effect on a finished task
        return None if task.cancelled() else task.result()
