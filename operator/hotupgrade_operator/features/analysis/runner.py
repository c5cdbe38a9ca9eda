"""Measures in the background, so that a server that hangs does not delay a rollback.

A query that is under way when the operator stops is lost; the next operator sends it again.
"""

import asyncio
from contextlib import nullcontext
from datetime import datetime

from hotupgrade_operator.features.analysis.measurer import Measurer
from hotupgrade_operator.features.analysis.metric_status import Measurement
from hotupgrade_operator.features.analysis.queries import MetricQuery
from hotupgrade_operator.objects.kube.resource import ObjectKey, Subscriber
from hotupgrade_operator.runtime.tasks import NamespaceLimit

MAX_AT_ONCE = 4  # per namespace: a server that hangs delays only the analyses of its namespace


class QueryRunner:
    def __init__(self, measurer: Measurer) -> None:
        self.measurer = measurer
        self._listeners: list[Subscriber] = []
        self._running: dict[tuple[ObjectKey, str], asyncio.Task[None]] = {}
        self._measurements: dict[ObjectKey, list[Measurement]] = {}
        self._limit = NamespaceLimit(MAX_AT_ONCE)
        self._webhook_limit = NamespaceLimit(MAX_AT_ONCE)

    def subscribe(self, listener: Subscriber) -> None:
        """The listener gets the HotUpgrade's namespace and name after each measurement."""
        self._listeners.append(listener)

    def start(self, hot_upgrade: ObjectKey, query: MetricQuery, at: datetime) -> None:
        """Does nothing while the metric is being measured, or its result was not taken."""
        key = (hot_upgrade, query.metric.name)
        results = self._measurements.get(hot_upgrade, ())
        if key in self._running or any(each.metric == query.metric.name for each in results):
            return
        task = asyncio.create_task(self._run(hot_upgrade, query, at))
        self._running[key] = task
        task.add_done_callback(lambda _: self._running.pop(key, None))

    def take(self, hot_upgrade: ObjectKey) -> tuple[Measurement, ...]:
        """Returns the measurements since the last call, and forgets them."""
        return tuple(self._measurements.pop(hot_upgrade, ()))

    def forget(self, hot_upgrade: ObjectKey) -> None:
        """Call it when the HotUpgrade is deleted."""
        self.take(hot_upgrade)
        self.measurer.forget(hot_upgrade)

    async def close(self) -> None:
        tasks = list(self._running.values())
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await self.measurer.close()

    async def _run(self, hot_upgrade: ObjectKey, query: MetricQuery, at: datetime) -> None:
        # Slow smoke tests must not delay the metrics that would roll a version back.
        limit = self._webhook_limit if query.provider.webhook else self._limit
        async with nullcontext() if query.provider.process else limit.semaphore(hot_upgrade[0]):
            evaluation = await self.measurer.measure(hot_upgrade, query, at)
        measurement = Measurement(query.metric.name, query.started_at, at, evaluation)
        self._measurements.setdefault(hot_upgrade, []).append(measurement)
        for listener in self._listeners:
            listener(*hot_upgrade)
