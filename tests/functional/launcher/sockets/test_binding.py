"""Unmodified servers that call bind and listen in an unusual way or order."""

import json
import socket
import sys
from pathlib import Path

import pytest

from tests.functional.launcher.odd import QUICK, reported, upgrade
from tests.functional.launcher_process import (
    LauncherProcess,
    Load,
    free_pair,
    free_port,
    listens,
    odd_server,
    started_bare,
    until,
    versions,
)


def test_connections_are_refused_until_the_app_listens(tmp_path: Path) -> None:
    port, go_on = free_port(), tmp_path / "go-on"
    with LauncherProcess(tmp_path, odd_server("binds_then_waits", port, go_on)) as launcher:
        until("a slot", lambda: bound_by(launcher, port))
        assert not listens("127.0.0.1", port)
        assert launcher.status()["generations"][0]["state"] == "starting"
        go_on.touch()
        until("it listens", lambda: listens("127.0.0.1", port))
        assert launcher.status()["generations"][0]["state"] == "serving"


def bound_by(launcher: LauncherProcess, port: int) -> bool:
    """Tries a second bind, because proc_net_tcp(5) does not list sockets that are only bound."""
    assert launcher.alive()
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return True
    return False


def test_second_bind_of_an_address_is_refused_until_the_first_socket_is_closed(
    tmp_path: Path,
) -> None:
    port, file = free_port(), tmp_path / "report"
    with LauncherProcess(
        tmp_path, odd_server("binds_address_twice", port, file), QUICK
    ) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port) and file.exists())
        assert json.loads(file.read_text()) == {"refused": "EADDRINUSE"}
        assert len(launcher.status()["generations"][0]["sockets"]) == 1
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}


def test_two_sockets_may_share_a_port_as_without_a_launcher(tmp_path: Path) -> None:
    file = tmp_path / "answers"
    command = odd_server("shares_ports", free_pair(), file)
    with started_bare(command):
        bare = reported(file)
    assert set(bare.values()) == {"admitted", "EADDRINUSE"}
    with LauncherProcess(tmp_path, command):
        assert reported(file) == bare


@pytest.mark.parametrize(
    "behaviour", ["binds_by_copied_descriptor", "binds_in_child", "binds_in_helper"]
)
def test_socket_bound_through_another_descriptor_is_not_handed_over(
    behaviour: str, tmp_path: Path
) -> None:
    port = free_port()
    with LauncherProcess(tmp_path, odd_server(behaviour, port), QUICK) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
        status = launcher.status()
        assert status["hotCapable"] is False
        assert f"cannot hand 127.0.0.1:{port} over" in status["reason"]


def test_signals_do_not_interrupt_bind_or_listen(tmp_path: Path) -> None:
    port, file = free_port(), tmp_path / "failures"
    with LauncherProcess(tmp_path, odd_server("binds_under_signals", port, file)):
        failures = json.loads(until("300 binds", lambda: file.exists() and file.read_text()))
        assert failures == {}


def test_repeated_bind_gets_the_same_answer(tmp_path: Path) -> None:
    port, file = free_pair(), tmp_path / "answers"
    with LauncherProcess(tmp_path, odd_server("repeats_bind", port, file), QUICK) as launcher:
        assert reported(file) == ["", "", "EINVAL"]
        upgrade(launcher)
        assert reported(file) == ["", "", "EINVAL"]
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}


def test_listener_registered_with_epoll_before_bind_is_handed_over(tmp_path: Path) -> None:
    port = free_port()
    with LauncherProcess(tmp_path, odd_server("registers_before_bind", port), QUICK) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
        load = Load(f"http://127.0.0.1:{port}/")
        upgrade(launcher)
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}
        report = load.stop()
        assert report["failed"] == 0, report
        assert launcher.status()["mode"] == "transparent"


def test_new_version_may_register_with_epoll_before_bind(tmp_path: Path) -> None:
    port = free_port()
    command = ["sh", "-c", f"exec {sys.executable} {SERVER} ${{BEHAVIOUR:-plain}} {port}"]
    with LauncherProcess(tmp_path, command, QUICK) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        launcher.must("upgrade", "--env", "BEHAVIOUR=registers_before_bind", "--env", "VERSION=v2")
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}


SERVER = odd_server("plain", 0)[1]


def test_time_of_listeners_and_outgoing_connections_is_printed(tmp_path: Path) -> None:
    """For comparison with and without a launcher; there is no limit."""
    port, file = free_port(), tmp_path / "costs"
    command = odd_server("measures_calls", port, file)
    with started_bare(command):
        bare = json.loads(until("the figures", lambda: file.exists() and file.read_text()))
    file.unlink()
    with LauncherProcess(tmp_path, command):
        launched = json.loads(until("the figures", lambda: file.exists() and file.read_text()))
    for what in bare:
        print(f"microseconds a {what}: {bare[what]} bare, {launched[what]} under the launcher")
