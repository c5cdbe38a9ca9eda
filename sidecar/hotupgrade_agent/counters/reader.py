"""Reads the counters of both processes of an upgrade, or of the one that serves without one."""

import asyncio
import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from msgspec import structs

from hotupgrade_agent.counters import endpoints
from hotupgrade_agent.counters.connections import Connections, Snapshot
from hotupgrade_agent.counters.conventions import route
from hotupgrade_agent.counters.finder import CounterFinder, Result
from hotupgrade_agent.counters.page import Reading
from hotupgrade_agent.counters.scrape import Scrape, ScrapeFailure, ScrapeRequest
from hotupgrade_agent.counters.tally import Sharing, Span, Tally
from hotupgrade_agent.counters.uncounted import MIN_FAILURES, OnlyInSidecar, Unanswered
from hotupgrade_api.health import Health
from hotupgrade_api.launcher_status import LauncherStatus, Mode, ProcessGeneration, ProcessState
from hotupgrade_api.request_counts import (
    MAX_CHARACTERS,
    Counts,
    MetricsPorts,
    MetricsSearch,
    NoCounts,
    RequestCounts,
    sum_counts,
)

LISTENS = (ProcessState.LISTENING, ProcessState.SERVING, ProcessState.WARM)
SIDECAR = 0.0  # in place of the start time of a process
NOT_READ = Result(None, "")
IN_MODE_SIGNAL = "in mode Signal, a scrape may reach either process; use another spec.handoff.mode"
PER_WORKER_COUNTERS = (
    "its counters fall, as if each worker process had its own; let the workers share them"
)
HOW_TO_SEPARATE = "use setPods in place of a weight in the pod"
SIDECAR_COUNTS_BOTH = (
    f"Istio's sidecar counts for both processes, and both have traffic; {HOW_TO_SEPARATE}"
)
SHARED_COUNTERS = f"both processes have traffic, and share their counters; {HOW_TO_SEPARATE}"
PROBES_PER_SECOND = 2  # of each kind: the agent's, and at most one of the kubelet
MIN_CONNECTIONS, DOUBTED_SHARE = 20, 0.05


@dataclass(frozen=True)
class Processes:
    """Each is None unless it can be read. `new` also until it gets traffic."""

    old: ProcessGeneration | None = None
    new: ProcessGeneration | None = None
    is_split: bool = False  # both processes serve traffic


@dataclass(frozen=True)
class _Accepted:
    """The connections of the new process, at the first and the last reading of its counters. Those
    outside of these readings would pass for requests that the app has not counted."""

    since: float | None = None
    first: int = 0
    increase: int = 0

    def after(self, span: Span | None, accepted: int) -> _Accepted:
        if span and span.since == self.since:
            return replace(self, increase=accepted - self.first)
        return _Accepted(span.since if span else None, accepted)


def processes(status: LauncherStatus, upgrade_id: str) -> Processes:
    """Pure. Until the launcher has the upgrade, the process that serves is the old one."""
    readable = {each.number: each for each in status.generations if each.state in LISTENS}
    upgrade = status.upgrade
    if upgrade is None or upgrade.id != upgrade_id:
        return Processes(next((each for each in readable.values() if each.weight == 100), None))
    old, new = readable.get(upgrade.replaces), readable.get(upgrade.generation)
    if new is None or not new.weight:
        return Processes(old)
    return Processes(old, new, old is not None and (old.weight > 0 or upgrade.old_serves))


