"""Opens TCP connections from a pod or from the node."""

import subprocess
import sys

from tests.e2e.node import processes_in
from tests.e2e.pod import Pod

SECONDS = 3.0
CONNECT = (
    "import socket, sys; socket.create_connection((sys.argv[1], int(sys.argv[2])), {}).close()"
)


def connects(source: Pod | None, address: str, port: int) -> bool:
    """Whether a TCP connection succeeds. source: None is the node."""
    enter = in_network_of(source) if source else []
    command = [*enter, sys.executable, "-S", "-c", CONNECT.format(SECONDS), address, str(port)]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def in_network_of(pod: Pod) -> list[str]:
    """A command that runs its arguments in the pod's network namespace."""
    found = processes_in(f"pod{pod.uid}")  # they all share that namespace
    assert found, f"cannot find a process of pod {pod.name}"
    return ["nsenter", "--target", str(found[0].pid), "--net"]
