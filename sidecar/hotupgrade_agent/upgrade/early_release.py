"""Pure: when everybody may reach a new process that has not passed its probes.

In Kubernetes, an unready pod is out of its Services, but its address is open. Some programs need
that to become ready: a member waits for its peers, and a vault for its key. In a gap the pod stays
in its Services, so callers from outside wait with the clients. That must end as soon as no client
of an ordinary Service can arrive, or such a program would stay down.
"""

import math

from hotupgrade_agent.upgrade.journal import Journal
from hotupgrade_agent.upgrade.start_times import hook_runs
from hotupgrade_agent.upgrade.stop_first import progress_of
from hotupgrade_api.health import Startup
from hotupgrade_api.launcher_messages import LauncherStatus

PEER_SECONDS = 5.0  # most programs pass their probe sooner, and then nobody gets an error
# From the kubelet's verdict until every node's proxy knows it. No client waits during that time.
UNREADY_SECONDS = 5.0


def seconds_until_release(
    journal: Journal, status: LauncherStatus, startup: Startup, probed: float, now: float
) -> float:
    """probed: for how long the new process has been probed. now: in Unix seconds."""
    stop, ports = progress_of(journal), journal.service_ports
    if ports is not None and not ports.guarded and not hook_runs(status):
        return 0.0
    if stop.withdrawn:
        return max(0.0, PEER_SECONDS - probed)
    if journal.command.stop_first and journal.command.stop_first.stays_ready:
        return math.inf
    wait_ends = stop.gap_since + journal.command.handoff.max_wait_seconds
    return max(0.0, wait_ends + startup.unready_seconds + UNREADY_SECONDS - now)
