"""Decides when the app's metrics are read: at the start of an upgrade, at each change of its
weight, and when the operator asks. No step of the upgrade waits for a reading."""

import asyncio
import logging
from typing import TYPE_CHECKING

from msgspec.structs import replace

from hotupgrade_agent.driver.pod_upgrade import PodUpgrade, monotonic
from hotupgrade_agent.launcher.client import (
    Launcher,
    LauncherRefused,
    LauncherUnreachable,
    serving_revision,
)
from hotupgrade_agent.probe.checks import probes_of
from hotupgrade_agent.settings import Settings
from hotupgrade_agent.upgrade.journal import Journal
from hotupgrade_api.artifact import IMAGE_REVISION
from hotupgrade_api.pod_state import FINAL, PodState
from hotupgrade_api.request_counts import Counts, MetricsSearch, RequestCounts

if TYPE_CHECKING:
    from hotupgrade_agent.counters.connections import Connections
    from hotupgrade_agent.counters.reader import Reader
    from hotupgrade_agent.counters.scrape import Scrape

log = logging.getLogger("hotupgrade.agent")

RESPONSE_TIMEOUT_SECONDS = 1.0  # after this time, the operator gets the previous reading
COOLDOWN_FACTOR = 2  # the app and the agent spend at most a third of the time on scrapes
ENDED = FINAL | {PodState.ROLLING_BACK, PodState.RETURNING}


class AppMetrics:
    def __init__(
        self,
        settings: Settings,
        upgrade: PodUpgrade,
        launcher: Launcher,
        scrape: Scrape | None = None,
        connections: Connections | None = None,
    ) -> None:
        self._settings, self._upgrade, self._launcher = settings, upgrade, launcher
        self._scrape, self._connections = scrape, connections
        self._reader: Reader | None = None
        self._reader_of_upgrade: Reader | None = None  # the reader of the last upgrade
        self._reading: asyncio.Task[None] | None = None
        self._is_due = False  # whether a reading was requested after the current one began
        self._cooldown_until = 0.0  # in monotonic seconds
        self._serving, self._read_at = IMAGE_REVISION, 0.0

    async def run(self) -> None:
        """Runs until it is cancelled."""
        try:
            while True:
                journal = _if_in_progress(self._upgrade.journal)
                if journal and journal.command.metrics:
                    self._begin_reading(self._reader_for(journal, journal.command.metrics))
                elif self._reader:
                    self._reader.close()
                await self._await_traffic_change(_traffic_state(journal))
        finally:
            if self._reader:
                self._reader.close()
            if self._reading:
                self._reading.cancel()

    async def counts(self, search: MetricsSearch) -> RequestCounts:
        """Returns the request counts for the operator. During an upgrade, the search in the upgrade
        command takes precedence over `search`."""
        journal = _if_in_progress(self._upgrade.journal)
        reader = self._reader_for(journal, (journal and journal.command.metrics) or search)
        if (self._reading is None or self._reading.done()) and monotonic() >= self._cooldown_until:
            self._begin_reading(reader)
        if self._reading:
            await asyncio.wait([self._reading], timeout=RESPONSE_TIMEOUT_SECONDS)
        revision = journal.command.revision if journal else self._serving
        found = reader.report(self._settings.pod_uid, revision, self._read_at)
        return replace(found, replaced=self._counts_of_replaced_process())

    def _counts_of_replaced_process(self) -> Counts | None:
        """Returns the counts of the process that the last upgrade replaced. An agent may commit
        while no operator runs, and the next operator still needs these counts as its baseline."""
        journal, reader = self._upgrade.journal, self._reader_of_upgrade
        if journal is None or journal.progress.state is not PodState.COMMITTED:
            return None
        if reader is None or reader.upgrade_id != journal.command.id:
            return None
        return reader.report(self._settings.pod_uid, journal.command.revision, 0.0).baseline

    async def _await_traffic_change(self, step: object) -> None:
        upgrade = self._upgrade
        async with upgrade.changed:
            await upgrade.changed.wait_for(
                lambda: _traffic_state(_if_in_progress(upgrade.journal)) != step
            )

    def _reader_for(self, journal: Journal | None, search: MetricsSearch) -> Reader:
        upgrade_id, reader = journal.command.id if journal else "", self._reader
        if reader is None or (reader.upgrade_id, reader.search) != (upgrade_id, search):
            # Imported here: an agent that has had no release needs no memory for it.
            from hotupgrade_agent.counters import connections, scrape  # noqa: PLC0415
            from hotupgrade_agent.counters.reader import Reader  # noqa: PLC0415

            health = journal.command.health if journal else search.health
            probes = probes_of(health, self._settings.default_health)
            if reader:
                reader.close()
            reader = Reader(
                upgrade_id,
                search,
                probes,
                self._settings.pod_ip,
                self._scrape or scrape.scrape,
                connections=self._connections or connections.KernelConnections(),
            )
            if self._reading:
                self._reading.cancel()
            self._reader, self._reading, self._cooldown_until, self._read_at = (
                reader,
                None,
                0.0,
                0.0,
            )
            if journal:
                self._upgrade.metrics = self._reader_of_upgrade = reader
        return reader

    def _begin_reading(self, reader: Reader) -> None:
        self._is_due = True
        if self._reading is None or self._reading.done():
            self._reading = asyncio.create_task(self._read(reader))

    async def _read(self, reader: Reader) -> None:
        while self._is_due:
            self._is_due = False
            if (journal := self._upgrade.journal) and journal.in_gap:
                return
            try:
                status = await self._launcher.status()
                await reader.read(status, self._upgrade.clock)
            except LauncherUnreachable, LauncherRefused:
                return  # the driver and the status report that
            except Exception:
                log.exception("cannot read the app's metrics")
                return
            self._serving, self._read_at = serving_revision(status), self._upgrade.clock()
            # A first reading has several scrapes. A pause for all of them could outlast the window.
            self._cooldown_until = monotonic() + COOLDOWN_FACTOR * reader.scrape_seconds


def _if_in_progress(journal: Journal | None) -> Journal | None:
    """Returns the journal if an upgrade that the operator requested is in progress. The agent's own
    recovery does not count."""
    has_ended = journal is None or journal.failure or journal.progress.state in ENDED
    return None if has_ended else journal


def _traffic_state(journal: Journal | None) -> object:
    """Returns a value that changes whenever traffic may have moved between the processes, and also
    just before the switch. Until the switch, the sidecar's counts and the pod's connections belong
    to the old process alone, so that is the last chance to read them."""
    if journal is None:
        return None
    progress = journal.progress
    switch_is_next = progress.state is PodState.PROBING
    moves = progress.weight, progress.flipped_at, progress.drained, journal.in_gap
    return progress.id, switch_is_next, moves
