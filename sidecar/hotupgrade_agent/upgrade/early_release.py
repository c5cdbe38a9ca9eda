"""Pure: when everybody may reach a new process that has not passed its probes.

In Kubernetes, an unready pod is out of its Services, but its address is open. Some programs need
that to become ready: a member waits for its peers, and a vault for its key. In a gap the pod stays
in its Services, so callers from outside wait with the clients. That must end as soon as no client
of an ordinary Service can arrive, or such a program would stay down.
"""

import math

from hotupgrade_agent.upgrade.journal import Journal
from hotupgrade_agent.upgrade.start_times import has_timeout, hook_runs, new_process
from hotupgrade_agent.upgrade.stop_first import is_guarded, out_of_services_at, progress_of
from hotupgrade_api.health import Startup
from hotupgrade_api.launcher_status import LauncherStatus

PEER_SECONDS = 5.0  # most programs pass their probe sooner, and then nobody gets an error


def seconds_until_release(
    journal: Journal, status: LauncherStatus, startup: Startup, probed: float, now: float
) -> float:
    """probed: for how long the new process has been probed. now: in Unix seconds."""
    if not is_guarded(journal) and not hook_runs(status):
        return 0.0
    if progress_of(journal).withdrawn:
        return max(0.0, PEER_SECONDS - probed)
    return max(0.0, out_of_services_at(journal, startup) - now)


def seconds_locked_out(journal: Journal, status: LauncherStatus, startup: Startup) -> float:
    """For how long after its start the new process gets no caller from outside. That time does not
    count against its startup probe, which may need such a caller. It does if the process does not
    listen, if no release will come, or if the user has limited the start."""
    new = new_process(status)
    if new is None or not new.sockets or has_timeout(journal):
        return 0.0
    seconds = seconds_until_release(journal, status, startup, 0.0, new.started_at)
    return seconds if seconds < math.inf else 0.0
