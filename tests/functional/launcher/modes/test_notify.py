"""Activation mode: what the app reports by sd_notify(3), and what the launcher does then."""

import http.client
import os
import socket
import subprocess
from contextlib import suppress
from pathlib import Path
from urllib.parse import quote

import pytest

from tests.functional.launcher.modes.activated_server import activated
from tests.functional.launcher_process import launcher_binary, until


def test_status_has_the_text_that_the_app_reports(tmp_path: Path) -> None:
    with activated(tmp_path) as launcher:
        assert launcher.serving()["says"] == "v1 serves"
        launcher.notify("STATUS=17 users")
        assert launcher.serving()["says"] == "17 users"
        assert "17 users" in launcher.must("status")


@pytest.mark.parametrize("how", ["trigger", "missed"])
def test_watchdog_aborts_and_restarts_the_app(how: str, tmp_path: Path) -> None:
    with activated(tmp_path, "--watchdog", "30s") as launcher:
        assert launcher.given()["env"]["WATCHDOG_USEC"] == "30000000"
        text = "WATCHDOG=trigger" if how == "trigger" else "WATCHDOG_USEC=100000\nWATCHDOG=1"
        # The app may end before it answers.
        with suppress(http.client.RemoteDisconnected, ConnectionResetError):
            launcher.get(f"/notify?{quote(text)}")
        until("the restart", lambda: launcher.restarts() == 1)
        assert launcher.status()["generations"][0]["exit"] == "signal SIGABRT"
        assert launcher.get("/") == "v1"


def test_upgrade_waits_for_a_reload_and_is_refused_when_that_takes_too_long(tmp_path: Path) -> None:
    with activated(tmp_path) as launcher:
        launcher.notify("RELOADING=1\nMONOTONIC_USEC=5")
        assert launcher.serving()["reloading"]
        answer = launcher.call("upgrade", "--env", "VERSION=v2")
        assert answer.returncode == 1 and "RELOADING=1" in answer.stderr, answer
        command = [str(launcher_binary()), "upgrade", "--socket", str(launcher.socket)]
        with subprocess.Popen([*command, "--env", "VERSION=v2"]) as waiting:
            launcher.notify("READY=1")
            assert waiting.wait(20) == 0
        assert "reloading" not in launcher.serving()
        assert launcher.get("/") == "v2"


def test_next_launcher_kills_an_app_that_ignores_the_watchdogs_signal(tmp_path: Path) -> None:
    with activated(tmp_path, "--watchdog", "30s", "--drain", "3s", BEHAVIOUR="hard") as launcher:
        launcher.notify("WATCHDOG=trigger")
        launcher.must("reexec", str(launcher_binary()))
        assert launcher.get("/") == "v1"
        until("the restart", lambda: launcher.restarts() == 1)
        assert launcher.status()["generations"][0]["exit"] == "signal SIGKILL"


def test_launcher_follows_the_main_process_that_the_app_reports(tmp_path: Path) -> None:
    with activated(tmp_path) as launcher:
        (before,) = launcher.pids()
        launcher.get("/main")
        until("another main process", lambda: launcher.pids() != [before])
        assert launcher.get("/") == "v1"
        assert launcher.restarts() == 0
        launcher.kill_descendant(*launcher.pids())
        until("the restart", lambda: launcher.restarts() == 1)


@pytest.mark.parametrize("then", ["", "MAINPID={pid}"], ids=["no message", "names itself again"])
def test_app_gets_its_stop_signal_after_its_next_main_process_failed(
    then: str, tmp_path: Path
) -> None:
    with activated(tmp_path) as launcher:
        launcher.get("/fails")
        launcher.notify(then.format(pid=launcher.pids()[0]) or "STATUS=it failed")
        launcher.process.terminate()
        assert launcher.process.wait(15) == 0


def test_messages_of_other_processes_are_ignored(tmp_path: Path) -> None:
    with activated(tmp_path) as launcher:
        name = launcher.given()["env"]["NOTIFY_SOCKET"]
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as stranger:
            stranger.connect("\0" + name.removeprefix("@"))
            stranger.send(b"STATUS=mine now\nWATCHDOG=trigger")
        assert launcher.get("/barrier") == "received"
        assert launcher.serving()["says"] == "v1 serves"
        assert f"process {os.getpid()} is none of this generation's" in launcher.log.read_text()
