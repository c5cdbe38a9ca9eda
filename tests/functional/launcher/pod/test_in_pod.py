"""In a pod the app starts also when the launcher cannot work: in mode plain, without upgrades."""

import errno as errors
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.functional.launcher.modes.activated_server import SERVER, activated
from tests.functional.launcher_process import (
    FILTERED,
    LauncherProcess,
    free_port,
    launcher_binary,
    listens,
    odd_server,
    until,
    versions,
)

POD = {"HOTUPGRADE_IMAGE": "app:1"}  # as the webhook sets it


@pytest.mark.parametrize(
    ("options", "names"),
    [
        (["--of-a-later-release", "5"], "--of-a-later-release"),
        (["--mode", "later"], 'mode "later"'),
        (["--mode", "signal", "--profile", "later"], "later"),
        (["--drain", "-1s"], "--drain"),
        (["--stop-signal", "FOO"], '"FOO"'),
        (["--listen", "tcp://localhost:8080"], "--listen"),
    ],
)
def test_app_runs_in_mode_plain_when_an_option_is_invalid(
    options: list[str], names: str, tmp_path: Path
) -> None:
    port = free_port()
    options = [*options, "--on-exit", "exit"]
    with LauncherProcess(tmp_path, odd_server("plain", port), options, env=POD) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
        status = launcher.status()
        assert (status["mode"], status["hotCapable"]) == ("plain", False)
        assert names in status["reason"]
        assert "cannot upgrade hot" in launcher.call("upgrade").stderr
        launcher.kill_descendant(launcher.pids()[0])
        assert launcher.process.wait(15) == 137  # the valid options apply


@pytest.mark.parametrize(
    ("address", "names"),
    [
        ("tcp://localhost:8080", "--listen"),  # invalid
        ("other=unix:///proc/0/app.sock", "its socket other: "),  # cannot be opened
        (
            "other=tcp://192.0.2.1:8080",  # RFC 5737: no host has it
            "cannot assign requested address",
        ),
    ],
)
def test_app_inherits_the_other_sockets_when_one_cannot_be_opened(
    address: str, names: str, tmp_path: Path
) -> None:
    """The app would not start without its sockets."""
    with activated(tmp_path, "--listen", address, **POD) as launcher:
        assert launcher.names() == ["http"]
        status = launcher.status()
        assert (status["mode"], status["hotCapable"]) == ("plain", False)
        assert names in status["reason"]
        (pid,) = launcher.pids()
        launcher.kill_descendant(pid)
        until("the restart", lambda: launcher.restarts() == 1 and launcher.pids())
        assert launcher.names() == ["http"]


@pytest.mark.parametrize(
    ("errno", "says"), [(0, "does not go by it"), (errors.ENOPROTOOPT, "protocol not available")]
)
@pytest.mark.parametrize("mode", ["transparent", "activation"])
def test_app_runs_in_mode_plain_when_the_kernel_cannot_steer_connections(
    mode: str, errno: int, says: str, tmp_path: Path
) -> None:
    """A new version would get users before its probe succeeds."""
    port = free_port()
    under = [*FILTERED, "--steering", str(errno)]
    command, options = odd_server("plain", port), ["--mode", mode]
    if mode == "activation":
        options += ["--listen", f"http=tcp://127.0.0.1:{port}"]
        command = [sys.executable, SERVER]
    with LauncherProcess(tmp_path, command, options, POD, under) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
        status = launcher.status()
        assert (status["mode"], status["hotCapable"]) == ("plain", False)
        assert says in status["reason"]


@pytest.mark.parametrize(("env", "code"), [(POD, 9), ({}, 1)])
def test_app_runs_without_the_launchers_socket_only_in_a_pod(
    env: dict[str, str], code: int
) -> None:
    """In a pod the agent reports the problem. Elsewhere the launcher exits with an error."""
    options = ["--socket", "/proc/0/socket", "--on-exit", "exit"]
    run = [str(launcher_binary()), "run", *options, "--", "sh", "-c", "exit 9"]
    answer = subprocess.run(run, capture_output=True, env=os.environ | env, timeout=20, check=False)
    assert answer.returncode == code, answer.stderr
