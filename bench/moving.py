"""How long a server stands still while the launcher moves its kept connections.

Run it with `python -m bench.moving`.
"""

import json
import os
import resource
import socket
import subprocess
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from bench.processes import Binaries, build, started
from tests.functional.launcher_process import free_port

CONNECTIONS = 1000
ROUNDS = 3
PAUSE_SECONDS = 0.25  # between two requests on one connection
MAX_REQUESTS = 280  # on one connection; the launcher relays for 75 s


def main() -> None:
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with tempfile.TemporaryDirectory(prefix="hotupgrade-bench-") as name:
        binaries = build(Path(name))
        for number in range(ROUNDS):
            print(_measure(binaries, Path(name) / f"{number}.log"), flush=True)


def _measure(binaries: Binaries, log: Path) -> str:
    port, control = free_port(), ["--socket", str(log.with_suffix(".sock"))]
    launcher = str(binaries.launcher)
    run = [launcher, "run", *control, "--kept-connections", "move", "--"]
    server = [str(binaries.server["v1"]), f"127.0.0.1:{port}"]
    with started([*run, *server], port, log), ExitStack() as stack:
        kept = [
            stack.enter_context(socket.create_connection(("127.0.0.1", port), timeout=20))
            for _ in range(CONNECTIONS)
        ]
        kept = [each for each in kept if _stays_open(each)]
        for verb, argument in (("upgrade", "--hold"), ("weight", "100")):
            subprocess.run([launcher, verb, *control, argument], check=True, capture_output=True)
        began = time.monotonic()
        for _ in range(MAX_REQUESTS):
            time.sleep(PAUSE_SECONDS)
            if not (kept := [each for each in kept if _stays_open(each)]):
                break
        seconds = time.monotonic() - began
        stack.close()
        report = _report(log)
    stops, stopped_ms = int(report["stops"]), float(report["stoppedMs"])
    return (
        f"{report['moved']} connections moved in {seconds:.1f} s, with {stops} stops of "
        f"{stopped_ms / stops:.1f} ms on average and at most {float(report['longestStopMs']):.1f} "
        f"ms: {stopped_ms / seconds / 10:.1f} % of the time (load average {os.getloadavg()[0]:.1f})"
    )


def _stays_open(connection: socket.socket) -> bool:
    """Sends one request, and closes the connection if the response asks for that."""
    connection.sendall(b"GET / HTTP/1.1\r\nHost: bench\r\n\r\n")
    is_asked = b"Connection: close" in connection.recv(4096)
    if is_asked:
        connection.close()
    return not is_asked


def _report(log: Path) -> dict[str, str]:
    """The launcher writes it when it relays no connection any more."""
    for _ in range(100):
        for line in log.read_text().splitlines():
            if '"moved connections"' in line:
                return dict(json.loads(line))
        time.sleep(0.1)
    raise TimeoutError(f"the launcher reported no moved connections: {log.read_text()}")


if __name__ == "__main__":
    main()
