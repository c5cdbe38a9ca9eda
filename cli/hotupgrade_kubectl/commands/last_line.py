"""The last log line of a version that did not start.

By default the operator may read no logs, so the plugin reads them with the user's rights.
"""

import asyncio
from contextlib import suppress
from datetime import datetime

from hotupgrade_api.resource_status import HistoryEntry, HotUpgradeStatus
from hotupgrade_kubectl.client.api_request import CannotReach, NotFound
from hotupgrade_kubectl.client.cluster import Cluster
from hotupgrade_operator.for_plugin import failures, logs
from hotupgrade_operator.for_plugin.objects import format_time
from hotupgrade_operator.for_plugin.statuses import revisions

LIMITS = {"tailLines": "5000", "limitBytes": str(4 << 20)}
# While a container restarts, its new log is empty, and the kubelet may have removed the old one.
PAUSES_SECONDS = (0, 1, 1)


async def with_last_line(cluster: Cluster, name: str, message: str) -> str:
    """The message stays as it is if no line can be read."""
    with suppress(CannotReach, NotFound, ValueError):
        status = (await cluster.hot_upgrade(name)).status
        rejected = revisions.entry(status, status.rejected_revision)
        if rejected and (line := await _read(cluster, name, status, rejected)):
            longer = failures.with_last_line(rejected.message, line)
            return message.replace(rejected.message, longer, 1)
    return message


async def _read(
    cluster: Cluster, name: str, status: HotUpgradeStatus, rejected: HistoryEntry
) -> str:
    has_not_started = rejected.reason in failures.NOT_STARTED
    if not has_not_started or status.failure_log.lines or not status.upgrades:
        return ""
    if (pod := next((p for p in await cluster.pods(name) if p.name == rejected.pod), None)) is None:
        return ""
    since, twin = status.upgrades[-1].started_at, pod.record.twin
    period = {
        "timestamps": "true",
        "sinceTime": format_time(datetime.fromisoformat(since) - logs.BEFORE),
    }
    # The twin restarts after a rollback.
    places = [{"container": twin}, {"container": twin, "previous": "true"}] if twin else []
    app, is_alone = {"container": pod.record.container}, pod.record.image == rejected.image != ""
    places = [app, {**app, "previous": "true"}] if is_alone else [*places, app]
    for seconds in PAUSES_SECONDS if is_alone else PAUSES_SECONDS[:1]:
        await asyncio.sleep(seconds)
        for place in places:
            with suppress(CannotReach):
                raw = await cluster.log(pod.name, {**place, **period, **LIMITS})
                if line := logs.last_line(logs.read_lines(raw), since, is_alone):
                    return line
    return ""
