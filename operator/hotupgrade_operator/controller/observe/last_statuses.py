"""Keeps the last status of each agent."""

import asyncio
from collections import OrderedDict

import msgspec

from hotupgrade_api.agent_messages import AgentStatus
from hotupgrade_operator.objects.kube.resource import ObjectKey
from hotupgrade_operator.objects.pod import Pod
from hotupgrade_operator.release.model import agent_activity


class LastStatus(msgspec.Struct, frozen=True, gc=False):
    """`pod_status` is the pod's status at `read_at`, by the event loop's clock. `idle` and `waits`
    are from agent_activity, and are kept because each reconcile needs them for every pod."""

    pod: ObjectKey
    pod_status: object
    status: AgentStatus
    read_at: float
    idle: bool
    waits: bool


class LastStatuses:
    """Keeps statuses by pod UID. `failed` has the HotUpgrades with a failure not yet reconciled."""

    def __init__(self) -> None:
        self._statuses: OrderedDict[str, LastStatus] = OrderedDict()  # the oldest first
        self.get = self._statuses.get
        self.failed: set[ObjectKey] = set()

    def put(self, pod: Pod, status: AgentStatus) -> bool:
        """Stores the status. Returns whether the pod's upgrade has failed since the last one."""
        before = self._statuses.pop(pod.metadata.uid, None)
        failed = before is not None and agent_activity.has_failed(before.status, status)
        if failed:
            self.failed.add(pod.hot_upgrade_key)
        idle = agent_activity.is_idle(status)
        self._statuses[pod.metadata.uid] = LastStatus(
            pod.key,
            pod.status,
            msgspec.structs.replace(status, token=""),
            asyncio.get_running_loop().time(),
            idle,
            idle and agent_activity.waits(status),
        )
        return failed

    def forget(self, pod_uid: str) -> None:
        self._statuses.pop(pod_uid, None)

    def oldest_age(self, now: float) -> float:
        """Returns the seconds, or 0 without a status. `now` is by the event loop's clock."""
        return next((now - each.read_at for each in self._statuses.values()), 0.0)

    def take_oldest(self, read_by: float) -> LastStatus | None:
        """Forgets and returns the oldest status, unless it was read after `read_by`."""
        oldest = next(iter(self._statuses.values()), None)
        if oldest is None or oldest.read_at > read_by:
            return None
        return self._statuses.popitem(last=False)[1]
