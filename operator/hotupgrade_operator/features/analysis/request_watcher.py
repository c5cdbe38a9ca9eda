"""Asks agents for their counters of requests once a second, beside the reconcile.

Its cost does not grow with the fleet. It reads a few pods of each HotUpgrade, and fewer and less
often while many releases run at once. A reconcile hears of a failure at once, and of new counts
every few seconds. It uses connections of its own, because a request would end an agent's watch.
"""

import asyncio
import logging
from collections.abc import Callable, Mapping
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from datetime import datetime, timedelta

import msgspec

from hotupgrade_api.analysis_status import NO_ERRORS, ErrorsPhase, ErrorsStatus
from hotupgrade_api.json_input import decode
from hotupgrade_api.request_counts import CountsRequest, MetricsSearch, RequestCounts
from hotupgrade_operator.clients.agents.client import (
    AgentRefused,
    Agents,
    AgentUnreachable,
    Session,
)
from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.features.analysis.evaluation import Evaluation
from hotupgrade_operator.features.analysis.request_comparison import Criterion
from hotupgrade_operator.features.analysis.request_findings import WAITS, Answer, Findings
from hotupgrade_operator.features.analysis.request_plan import Asked, Survey
from hotupgrade_operator.features.analysis.verdict import Verdict, WatchView
from hotupgrade_operator.objects.kube.resource import ObjectKey, Subscriber
from hotupgrade_operator.objects.kube.timestamps import format_time
from hotupgrade_operator.release.model.wanted import AssessedPod
from hotupgrade_operator.runtime.tasks import cancel_all

log = logging.getLogger("hotupgrade.operator")

PERIOD_SECONDS, ANSWER_SECONDS = 1.0, 0.8  # a later answer counts in the next period
# The first reading only shows that a new process is warm, and every verdict waits for it. If it
# came earlier, a process would often have had no request yet, and its next second would not count.
FIRST_SECONDS = 0.35
RETRY_SECONDS = 5.0  # after an agent gave no answer
MAX_PODS = 48  # of each version, in all releases together. Beyond that, no connection is kept
CONNECT_SECONDS, CROWDED_CONNECT_SECONDS = 0.02, 0.1  # between two handshakes
# Between two reports of new counts: they become rarer in a long pause, and with many releases.
REPORT_SECONDS, MAX_REPORT_SECONDS, REPORT_SHARE, REPORT_SECONDS_EACH = 5.0, 60.0, 0.08, 0.2

Search = Callable[[AssessedPod], MetricsSearch]


@dataclass
class _Watch:
    survey: Survey
    addresses: Mapping[str, str]  # by the pod's name
    search: Search
    since: datetime
    findings: Findings = field(default_factory=Findings)
    verdict: Verdict = field(default_factory=Verdict)
    latest: ErrorsStatus = NO_ERRORS
    reported: ErrorsStatus = NO_ERRORS
    task: asyncio.Task[None] | None = None
    read_at: dict[str, float] = field(default_factory=dict)  # of each new pod's last reading

    def take(self, answers: list[Answer], now: float, age: float) -> None:
        """Adds the answers. `now` is by the event loop's clock, and `age` is the number of seconds
        after `since`."""
        survey = self.survey
        self.findings = self.findings.after(survey, answers, now)
        counted = {a.pod.uid: each.read_at for a, each in answers if not isinstance(each, str)}
        if counted and survey.default:
            found = self.findings.comparisons[survey.default]
            # An agent repeats its last reading while it scrapes a large page. That proves nothing.
            uids, before = [each.pod.uid for each in survey.new_pods], self.read_at
            self.read_at = {uid: counted.get(uid, before.get(uid, 0.0)) for uid in uids}
            of_new_pod = any(time != before.get(uid, 0.0) for uid, time in self.read_at.items())
            self.verdict = self.verdict.after_reading(now, found, of_new_pod=of_new_pod)
        status = self.findings.status(survey)
        # The time alone is no reason to write the status.
        if msgspec.structs.replace(status, read_at=self.latest.read_at) != self.latest:
            time = format_time(self.since + timedelta(seconds=age))
            self.latest = msgspec.structs.replace(status, read_at=time)


@dataclass
class _Connection:
    """The connection to one agent, and the request on it."""

    stack: AsyncExitStack = field(default_factory=AsyncExitStack)
    session: Session | None = None
    request: asyncio.Task[Answer] | None = None
    retry_at: float = 0.0

    async def disconnect(self) -> None:
        self.session = None
        await self.stack.aclose()

    async def close(self) -> None:
        await cancel_all([self.request] if self.request else [])
        await self.disconnect()


