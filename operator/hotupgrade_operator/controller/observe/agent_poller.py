"""Reads the status of agents.

An agent that has nothing to do changes only by a command, or with its pod. So its last status is
used, and read again by `run`, a few agents a second: one request needs a new connection. The last
status of an agent that is watched is used, too. An unresponsive agent is not called at every
reconcile, either.
"""

import asyncio
import logging
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from hotupgrade_api.agent_messages import AgentStatus
from hotupgrade_operator.clients.agents.client import AgentRefused, Agents, AgentUnreachable
from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.controller.observe.agent_watcher import AgentWatcher
from hotupgrade_operator.controller.observe.last_statuses import LastStatus, LastStatuses
from hotupgrade_operator.objects.kube.resource import ObjectKey, Subscriber
from hotupgrade_operator.objects.pod import Pod
from hotupgrade_operator.release.model import agent_activity
from hotupgrade_operator.runtime.tasks import NamespaceLimit, for_each

log = logging.getLogger("hotupgrade.operator")

MAX_CONCURRENT = 50  # in one namespace
FIRST_RETRY_SECONDS, MAX_RETRY_SECONDS = 1.0, 30.0
RECONCILE_SECONDS = 5.0  # until the reconcile that follows uses the error of an idle agent
REST_SECONDS = 10.0
MAX_IDLE_CALLS = 8  # a second; with more agents, each is called less often


# The status, or why there is none.
Answer = tuple[AgentStatus | None, str]
NOT_CALLED: Answer = (None, "")


@dataclass(frozen=True)
class _Unresponsive:
    """An agent that is not called before `retry_at`: the pods of a lost node must not slow down the
    reconciles of all others."""

    retry_at: float  # of the event loop's clock
    retry_seconds: float
    error: str


class AgentPoller:
    def __init__(self, agents: Agents, pods: PodCache, rest_seconds: float = REST_SECONDS) -> None:
        """An idle agent is called again after `rest_seconds`."""
        self._agents = agents
        self._pods = pods
        self._rest_seconds = rest_seconds
        self._limit = NamespaceLimit(MAX_CONCURRENT)
        self._unresponsive: dict[str, _Unresponsive] = {}  # by the pod's UID
        self._last = LastStatuses()
        self.watcher = AgentWatcher(agents, pods, self._last)
        self._subscribers: list[Subscriber] = []

    def subscribe(self, changed: Subscriber) -> None:
        """`changed` gets a HotUpgrade's namespace and name when an idle agent has changed."""
        self._subscribers.append(changed)

    def forget(self, pod_uid: str) -> None:
        """Drops the last status, so that the next one is read from the agent."""
        self._last.forget(pod_uid)

    def forget_failure(self, hot_upgrade: ObjectKey) -> None:
        self._last.failed.discard(hot_upgrade)

    def commanded(self, key: ObjectKey, answer: AgentStatus) -> None:
        """Keeps the answer of the pod `key` to a command, so that a watch can begin with it."""
        pod = self._pods.find_same(key, answer.pod_uid)
        if pod is not None and agent_activity.is_watchable(answer):
            self._last.put(pod, answer)

    def watch(self, pod_uids: Iterable[str], *, reports_fetch: bool = True) -> bool:
        """Watches the agents whose upgrade is under way. Returns whether each is idle or watched,
        so that none has to be called."""
        all_known = True
        for uid in pod_uids:
            known = self._last.get(uid)
            if known is None or not (known.idle or self.watcher.start(known, reports_fetch)):
                all_known = False
        return all_known

    async def statuses(self, pods: Sequence[Pod]) -> dict[str, Answer]:
        """Returns the statuses of one HotUpgrade's agents, by pod UID. After a failed upgrade, it
        uses the others' last status, so that the rollback need not wait. Raises ApiError."""
        now = asyncio.get_running_loop().time()
        answers: dict[str, Answer] = {}
        calls = [pod for pod in pods if not self._can_use_last_status(pod, now)]

        async def call(pod: Pod) -> None:
            async with self._limit.semaphore(pod.metadata.namespace):
                known = self._last.get(pod.metadata.uid)
                if known is None or pod.hot_upgrade_key not in self._last.failed:
                    answers[pod.metadata.uid] = await self._read(pod)

        # Add the last statuses before the calls, because `run` may take one away meanwhile. Add
        # them again afterwards, because a watch may have brought a later one.
        self._add_last(pods, answers)
        if calls:
            await for_each(calls, call, MAX_CONCURRENT)
            self._add_last(pods, answers)
        if pods:
            self.forget_failure(pods[0].hot_upgrade_key)
        return answers

    def _add_last(self, pods: Sequence[Pod], answers: dict[str, Answer]) -> None:
        for pod in pods:
            if (known := self._last.get(pod.metadata.uid)) is not None:
                answers[pod.metadata.uid] = known.status, ""

    def _can_use_last_status(self, pod: Pod, now: float) -> bool:
        """Returns whether the last status can be used. If the pod waits for a retry or for memory,
        it must be recent."""
        known = self._last.get(pod.metadata.uid)
        if known is None or known.pod_status != pod.status:
            return False
        if not known.idle:
            return self.watcher.watches(pod.metadata.uid)
        return now - known.read_at < self._rest_seconds or not known.waits

    async def run(self) -> None:
        """Calls idle agents until cancelled."""
        clock = asyncio.get_running_loop().time
        async with asyncio.TaskGroup() as group:
            while True:
                left = self._rest_seconds - self._last.oldest_age(clock())
                await asyncio.sleep(max(left, 1 / MAX_IDLE_CALLS))
                if (known := self._last.take_oldest(clock() - self._rest_seconds)) is not None:
                    group.create_task(self._refresh(known))

    async def _refresh(self, known: LastStatus) -> None:
        uid = known.status.pod_uid
        pod = self._pods.find_same(known.pod, uid)
        if pod is None or not known.idle:
            return  # the next reconcile calls it, if it still exists
        try:
            status, error = await self._read(pod)
        except ApiError:  # it could not review the agent's token
            return
        except Exception:
            # A bug that one agent triggers must not stop the others.
            log.exception("cannot read the status of %s/%s", *pod.key)
            return
        if status is None:
            retry_at = asyncio.get_running_loop().time() + RECONCILE_SECONDS
            self._unresponsive[uid] = _Unresponsive(retry_at, FIRST_RETRY_SECONDS, error)
        if status is None or agent_activity.differs(known.status, status):
            for changed in self._subscribers:
                changed(*pod.hot_upgrade_key)

    async def _read(self, pod: Pod) -> Answer:
        """Raises ApiError."""
        clock, uid = asyncio.get_running_loop().time, pod.metadata.uid
        before = self._unresponsive.get(uid)
        if before is not None and clock() < before.retry_at:
            return None, before.error
        try:
            status = await self._agents.status(pod.agent_address, uid)
        except (AgentUnreachable, AgentRefused) as error:
            seconds = FIRST_RETRY_SECONDS
            if before is not None:
                seconds = min(2 * before.retry_seconds, MAX_RETRY_SECONDS)
            self._unresponsive[uid] = _Unresponsive(clock() + seconds, seconds, str(error))
            self._forget_deleted_pods(clock())
            self.forget(uid)
            return None, str(error)
        self._unresponsive.pop(uid, None)
        self._last.put(pod, status)
        return status, ""

    def _forget_deleted_pods(self, now: float) -> None:
        """Forgets overdue entries: a pod that still exists is called soon after `retry_at`."""
        for uid, agent in list(self._unresponsive.items()):
            if now > agent.retry_at + MAX_RETRY_SECONDS:
                del self._unresponsive[uid]