class Reader:
    """Reads the counters during one upgrade, or between upgrades if `upgrade_id` is empty.
    `scrapes` counts the connections that the reader has made, and `scrape_seconds` is the duration
    of the last scrape."""

    def __init__(
        self,
        upgrade_id: str,
        search: MetricsSearch,
        probes: Sequence[Health],
        pod_ip: str,
        scrape: Scrape,
        *,
        connections: Connections | None = None,
    ) -> None:
        self.upgrade_id, self.search, self.scrapes = upgrade_id, search, 0
        self.scrape_seconds = 0.0
        self._probes, self._pod_ip, self._scrape = probes, pod_ip, scrape
        self._old, self._new, self._sidecar = (
            CounterFinder(self._scrape_and_count) for _ in range(3)
        )
        self._old_result = self._new_result = self._sidecar_result = NOT_READ
        self._app, self._pod, self._sharing = Tally(), Tally(), Sharing()
        self._only_in_sidecar = OnlyInSidecar()
        self._connections = connections if upgrade_id else None
        # None until there is a snapshot from before the switch.
        self._unanswered: Unanswered | None = None
        # The time of the last snapshot, and both processes' requests by then.
        self._last_snapshot: tuple[float, int, int] | None = None
        self._last, self._now = Processes(), 0.0
        self._accepted = _Accepted()
        self._searched: ProcessGeneration | None = None
        self._is_signal = False

    @property
    def ports(self) -> MetricsPorts:
        """The ports on which the old process has answered with metrics so far."""
        if self._searched is None:
            return MetricsPorts()
        found = (each.port for each in self._old.with_metrics)
        return endpoints.metrics_ports(found, self.search, self._probes, self._searched)

    def close(self) -> None:
        if self._connections:
            self._connections.close()
        self._connections = None

    async def read(self, status: LauncherStatus, clock: Callable[[], float]) -> None:
        self._last = now = processes(status, self.upgrade_id)
        self._is_signal = status.mode is Mode.SIGNAL and bool(self.upgrade_id)
        if self._is_signal:
            return
        # The snapshot comes first: the switch may happen during a scrape.
        snapshot = self._take_snapshot(now)
        await asyncio.gather(self._read_app(now, clock), self._read_sidecar(now, clock))
        self._now = clock()
        if snapshot:
            self._record_unanswered(snapshot, now)
        app, pod = self._app.new, self._pod.new
        if app and pod and self._new_result.counts is not None and not self._uses_sidecar:
            errors = pod.increase.errors, app.increase.errors
            self._only_in_sidecar = self._only_in_sidecar.after(pod.since, *errors)

    def report(self, pod_uid: str, revision: str, read_at: float) -> RequestCounts:
        empty = RequestCounts(
            pod_uid=pod_uid, upgrade=self.upgrade_id, revision=revision, read_at=read_at
        )
        is_of_sidecar = self._uses_sidecar and self._sidecar_result.counts is not None
        tally, result = self._app, self._new_result if self._last.new else self._old_result
        if is_of_sidecar:
            tally, result = self._pod, self._sidecar_result
        elif self._uses_sidecar and self._sidecar_result.missing:
            result = replace(result, text=f"{result.text}; Istio's {self._sidecar_result.text}")
        if self._is_signal or tally.has_fallen:
            why = IN_MODE_SIGNAL if self._is_signal else PER_WORKER_COUNTERS
            return _with_counts(empty, Tally(), Result(None, why, NoCounts.MIXED))
        if self._last.is_split and (is_of_sidecar or self._sharing.is_shared):
            why = SIDECAR_COUNTS_BOTH if is_of_sidecar else SHARED_COUNTERS
            return _with_counts(empty, tally, Result(None, why, NoCounts.MIXED))
        found = _with_counts(empty, tally, result)
        if is_of_sidecar:
            return found
        found = structs.replace(
            found,
            protocols=dict(self._old_result.protocols),
            probes=self._hidden_probes(result),
            usual=self._old_in_protocols_of_new(),
        )
        return self._with_uncounted(found, tally.new) if tally.new else found

    @property
    def _uses_sidecar(self) -> bool:
        """Both versions must be counted in the same way, so the old process decides."""
        return self.search.sidecar is not None and self._old.place is None

    async def _read_app(self, now: Processes, clock: Callable[[], float]) -> None:
        if self._old.place is None:  # it decides which counters of the new process are read
            old, new = await self._read_old(now), await self._read_new(now)
        else:
            old, new = await asyncio.gather(self._read_old(now), self._read_new(now))
        self._sharing = self._sharing.after(_on_page(old), _on_page(new))
        tally, is_shared = self._app, self._sharing.is_shared
        if now.old and old and old.counts is not None:
            if old.is_other_counter:
                tally = replace(tally, before=None, old=None)
            # Errors of the new process in the baseline would pass for an outage, and excuse it.
            counts = tally.before.last if is_shared and tally.before else old.counts
            tally = tally.with_old(now.old.started_at, counts, clock(), now.new is not None)
        if is_shared and now.is_split:
            tally = replace(tally, new=None)
        elif now.new and new and new.counts is not None:
            if new.is_other_counter:
                tally = replace(tally, new=None)
            tally = tally.with_new(now.new.started_at, new.counts, clock())
            self._accepted = self._accepted.after(tally.new, now.new.accepted or 0)
        self._app = tally

    async def _read_old(self, now: Processes) -> Result | None:
        """A process without weight is read once more, and then left alone."""
        if (old := now.old) is None or (not old.weight and self._app.old):
            return None
        self._searched = old
        self._old_result = await self._old.read(self._candidates(old))
        return self._old_result

    async def _read_new(self, now: Processes) -> Result | None:
        if now.new is None:
            return None
        self._new_result = await self._new.read(self._candidates(now.new), self._old)
        return self._new_result

    async def _read_sidecar(self, now: Processes, clock: Callable[[], float]) -> None:
        if self.search.sidecar is None:
            return
        latency = self.search.latency and self._uses_sidecar
        wanted = ScrapeRequest(self.search.sidecar, None, self._pod_ip, latency=latency)
        self._sidecar_result = await self._sidecar.read([[wanted]])
        if (counts := self._sidecar_result.counts) is None:
            return
        if self._pod.old is None:
            of_old = self._pod.before.last if now.new and self._pod.before else counts
            self._pod = self._pod.with_old(SIDECAR, of_old, clock(), now.new is not None)
        if now.new and not now.is_split:
            self._pod = self._pod.with_new(now.new.started_at, counts, clock())
        else:
            self._pod = replace(self._pod, new=None)

    def _take_snapshot(self, now: Processes) -> Snapshot | None:
        """Takes a snapshot of the connections. Without a snapshot from before the switch and the
        old process's counters, there is no baseline, and no more snapshots are taken."""
        if now.new and not (self._unanswered and self._old.place):
            self.close()
        if not (self._connections and (process := now.new or now.old)):
            return None
        return self._connections.snapshot(
            endpoints.http_ports(self._old.http_ports, self.search, self._probes, process)
        )

    def _record_unanswered(self, snapshot: Snapshot, now: Processes) -> None:
        tally, known = self._app, self._unanswered or Unanswered()
        before, old, new = (_requests(each) for each in (tally.before, tally.old, tally.new))
        if now.new is None:
            if self._last_snapshot is None:
                self._unanswered = known.before_switch(snapshot, before)
            return
        # The kernel does not say which process a connection belongs to. If the old process has
        # traffic and counts nothing either, the new version is not the cause. And without a
        # reading, the share of unanswered connections is unknown.
        then, self._last_snapshot = self._last_snapshot, (self._now, old, new)
        if then is None:
            self._unanswered = known.at_switch(snapshot, before)
        elif self._new_result.counts is None or (now.old and now.old.weight and old == then[1]):
            self._unanswered = known.at_switch(snapshot, known.old_requests)
        else:
            counted = max(0, old + new - then[1] - then[2])
            self._unanswered = known.after_switch(snapshot, counted, self._now - then[0])

    def _with_uncounted(self, found: RequestCounts, span: Span) -> RequestCounts:
        """The sidecar and the connections may show the same failures."""
        unanswered, of_sidecar = self._unanswered or Unanswered(), self._only_in_sidecar.failures
        found = structs.replace(found, doubt=self._doubt(span, unanswered))
        if not (failures := max(unanswered.failures, of_sidecar)):
            return found
        usual = found.usual
        if of_sidecar and self._pod.before:
            usual = max(filter(None, (usual, self._pod.before.last)), key=_rate)
        new = sum_counts([span.increase, Counts(requests=failures, errors=failures)])
        return structs.replace(found, new=new, since=span.since, uncounted=failures, usual=usual)

    def _doubt(self, span: Span, unanswered: Unanswered) -> str:
        """Describes signs that do not prove a failure, but mean that the version must not be
        reported as watched."""
        counted, before = span.increase.requests, self._app.before
        if unanswered.seen >= max(MIN_FAILURES, DOUBTED_SHARE * counted):
            return f"has left {unanswered.seen} connections to a pod without an answer"
        own = self.scrapes + (self._now - span.since + 1) * PROBES_PER_SECOND * len(self._probes)
        arrived = round(self._accepted.increase - own)
        has_counted = before is not None and before.last.requests >= MIN_CONNECTIONS
        if has_counted and arrived >= MIN_CONNECTIONS and counted < DOUBTED_SHARE * arrived:
            return (
                f"has stopped counting: a pod got {arrived} connections, and counted {counted} "
                f"requests; look for panics in its log, or bring back {self._old_result.text}"
            )[:MAX_CHARACTERS]
        return ""

    def _hidden_probes(self, result: Result) -> int:
        """Returns an upper bound on the probes among the counted requests. A process answers some
        probes before its switch, so if it has counted nothing by then, it does not count probes."""
        span = self._app.new if self.upgrade_id else self._app.before
        if span is None or (self.upgrade_id and not span.first.requests):
            return 0
        hidden = [
            each
            for each in self._probes
            if (each.exec and not result.has_paths)
            or (each.http_get and not (result.has_paths and route(each.http_get.path)))
        ]
        per_second = PROBES_PER_SECOND if self.upgrade_id else 1
        most = math.ceil(max(0.0, self._now - span.since) * per_second * min(len(hidden), 2))
        return min(most, span.increase.requests)

    def _old_in_protocols_of_new(self) -> Counts | None:
        old, new = self._old_result.protocols, self._new_result.protocols
        return sum_counts([old[each] for each in new]) if new and new.keys() < old.keys() else None

    def _candidates(self, process: ProcessGeneration) -> list[list[ScrapeRequest]]:
        probes, latency = self._probes, self.search.latency
        named = endpoints.configured_endpoints(self.search, probes, process)
        return [
            [
                ScrapeRequest(
                    e,
                    process,
                    self._pod_ip,
                    endpoints.own_paths(probes, e),
                    latency,
                    e not in named,
                )
                for e in some
            ]
            for some in (named, *endpoints.guessed_endpoints(self.search, probes, process))
        ]

    async def _scrape_and_count(self, wanted: ScrapeRequest) -> Reading | ScrapeFailure:
        self.scrapes += 1
        clock = asyncio.get_running_loop().time
        began, answer = clock(), await self._scrape(wanted)
        self.scrape_seconds = clock() - began
        return answer


def _on_page(result: Result | None) -> int | None:
    return result.on_page if result and result.counts is not None else None


def _requests(span: Span | None) -> int:
    return span.increase.requests if span else 0


def _rate(counts: Counts) -> float:
    return counts.errors / max(1, counts.requests)


def _with_counts(empty: RequestCounts, tally: Tally, result: Result) -> RequestCounts:
    before, old, new, text = tally.before, tally.old, tally.new, result.text[:MAX_CHARACTERS]
    if result.missing is NoCounts.NO_COUNTERS:
        new = None
    since = new.since if new else before.started_at if before and not empty.upgrade else 0.0
    return structs.replace(
        empty,
        source="" if result.missing else text,
        baseline=before.last if before else None,
        recent=before.increase if before else None,
        old=old.increase if old and old.increase.requests else None,
        new=new.increase if new else None,
        since=since,
        missing=result.missing,
        message=text if result.missing else "",
    )
