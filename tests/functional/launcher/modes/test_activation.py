"""Activation mode: the launcher opens the sockets, and the app inherits them."""

import socket
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.functional.launcher.modes.activated_server import activated
from tests.functional.launcher_process import Load, free_port, launcher_binary, until

UPGRADES = 5


def asked_at(path: Path) -> str:
    """The answer to one request on a Unix socket."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(20)
        connection.connect(str(path))
        connection.sendall(b"GET / HTTP/1.1\r\n\r\n")
        return connection.makefile().read().split()[-1]


def test_no_request_fails_during_upgrades(tmp_path: Path) -> None:
    with activated(tmp_path) as launcher:
        load = Load(f"http://127.0.0.1:{launcher.port}/")
        for number in range(UPGRADES):
            launcher.upgraded("--env", f"VERSION=v{number}")
        report = load.stop()
        assert launcher.status()["mode"] == "activation"
    print(report)
    assert report["failed"] == 0, report
    assert f"v{UPGRADES - 1}" in report["versions"]


def test_app_inherits_its_sockets_as_from_systemd(tmp_path: Path) -> None:
    port = free_port()
    second = ("--listen", f"tcp://127.0.0.1:{port}")
    stale = {"LISTEN_PID": "1", "NOTIFY_SOCKET": "/of/the/launcher"}
    stale |= {"WATCHDOG_PID": "1", "WATCHDOG_USEC": "5"}
    with activated(tmp_path, *second, **stale) as launcher:
        given = launcher.given()
        (pid,) = launcher.pids()
    env = given["env"]
    assert [(d["name"], d["flags"], d["blocks"]) for d in given["given"]] == [
        ("http", 0, True),
        ("tcp", 0, True),
    ]
    assert env["LISTEN_PID"] == str(pid)
    assert env["NOTIFY_SOCKET"].startswith("@")
    assert "WATCHDOG_USEC" not in env
    assert int(env["FDSTORE"]) > 0


def test_unix_path_leads_to_the_serving_version(tmp_path: Path) -> None:
    path = tmp_path / "app.sock"
    with socket.socket(socket.AF_UNIX) as stale:
        stale.bind(str(path))
    with activated(tmp_path, "--listen", f"unix://{path}") as launcher:
        assert asked_at(path) == "v1"
        launcher.must("upgrade", "--hold", "--env", "VERSION=v2")
        assert asked_at(path) == "v1"
        launcher.must("promote")
        assert asked_at(path) == "v2"
        until("the old process ended", lambda: len(launcher.pids()) == 1)
        assert asked_at(path) == "v2"
        launcher.kill_descendant(*launcher.pids())
        until("the restart", lambda: launcher.restarts() == 1)
        until("it answers again", lambda: path.is_socket() and asked_at(path) == "v2")
    assert not path.exists()


def test_datagrams_go_to_the_serving_version(tmp_path: Path) -> None:
    port = free_port()

    def answer() -> str:
        """From a new source port: the launcher remembers flows."""
        client = clients.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        client.settimeout(20)
        client.sendto(b"?", ("127.0.0.1", port))
        return client.recv(100).decode()

    listen = f"dns=udp://127.0.0.1:{port}"
    with ExitStack() as clients, activated(tmp_path, "--listen", listen) as launcher:
        assert launcher.names() == ["http", "dns"]
        assert answer() == "v1"
        launcher.must("upgrade", "--hold", "--env", "VERSION=v2")
        assert {answer() for _ in range(20)} == {"v1"}
        launcher.must("promote")
        assert {answer() for _ in range(20)} == {"v2"}
        until("the old process ended", lambda: len(launcher.pids()) == 1)
        assert {answer() for _ in range(20)} == {"v2"}


def test_path_on_which_another_process_listens_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "app.sock"
    with socket.socket(socket.AF_UNIX) as other:
        other.bind(str(path))
        other.listen()
        options = ["run", "--mode", "activation", "--listen", f"unix://{path}", "--", "true"]
        answer = subprocess.run(
            [str(launcher_binary()), *options], capture_output=True, text=True, check=False
        )
    assert answer.returncode == 126
    assert f"cannot listen on unix:{path}: another process does" in answer.stderr


def test_connections_wait_until_the_app_has_started(tmp_path: Path) -> None:
    with activated(tmp_path, BEHAVIOUR="late") as launcher:
        assert launcher.get("/") == "v1"


@pytest.mark.parametrize(
    ("behaviour", "reason"), [("mute", "NotReady"), ("refuses", "ProcessExited")]
)
def test_version_that_does_not_become_ready_is_rolled_back(
    behaviour: str, reason: str, tmp_path: Path
) -> None:
    with activated(tmp_path) as launcher:
        launcher.get("/store?state=one")
        load = Load(f"http://127.0.0.1:{launcher.port}/")
        timeout = "1s" if reason == "NotReady" else "30s"
        options = [
            "--ready-timeout",
            timeout,
            "--env",
            f"BEHAVIOUR={behaviour}",
            "--env",
            "VERSION=v2",
        ]
        answer = launcher.call("upgrade", *options)
        report = load.stop()
        status = launcher.status()
        assert launcher.serving()["stored"] == 1
        # The refused version shared the stored descriptors, and must not have changed them.
        launcher.upgraded()
        assert [d["text"] for d in launcher.given()["given"]] == ["", "one"]
    assert answer.returncode != 0
    assert status["upgrade"]["reason"] == reason
    assert (report["failed"], set(report["versions"])) == (0, {"v1"}), report
    if behaviour == "mute":
        assert "READY=1" in status["upgrade"]["message"]


def test_app_may_extend_its_ready_timeout(tmp_path: Path) -> None:
    with activated(tmp_path) as launcher:
        launcher.upgraded("--ready-timeout", "6s", "--env", "BEHAVIOUR=late")


def test_app_without_ready_1_is_ready_when_a_probe_succeeds(tmp_path: Path) -> None:
    with activated(tmp_path, "--ready", "probe", BEHAVIOUR="mute") as launcher:
        probe = f"http://127.0.0.1:{launcher.port}/"
        launcher.upgraded("--probe", probe, "--env", "VERSION=v2")
        assert launcher.get("/") == "v2"


def test_new_version_that_dies_in_the_rollback_window_is_rolled_back(tmp_path: Path) -> None:
    with activated(tmp_path) as launcher:
        launcher.must("upgrade", "--env", "VERSION=v2")
        _, new = launcher.pids()
        launcher.kill_descendant(new)
        until("the rollback", lambda: launcher.status()["upgrade"]["state"] == "rolledBack")
        assert launcher.get("/") == "v1"
