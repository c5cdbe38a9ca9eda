"""Opens TCP connections and fetches files from a pod or from the node."""

import os
import subprocess
import sys

from tests.e2e.node import processes_in
from tests.e2e.pod import Pod

SECONDS = 3.0
CONNECT = (
    "import socket, sys; socket.create_connection((sys.argv[1], int(sys.argv[2])), {}).close()"
)
FETCH = "import sys, urllib.request as r; r.urlopen(sys.argv[1], timeout={}).read()"


def connects(source: Pod | None, address: str, port: int) -> bool:
    """Whether a TCP connection succeeds. source: None is the node."""
    return _succeeds(source, CONNECT, address, str(port))


def fetches(source: Pod, url: str) -> bool:
    """Whether the pod gets the file. A mesh's proxy accepts every connection."""
    return _succeeds(source, FETCH, url)


def _succeeds(source: Pod | None, code: str, *arguments: str) -> bool:
    enter = in_network_of(source) if source else []
    command = [*enter, sys.executable, "-S", "-c", code.format(SECONDS), *arguments]
    env = {**os.environ, "no_proxy": "*"}
    return subprocess.run(command, capture_output=True, check=False, env=env).returncode == 0


def in_network_of(pod: Pod) -> list[str]:
    """A command that runs its arguments in the pod's network namespace."""
    found = processes_in(f"pod{pod.uid}")  # they all share that namespace
    assert found, f"cannot find a process of pod {pod.name}"
    return ["nsenter", "--target", str(found[0].pid), "--net"]
