"""Unmodified servers with several listeners, or on unusual addresses."""

import json
import os
import socket
import sys
from pathlib import Path

import pytest

from tests.functional.launcher.odd import QUICK, reported, upgrade
from tests.functional.launcher.pod_network import pod_network
from tests.functional.launcher_process import (
    LauncherProcess,
    Load,
    free_pair,
    free_port,
    listens,
    odd_server,
    until,
    versions,
)


def addresses(launcher: LauncherProcess) -> set[str]:
    return {each["address"] for each in launcher.sockets()}


def test_wildcards_of_both_families_are_upgraded_together(tmp_path: Path) -> None:
    port = free_port()
    with LauncherProcess(tmp_path, odd_server("both_wildcard_addresses", port), QUICK) as launcher:
        until("both listen", lambda: listens("127.0.0.1", port) and listens("::1", port))
        assert addresses(launcher) == {f"0.0.0.0:{port}", f"[::]:{port}"}
        upgrade(launcher)
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}
        assert versions(f"http://[::1]:{port}/") == {"v2"}


@pytest.mark.parametrize(
    ("before", "after"), [("::", "0.0.0.0"), ("0.0.0.0", "::"), ("0.0.0.0", "127.0.0.1")]
)
def test_new_version_that_listens_on_an_overlapping_address_is_refused(
    before: str, after: str, tmp_path: Path
) -> None:
    """The kernel prefers the more specific address, and ignores the weights."""
    port = free_port()
    command, env = odd_server("listens_on_address", port), {"ADDRESS": before}
    with LauncherProcess(tmp_path, command, QUICK, env=env) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        load = Load(f"http://127.0.0.1:{port}/")
        change = ["--env", f"ADDRESS={after}", "--env", "VERSION=v2"]
        answer = launcher.call("upgrade", *change)
        assert "NotHotCapable" in answer.stderr, answer
        until("the new process ended", lambda: len(launcher.pids()) == 1)
        report = load.stop()
        assert (report["failed"], set(report["versions"])) == (0, {"v1"}), report
        launcher.must("upgrade", "--env", "VERSION=v3")  # the refused version left nothing behind
        assert versions(f"http://127.0.0.1:{port}/") == {"v3"}


def test_sockets_with_ephemeral_ports_are_not_handed_over(tmp_path: Path) -> None:
    port, file = free_port(), tmp_path / "report"
    with LauncherProcess(tmp_path, odd_server("other_sockets", port, file)) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        report = json.loads(file.read_text())
        assert report["udp"] == "x"
        assert report["port"] not in (0, port)
        assert addresses(launcher) == {f"127.0.0.1:{port}", f"unix:{file}.sock"}


@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
def test_port_chosen_by_the_kernel_is_not_required_of_the_next_version(
    host: str, tmp_path: Path
) -> None:
    port, file = free_pair(), tmp_path / "picked"
    command = odd_server("port_of_the_kernels_choice", port, file)
    with LauncherProcess(tmp_path, command, QUICK, env={"ADDRESS": host}) as launcher:
        until("both listen", lambda: len(addresses(launcher)) == 2)
        picked = {reported(file)}
        for version in ("v2", "v3"):
            upgrade(launcher, version)
            picked.add(reported(file))
            assert versions(f"http://127.0.0.1:{port}/") == {version}
        assert len(picked) == 3


def test_port_bound_after_the_start_is_handed_over(tmp_path: Path) -> None:
    port, file = free_pair(), tmp_path / "go-on"
    with LauncherProcess(
        tmp_path, odd_server("binds_second_port_later", port, file), QUICK
    ) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        file.touch()
        until("the second port", lambda: listens("127.0.0.1", port + 1))
        file.unlink()  # the new process is not ready before both are there
        answer = launcher.call("upgrade", "--ready-timeout", "5s")
        assert f"NotReady: the new process did not listen on 127.0.0.1:{port + 1}" in answer.stderr
        file.touch()
        upgrade(launcher)
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}
        assert versions(f"http://127.0.0.1:{port + 1}/") == {"v2"}


def test_port_on_several_addresses_is_handed_over_on_each(tmp_path: Path) -> None:
    port = free_pair()
    hosts = ("127.0.0.1", "127.0.0.2", "[::1]")
    with LauncherProcess(tmp_path, odd_server("several_addresses", port), QUICK) as launcher:
        until("all listen", lambda: addresses(launcher) == {f"{host}:{port}" for host in hosts})
        upgrade(launcher)
        for host in hosts:
            assert versions(f"http://{host}:{port}/") == {"v2"}


def test_outgoing_connection_from_a_chosen_port_is_no_listener(tmp_path: Path) -> None:
    port, file = free_pair(), tmp_path / "go"
    with LauncherProcess(
        tmp_path, odd_server("connects_from_chosen_port", port, file), QUICK
    ) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        file.write_text("")
        until("the end of its call", lambda: file.read_text() == '"x"')
        upgrade(launcher)  # the app has two listeners, not three
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}


def test_second_port_is_handed_over(tmp_path: Path) -> None:
    port, file = free_pair(), tmp_path / "taken"
    with LauncherProcess(tmp_path, odd_server("second_port", port, file), QUICK) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        upgrade(launcher)
        assert json.loads(file.read_text()) == ""
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}
        assert versions(f"http://127.0.0.1:{port + 1}/") == {"v2"}


def test_excluded_port_is_not_handed_over(tmp_path: Path) -> None:
    port, file = free_pair(), tmp_path / "taken"
    options = [*QUICK, "--exclude", f"1-2,127.0.0.1:{port + 1}"]
    with LauncherProcess(tmp_path, odd_server("second_port", port, file), options) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        assert addresses(launcher) == {f"127.0.0.1:{port}"}
        assert versions(f"http://127.0.0.1:{port + 1}/") == {"v1"}
        launcher.must("upgrade", "--env", "VERSION=v2", "--hold")
        assert json.loads(file.read_text()) == "EADDRINUSE"  # the old process has it
        assert versions(f"http://127.0.0.1:{port + 1}/") == {"v1"}
        launcher.must("promote")
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can make a network namespace")
@pod_network()
def test_mptcp_listener_becomes_a_plain_tcp_one(tmp_path: Path) -> None:
    # Some kernels have it off by default. The setting holds only for the test's own namespace.
    Path("/proc/sys/net/mptcp/enabled").write_text("1")
    port = free_port()
    script = (
        "import socket\n"
        "s = socket.socket(socket.AF_INET, socket.SOCK_STREAM, 262)\n"  # IPPROTO_MPTCP
        f"s.bind(('127.0.0.1', {port})); s.listen()\n"
        "while True:\n"
        " c = s.accept()[0]; c.recv(999)\n"
        " c.sendall(b'HTTP/1.0 200 OK\\r\\n\\r\\n%d\\n' % c.getsockopt(socket.SOL_SOCKET, 38))\n"
        " c.close()\n"  # 38: SO_PROTOCOL
    )
    with LauncherProcess(tmp_path, [sys.executable, "-c", script]) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        assert addresses(launcher) == {f"127.0.0.1:{port}"}
        assert versions(f"http://127.0.0.1:{port}/") == {str(socket.IPPROTO_TCP)}
        said = f'"event":"plain TCP instead of Multipath TCP","address":"127.0.0.1:{port}"'
        until("the log says so", lambda: said in launcher.log.read_text())
