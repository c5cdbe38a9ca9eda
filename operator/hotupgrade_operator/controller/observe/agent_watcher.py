"""Watches the agents whose upgrade is under way, so that no reconcile has to call them.

A watch only keeps the last status up to date. If it ends, for whatever reason, the next reconcile
calls the agent.
"""

import asyncio
import logging

from hotupgrade_operator.clients.agents.client import AgentRefused, Agents, AgentUnreachable
from hotupgrade_operator.clients.api.call import ApiError
from hotupgrade_operator.clients.kinds.pod_cache import PodCache
from hotupgrade_operator.controller.observe.last_statuses import LastStatus, LastStatuses
from hotupgrade_operator.objects.kube.resource import Subscriber
from hotupgrade_operator.objects.pod import Pod
from hotupgrade_operator.release.model import agent_activity

log = logging.getLogger("hotupgrade.operator")

# An agent that always answers at once gets a few requests in a row, and then two a second.
PAUSE_SECONDS, REQUESTS_IN_A_ROW = 0.5, 4


class AgentWatcher:
    def __init__(self, agents: Agents, pods: PodCache, last: LastStatuses) -> None:
        self._agents = agents
        self._pods = pods
        self._last = last
        self._tasks: dict[str, asyncio.Task[None]] = {}  # by the pod's UID
        self._subscribers: list[tuple[Subscriber, Subscriber]] = []

    def subscribe(self, changed: Subscriber, failed: Subscriber) -> None:
        """One of them is called with the namespace and name of a HotUpgrade when the upgrade of one
        of its pods has changed."""
        self._subscribers.append((changed, failed))

    def watches(self, pod_uid: str) -> bool:
        return pod_uid in self._tasks

    def start(self, known: LastStatus, reports_fetch: bool) -> bool:
        """Starts a watch unless one runs. Returns whether the agent can be watched.
        agent_activity.skipped_states explains `reports_fetch`."""
        uid = known.status.pod_uid
        if uid not in self._tasks:
            pod = self._watchable_pod(known)
            if pod is None or not self._agents.is_connected(address := pod.agent_address):
                return False
            self._tasks[uid] = asyncio.create_task(self._run(pod, address, reports_fetch))
        return True

    async def close(self) -> None:
        for task in self._tasks.values():
            task.cancel()
        await asyncio.gather(*self._tasks.values(), return_exceptions=True)

    def _watchable_pod(self, known: LastStatus) -> Pod | None:
        if not agent_activity.is_watchable(known.status):
            return None
        return self._pods.find_same(known.pod, known.status.pod_uid)

    async def _run(self, pod: Pod, address: str, reports_fetch: bool) -> None:
        clock, due = asyncio.get_running_loop().time, 0.0
        try:
            while await self._read_next(pod.metadata.uid, address, reports_fetch):
                now = clock()
                due = max(due, now - REQUESTS_IN_A_ROW * PAUSE_SECONDS) + PAUSE_SECONDS
                if due > now:
                    await asyncio.sleep(due - now)
        except (AgentUnreachable, AgentRefused, ApiError):
            pass  # the next reconcile finds out why; an earlier one would start the watch again
        except Exception:
            # A bug that one agent triggers must not stop its upgrade.
            log.exception("cannot watch the agent of %s/%s", *pod.key)
        finally:
            del self._tasks[pod.metadata.uid]

    async def _read_next(self, uid: str, address: str, reports_fetch: bool) -> bool:
        """Returns whether the watch goes on. Raises what `Agents.watch` raises."""
        known = self._last.get(uid)
        pod = self._watchable_pod(known) if known else None
        if known is None or pod is None:
            return False
        skipped = agent_activity.skipped_states(known.status, reports_fetch=reports_fetch)
        status = await self._agents.watch(address, uid, known.status.sequence, skipped)
        if status is None or self._last.get(uid) is not known:
            return False  # a command was sent, or a reconcile has called the agent
        failed = self._last.put(pod, status)
        if agent_activity.differs(known.status, status):
            self._notify(pod, failed=failed)
        return agent_activity.is_watchable(status)

    def _notify(self, pod: Pod, *, failed: bool) -> None:
        for on_change, on_failure in self._subscribers:
            (on_failure if failed else on_change)(*pod.hot_upgrade_key)