class RequestWatcher:
    """Keeps its findings in memory. A new operator begins again with what the agents report, and
    with the previous version's counts in the status."""

    def __init__(self, agents: Agents) -> None:
        self._agents = agents
        self._watches: dict[ObjectKey, _Watch] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._subscribers: list[tuple[Subscriber, Subscriber]] = []
        self._connecting = asyncio.Lock()

    def subscribe(self, changed: Subscriber, failed: Subscriber) -> None:
        """One of them gets a HotUpgrade's namespace and name when its report has changed."""
        self._subscribers.append((changed, failed))

    def follow(
        self, key: ObjectKey, survey: Survey | None, addresses: Mapping[str, str], search: Search
    ) -> None:
        """Call it after each plan."""
        watch = self._watches.get(key)
        if watch and survey and watch.survey.subject == survey.subject:
            watch.survey, watch.addresses, watch.search = survey, addresses, search
        else:
            self.forget(key)
            if survey is None:
                return
            self._watches[key] = watch = _Watch(survey, addresses, search, survey.time)
            watch.task = asyncio.create_task(self._run(key, watch))
            self._tasks.add(watch.task)
            watch.task.add_done_callback(self._tasks.discard)
        now, has_new_pods = asyncio.get_running_loop().time(), bool(survey.new_pods)
        watch.verdict = watch.verdict.after_plan(now, has_new_pods=has_new_pods, rolls=survey.rolls)

    def view(self, key: ObjectKey) -> WatchView:
        if (watch := self._watches.get(key)) is None:
            return WatchView()
        survey, since = watch.survey, format_time(watch.since)
        is_open = watch.verdict.is_open(asyncio.get_running_loop().time(), survey.window_seconds)
        return WatchView(survey.status, since, is_open, watch.reported, watch.latest)

    def evaluation(self, key: ObjectKey, criterion: Criterion) -> Evaluation:
        watch = self._watches.get(key)
        return watch.findings.evaluation(watch.survey, criterion) if watch else WAITS

    def forget(self, key: ObjectKey) -> None:
        if (watch := self._watches.pop(key, None)) and watch.task:
            watch.task.cancel()

    async def close(self) -> None:
        await cancel_all(self._tasks)

    async def _run(self, key: ObjectKey, watch: _Watch) -> None:
        connections: dict[str, _Connection] = {}  # by the pod's UID
        try:
            await self._repeat(key, watch, connections)
        except Exception:
            # A bug that one agent triggers must not stop its release.
            log.exception("cannot compare the requests of %s/%s", *key)
        finally:
            for connection in connections.values():
                await connection.close()

    async def _repeat(
        self, key: ObjectKey, watch: _Watch, connections: dict[str, _Connection]
    ) -> None:
        clock, left = asyncio.get_running_loop().time, watch.survey.seconds_left
        began = report_at = clock()
        await asyncio.sleep(0 if watch.survey.rolls else FIRST_SECONDS)
        while left is None or clock() < began + left:
            now = clock()
            if answers := await self._read(watch, connections):
                watch.take(answers, now, now - began)
                status, before = watch.latest, watch.reported
                is_news = status.phase is not before.phase or status.after_rollback
                if status != before and (is_news or now >= report_at):
                    self._report(key, watch, status)
                    report_at = now + self._report_seconds(now - began)
            await asyncio.sleep(now + PERIOD_SECONDS - clock())

    def _report(self, key: ObjectKey, watch: _Watch, status: ErrorsStatus) -> None:
        watch.reported = status
        for changed, failed in self._subscribers:
            (failed if status.phase is ErrorsPhase.FAILED else changed)(*key)

    def _report_seconds(self, age: float) -> float:
        seconds = max(REPORT_SECONDS, age * REPORT_SHARE, len(self._tasks) * REPORT_SECONDS_EACH)
        return min(seconds, MAX_REPORT_SECONDS)

    async def _read(self, watch: _Watch, connections: dict[str, _Connection]) -> list[Answer]:
        most, now = max(1, MAX_PODS // len(self._tasks)), asyncio.get_running_loop().time()
        pods = {
            e.pod.uid: e for e in (*watch.survey.new_pods[:most], *watch.survey.old_pods[:most])
        }
        for uid in [each for each in connections if each not in pods]:
            await connections[uid].close()
            del connections[uid]
        for uid, asked in pods.items():
            connection = connections.setdefault(uid, _Connection())
            if connection.request is None and now >= connection.retry_at:
                address, search = watch.addresses[asked.pod.name], watch.search(asked.pod)
                connection.request = asyncio.create_task(
                    self._ask(connection, asked, address, search)
                )
        if requests := [each.request for each in connections.values() if each.request]:
            await asyncio.wait(requests, timeout=ANSWER_SECONDS)
        answers = []
        for connection in connections.values():
            if connection.request and connection.request.done():
                answers.append(connection.request.result())
                connection.request = None
        return answers

    async def _ask(
        self, connection: _Connection, asked: Asked, address: str, search: MetricsSearch
    ) -> Answer:
        is_crowded = len(self._tasks) > MAX_PODS
        try:
            if connection.session is None:
                async with self._connecting:
                    await asyncio.sleep(CROWDED_CONNECT_SECONDS if is_crowded else CONNECT_SECONDS)
                session = self._agents.session(address, asked.pod.uid)
                connection.session = await connection.stack.enter_async_context(session)
            body = msgspec.json.encode(CountsRequest(pod_uid=asked.pod.uid, search=search))
            raw = await connection.session.call("POST", "/v1/counts", body)
            answer: RequestCounts | str = decode(raw, RequestCounts)
        except (AgentUnreachable, AgentRefused, ApiError, msgspec.DecodeError) as error:
            answer = f"its agent reports no counts: {error}"
            connection.retry_at = asyncio.get_running_loop().time() + RETRY_SECONDS
        if is_crowded or isinstance(answer, str):
            await connection.disconnect()
        return asked, answer
