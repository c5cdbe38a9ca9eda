"""Lets the launcher admit the pod's own callers to a new process while the clients wait.

The launcher does that only if no other container listens, because it might relay clients. So it
must know which listeners are the agent's.
"""

import ipaddress
import logging

from hotupgrade_agent.settings import Settings
from hotupgrade_api import pod_layout as layout

log = logging.getLogger("hotupgrade.agent")


def announce_ports(settings: Settings) -> None:
    """Only in a pod with an address of its own. Elsewhere clients come from loopback, too."""
    file = settings.socket.with_name(layout.AGENT_PORTS_FILE)
    try:
        if settings.pod_ip and not ipaddress.ip_address(settings.pod_ip).is_loopback:
            file.write_text(f"{settings.agent_port} {settings.metrics_port}\n")
            file.chmod(0o644)  # the app may have another user
    except (OSError, ValueError) as error:
        log.warning("the pod's own callers will wait in a gap: cannot write %s: %s", file, error)
