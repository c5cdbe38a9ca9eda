"""Socket options: a handed-over listener has those that the app sets."""

import socket
from pathlib import Path
from typing import Any

import pytest

from tests.functional.launcher.odd import QUICK, reported, slots, upgrade
from tests.functional.launcher_process import (
    FILTERED,
    LauncherProcess,
    free_pair,
    free_port,
    listens,
    odd_server,
    started_bare,
    until,
    versions,
)


@pytest.mark.parametrize("under", [[], FILTERED], ids=["copied", "traced"])
@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
def test_handed_over_listener_has_the_socket_options_of_the_app(
    host: str, under: list[str], tmp_path: Path
) -> None:
    """Options set before bind, between bind and listen, and after listen.

    The launcher reads them from a copy of the app's socket. Under a seccomp profile it traces the
    app to get the copy.
    """
    port, file = free_port(host), tmp_path / "options"
    env = {"HOST6": "yes"} if host == "::1" else {}
    command = [
        "env",
        *(f"{k}={v}" for k, v in env.items()),
        *odd_server("sets_options", port, file),
    ]
    with started_bare(command):
        bare = reported(file)
    with LauncherProcess(tmp_path, command, QUICK, under=under) as launcher:
        assert reported(file) == bare
        upgrade(launcher)
        assert reported(file) == bare


def test_listener_stays_bound_to_its_interface(tmp_path: Path) -> None:
    port, file = free_port(), tmp_path / "interface"
    with LauncherProcess(tmp_path, odd_server("one_interface", port, file), QUICK) as launcher:
        assert reported(file).rstrip("\0") == "lo"
        upgrade(launcher)
        assert reported(file).rstrip("\0") == "lo"
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}


def test_listener_with_an_option_that_cannot_be_copied_is_not_handed_over(tmp_path: Path) -> None:
    port, file = free_port(), tmp_path / "filter"
    with LauncherProcess(tmp_path, odd_server("attaches_filter", port, file), QUICK) as launcher:
        assert reported(file) == "v1"  # the app found its filter on the listening socket
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
        status = launcher.status()
        assert not status["hotCapable"]
        assert f"127.0.0.1:{port}" in status["reason"]
        assert "SO_ATTACH_FILTER" in status["reason"]


@pytest.mark.parametrize(
    ("behaviour", "why"),
    [("locks_its_filter", "SO_LOCK_FILTER"), ("selects_its_interface_late", 'interface "lo"')],
)
def test_app_that_changes_the_group_of_its_listener_is_not_upgraded(
    behaviour: str, why: str, tmp_path: Path
) -> None:
    """The kernel would lead its users to a new version at once, or to nobody."""
    port, file = free_port(), tmp_path / "done"
    with LauncherProcess(tmp_path, odd_server(behaviour, port, file), QUICK) as launcher:
        assert reported(file) == "v1"
        status = launcher.status()
        assert not status["hotCapable"]
        assert why in status["reason"]
        assert "cannot upgrade hot" in launcher.call("upgrade", "--env", "VERSION=v2").stderr
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}


def test_reused_listener_has_no_filter_of_an_earlier_process(tmp_path: Path) -> None:
    port = free_port()
    with LauncherProcess(tmp_path, odd_server("refuses_all_as_v1", port), QUICK) as launcher:
        until("the server listens", lambda: launcher.states() == ["serving"])
        for version in ("v2", "v3"):  # the last one could get the socket of the first
            upgrade(launcher, version)
            until("the old process ended", lambda: len(launcher.pids()) == 1)
            assert versions(f"http://127.0.0.1:{port}/") == {version}


def test_socket_options_are_kept_after_a_failed_bind(tmp_path: Path) -> None:
    port = free_pair()
    with socket.socket(socket.AF_INET6) as taken:
        taken.bind(("::", port + 1))
        with LauncherProcess(
            tmp_path, odd_server("retries_bind_on_next_port", port), QUICK
        ) as launcher:
            until("it listens", lambda: listens("::1", port))
            assert not listens("127.0.0.1", port)
            upgrade(launcher)
            assert not listens("127.0.0.1", port)
            assert versions(f"http://[::1]:{port}/") == {"v2"}


@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
def test_reused_listener_has_no_option_of_an_earlier_process(host: str, tmp_path: Path) -> None:
    port, file = free_port(host), tmp_path / "options"
    env = {"HOST6": "yes"} if host == "::1" else {}
    names = [f"{k}={v}" for k, v in env.items()]
    command = odd_server("sets_options", port, file)
    with started_bare(["env", *names, "PLAIN=yes", *command]):
        plain = reported(file)
    with LauncherProcess(tmp_path, ["env", *names, *command], QUICK) as launcher:
        assert reported(file) != plain
        for _ in range(2):  # the second one gets the socket of the first process
            launcher.must("upgrade", "--env", "PLAIN=yes")
            assert without_clamp(reported(file)) == without_clamp(plain)
            until("the old process ended", lambda: len(launcher.pids()) == 1)
        assert slots(launcher) == [0]


def test_reused_listener_does_not_report_that_it_listens_before_listen(tmp_path: Path) -> None:
    port, file = free_port(), tmp_path / "asked"
    with LauncherProcess(
        tmp_path, odd_server("listens_if_not_listening", port, file), QUICK
    ) as launcher:
        assert reported(file) == [0, 1]
        for _ in range(2):  # the second one gets the socket of the first process
            upgrade(launcher)
            assert reported(file) == [0, 1]
            until("the old process ended", lambda: len(launcher.pids()) == 1)
        assert slots(launcher) == [0]
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}


def test_server_that_disables_reuseport_is_upgraded(tmp_path: Path) -> None:
    port = free_port()
    with LauncherProcess(tmp_path, odd_server("disables_reuseport", port), QUICK) as launcher:
        until("the server listens", lambda: listens("127.0.0.1", port))
        for version in ("v2", "v3"):
            upgrade(launcher, version)
            assert versions(f"http://127.0.0.1:{port}/") == {version}


def without_clamp(found: dict[str, Any]) -> dict[str, Any]:
    """Without TCP_WINDOW_CLAMP, which cannot be unset on a listening socket."""
    return {k: v for k, v in found.items() if k != f"IPPROTO_TCP {socket.TCP_WINDOW_CLAMP}"}


def test_reuseport_program_of_the_app_does_not_change_the_weights(tmp_path: Path) -> None:
    port = free_port()
    with LauncherProcess(
        tmp_path, odd_server("attaches_reuseport_program", port), QUICK
    ) as launcher:
        until("two listen", lambda: len(slots(launcher)) == 2)
        launcher.must("upgrade", "--env", "VERSION=v2", "--hold")
        until("two more", lambda: len(slots(launcher)) == 2)
        assert versions(f"http://127.0.0.1:{port}/", 60) == {"v1"}
        launcher.must("promote")
        assert versions(f"http://127.0.0.1:{port}/", 60) == {"v2"}
