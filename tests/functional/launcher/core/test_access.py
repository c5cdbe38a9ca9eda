"""Who may send commands to the launcher, and who may only read its status."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.functional.launcher.other_users import AS_NOBODY, launcher_of_nobody
from tests.functional.launcher_process import (
    LauncherProcess,
    free_port,
    go_server,
    launcher_binary,
    listens,
    odd_server,
    until,
)

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can be another user")

HIDES_OTHERS = "mount -t proc -o hidepid=2 proc /proc"
SENDS_START = """\
import os, socket, sys, time
path, answer = sys.argv[1:]
peer = socket.socket(socket.AF_UNIX)
while peer.connect_ex(path):
    time.sleep(0.05)
peer.sendall(b'{"command": "start", "upgrade": "mine"}\\n')
line = peer.makefile().readline()
with open(answer + ".partial", "w") as file:
    file.write(line)
os.rename(answer + ".partial", answer)
time.sleep(60)
"""


@needs_root
def test_other_users_may_read_the_status_and_command_only_with_peer_uid(folder: Path) -> None:
    port, nobody = free_port(), 65534
    binary = shutil.copy(launcher_binary(), folder / "launcher")

    def as_nobody(verb: str) -> subprocess.CompletedProcess[str]:
        command = [str(binary), verb, "--socket", str(folder / "launcher.sock")]
        return subprocess.run(
            command, capture_output=True, text=True, timeout=20, check=False, user=nobody
        )

    for options, code in (([], 1), (["--peer-uid", f"4711,{nobody}"], 0)):
        with LauncherProcess(folder, odd_server("plain", port), options) as launcher:
            until("it listens", lambda: listens("127.0.0.1", port))
            assert as_nobody("status").returncode == 0
            answer = as_nobody("upgrade")
            assert answer.returncode == code
            assert code == 0 or "UID 65534 may not; --peer-uid" in answer.stderr
            assert len(launcher.pids()) == 2 - code


def test_app_may_not_command_its_launcher(tmp_path: Path) -> None:
    answer = tmp_path / "answer"
    command = [sys.executable, "-c", SENDS_START, str(tmp_path / "launcher.sock"), str(answer)]
    with LauncherProcess(tmp_path, command) as launcher:
        until("the answer", answer.exists)
        error = json.loads(answer.read_text())["error"]
        assert error["code"] == "Refused"
        assert "may not command" in error["message"]
        assert "upgrade" not in launcher.status()


@needs_root
def test_launchers_user_may_command_it_where_proc_hides_processes(folder: Path) -> None:
    port = free_port()
    server = str(shutil.copy(go_server("v1"), folder / "server"))
    with launcher_of_nobody(folder, [server, f"127.0.0.1:{port}"], HIDES_OTHERS) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        upgrade = [str(folder / "launcher"), "upgrade", "--socket", str(launcher.socket)]
        subprocess.run([*AS_NOBODY, *upgrade], check=True)


@needs_root
def test_app_hidden_by_proc_may_not_command_its_launcher(folder: Path) -> None:
    hides = "import ctypes\nctypes.CDLL(None).prctl(4, 0, 0, 0, 0)  # PR_SET_DUMPABLE\n"
    answer = folder / "answer"
    command = [
        "/usr/bin/python3",
        "-c",
        hides + SENDS_START,
        str(folder / "launcher.sock"),
        str(answer),
    ]
    with launcher_of_nobody(folder, command, HIDES_OTHERS):
        until("the answer", answer.exists)
        assert "may not command" in json.loads(answer.read_text())["error"]["message"]
