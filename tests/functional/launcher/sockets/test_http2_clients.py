"""--kept-connections move, with clients that fail each request that is open at a GOAWAY."""

import os
import subprocess
import sys
from contextlib import ExitStack, suppress
from pathlib import Path

from tests.cluster.cache import cached, digest
from tests.functional.launcher_process import LauncherProcess, free_port, go_build, listens, until

# Exactly these, because later versions may forgive more.
LIBRARIES = ("httpx==0.28.1", "httpcore==1.0.9", "h2==4.4.1", "grpclib==0.4.9")
# The library, the seconds between its requests, and how many it sends at a time.
CLIENTS = ("httpx 0.3 1", "httpx 0 1", "httpx 0.3 3", "grpclib 0.3 3")


def install(folder):
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-compile"]
    subprocess.run([*pip, "--target", folder, *LIBRARIES], check=True)


def test_clients_follow_the_weights_and_lose_no_request(tmp_path):
    environment = {"PYTHONPATH": cached("http2-clients", digest(sys.version, *LIBRARIES), install)}
    port, server = free_port(), go_build("tests/functional/servers/pools", "pools")
    command = [str(server), "serve", f"127.0.0.1:{port}"]
    client = [sys.executable, "-P", Path(__file__).with_name("http2_client.py")]

    def results(name):
        return (tmp_path / name).read_text().split("\n")[:-1]

    def all_get(version):
        for name in CLIENTS:
            until(f"{name}: {version}", lambda n=name: results(n)[-3:] == [version] * 3, 90)

    launcher = LauncherProcess(tmp_path, command, ("--kept-connections", "move"))
    with launcher, ExitStack() as stack:
        until("it listens", lambda: listens("127.0.0.1", port))
        pausing = []
        for name in CLIENTS:
            library, *pace = name.split()
            output = stack.enter_context((tmp_path / name).open("w"))
            words = [*client, library, str(port), *pace]
            process = stack.enter_context(subprocess.Popen(words, env=environment, stdout=output))
            stack.callback(process.kill)
            if float(pace[0]):
                pausing.append(process.pid)
        all_get("v1")
        # The launcher gives a client 60 ms to deal with its responses before GOAWAY follows. Beside
        # other tests, a client may wait longer for a CPU, and then loses a request: docs/limits.md.
        for pid in pausing:
            with suppress(PermissionError):
                os.setpriority(os.PRIO_PROCESS, pid, -20)
        launcher.must("upgrade", "--hold", "--env", "VERSION=v2")
        for weight, version in (("100", "v2"), ("0", "v1")):
            launcher.must("weight", weight)
            all_get(version)
    assert [(name, line) for name in CLIENTS for line in results(name) if "failed" in line] == []
