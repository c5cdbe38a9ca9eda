"""A world whose apps count requests, and the real watcher that reads them, in simulated time."""

import asyncio
from collections import Counter
from contextlib import asynccontextmanager
from functools import partial
from types import SimpleNamespace

import msgspec

from hotupgrade_api.pod_state import FINAL, PodState
from hotupgrade_api.request_counts import Counts, CountsRequest, NoCounts, RequestCounts
from hotupgrade_operator.clients.agents.client import AgentUnreachable
from hotupgrade_operator.features.analysis.request_plan import survey_of
from hotupgrade_operator.features.analysis.request_watcher import RequestWatcher
from hotupgrade_operator.release.rollout.pace.step_share import AFTER_SWITCH
from hotupgrade_operator.release.wanted.spec.app_metrics import metrics_search
from tests.simulation.loop import SimulatedLoop

TICK, OLD_SECONDS = 0.5, 600


class Counted:
    """`old` and `new` are the shares of requests that fail. `load` is for each pod and second."""

    def __init__(self, world, old=0.0, new=0.0, load=10):
        self.world, self.old, self.new, self.load = world, old, new, load
        self.answers_with = None  # in place of the counts
        self.reading_seconds = 0  # an agent repeats its last reading for so long
        self._readings = {}
        self.loop, self.watcher = SimulatedLoop(), RequestWatcher(self)
        self.actions, self.calls, self.connections = [], 0, 0
        self._first = {_process(pod, pod.agent.revision) for pod in world.seen.pods}
        self._requests, self._errors = Counter(), Counter()
        for process in self._first:
            self._serve(process, OLD_SECONDS * load)

    def close(self):
        self.loop.run_until_complete(self.watcher.close())
        self.loop.close()

    def restart_operator(self):
        self.loop.run_until_complete(self.watcher.close())
        self.watcher = RequestWatcher(self)

    def without_operator(self, seconds):
        """The apps go on serving, and another operator follows."""
        self.restart_operator()
        self.without_plan(seconds)

    def without_plan(self, seconds):
        """The apps go on serving, and the watcher reads them."""
        self.loop.run_until_complete(self._pass(seconds))

    def run(self, seconds, until=lambda: False, then=lambda: None):
        """Returns the seconds that have passed. `then` follows each reconcile."""
        for tick in range(round(seconds / TICK)):
            if until():
                return tick * TICK
            self.loop.run_until_complete(self._tick(then))
        return seconds

    @property
    def errors(self):
        return self.world.seen.status.errors

    def is_rejected(self):
        return bool(self.world.seen.status.rejected_revision)

    async def _tick(self, then):
        w, key = self.world, self.world.seen.key
        w.observe(errors=self.watcher.view(key))
        plan = w.reconcile()
        self.actions += plan.actions
        addresses, search = (
            {p.name: p.name for p in w.seen.pods},
            partial(metrics_search, w.planned),
        )
        self.watcher.follow(key, survey_of(w.planned, plan, w.now), addresses, search)
        then()
        await self._pass(TICK)

    async def _pass(self, seconds):
        w = self.world
        for pod in (each for each in w.seen.pods if each.agent):
            for revision, weight in _weights(pod).items():
                self._serve(_process(pod, revision), self.load * seconds * weight / 100)
        w.wait(seconds)
        await asyncio.sleep(seconds)

    def _serve(self, process, requests):
        self._requests[process] += requests
        self._errors[process] += requests * (self.old if process in self._first else self.new)

    @asynccontextmanager
    async def session(self, address, _uid):
        self.connections += 1
        try:
            yield SimpleNamespace(call=self._call)
        finally:
            self.connections -= 1

    async def _call(self, _method, _path, body):
        self.calls += 1
        uid = msgspec.json.decode(body, type=CountsRequest).pod_uid
        pod = next((each for each in self.world.seen.pods if each.uid == uid), None)
        if pod is None:
            raise AgentUnreachable("the pod is gone")
        if self.answers_with:
            return await self.answers_with()
        last, now = self._readings.get(uid), self.world.now.timestamp()
        if last is None or now >= last.read_at + self.reading_seconds:
            self._readings[uid] = msgspec.structs.replace(self._reading(pod), read_at=now)
        return msgspec.json.encode(self._readings[uid])

    def _reading(self, pod):
        progress, serving = pod.progress, pod.agent.revision
        if progress is None or progress.state in FINAL:
            has_replaced = progress and progress.state is PodState.COMMITTED
            counts = RequestCounts(
                revision=serving,
                baseline=self._counts(pod, serving),
                replaced=self._counts(pod, progress.previous_revision) if has_replaced else None,
            )
        else:
            counts = RequestCounts(
                upgrade=progress.id,
                revision=progress.revision,
                baseline=self._counts(pod, progress.previous_revision),
                new=self._counts(pod, progress.revision),
            )
        return counts

    def _counts(self, pod, revision):
        process = _process(pod, revision)
        return Counts(requests=int(self._requests[process]), errors=int(self._errors[process]))


async def no_metrics():
    return msgspec.json.encode(RequestCounts(missing=NoCounts.NO_METRICS, message="no metrics"))


def _process(pod, revision):
    """A step of the world gives a new pod the UID of the one before."""
    return pod.uid, pod.first_image, revision


def _weights(pod):
    progress = pod.progress
    if progress is None or progress.state in FINAL:
        return {pod.agent.revision: 100}
    weight = progress.weight if progress.state is PodState.HOLDING else 0
    weight = 100 if progress.state in AFTER_SWITCH else weight
    return {progress.revision: weight, progress.previous_revision: 100 - weight}
