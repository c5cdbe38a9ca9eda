"""Opens TCP connections from a pod or from the node."""

import subprocess
import sys
from pathlib import Path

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
    return ["nsenter", "--target", str(_process_of(pod)), "--net"]


def _process_of(pod: Pod) -> int:
    """Any process of the pod: they share its network namespace."""
    for folder in Path("/proc").iterdir():
        try:
            if folder.name.isdigit() and f"pod{pod.uid}" in (folder / "cgroup").read_text():
                return int(folder.name)
        except OSError:
            continue  # it has ended
    raise AssertionError(f"cannot find a process of pod {pod.name}")
