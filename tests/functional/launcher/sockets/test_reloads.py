"""Servers that close, replace or add listeners while they run."""

import signal
import socket
import time
from pathlib import Path

import pytest

from tests.functional.launcher.odd import QUICK, read, reported, state_of, upgrade
from tests.functional.launcher_process import (
    LauncherProcess,
    free_pair,
    free_port,
    listens,
    odd_server,
    until,
    versions,
)
from tests.third_party.installed import installed

CLIENT = "127.0.0.9"  # no other client has this address
RELOADS = 3


def test_closed_port_refuses_connections_and_is_not_required_of_the_next_version(
    tmp_path: Path,
) -> None:
    port, file = free_pair(), tmp_path / "go-on"
    with LauncherProcess(tmp_path, odd_server("closes_second_port", port, file), QUICK) as launcher:
        until("both listen", lambda: listens("127.0.0.1", port) and listens("127.0.0.1", port + 1))
        file.touch()
        until("it refuses", lambda: not listens("127.0.0.1", port + 1))
        launcher.status()  # waits for the lock under which the socket is shut down, and then closed
        file.touch()
        assert read(tmp_path / "events") == []
        launcher.must("upgrade", "--env", "VERSION=v2", "--env", "DROPPED=1")
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}


def test_server_whose_first_thread_ended_is_upgraded(tmp_path: Path) -> None:
    port = free_port()
    with LauncherProcess(tmp_path, odd_server("ends_first_thread", port), QUICK) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        pid = launcher.pids()[0]
        until("its first thread has ended", lambda: state_of(pid) == "Z")
        time.sleep(1)  # the launcher checks several times whether a process has the listener
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
        upgrade(launcher)
        until("the old process ended", lambda: len(launcher.pids()) == 1)
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}


def test_server_that_replaces_its_listener_sees_the_clients_address(tmp_path: Path) -> None:
    port, file = free_port(), tmp_path / "report"
    with LauncherProcess(tmp_path, odd_server("replaces_listener", port, file)) as launcher:
        pid = int(reported(file))
        for _ in range(RELOADS):
            launcher.kill_descendant(pid, signal.SIGHUP)
            for _ in range(50):
                source = (CLIENT, 0)
                with socket.create_connection(("127.0.0.1", port), 10, source) as client:
                    client.sendall(b"GET /")
                    assert client.recv(999).decode() == CLIENT


def test_socket_named_after_its_process_belongs_to_that_process(tmp_path: Path) -> None:
    port, file = free_port(), tmp_path / "report"

    def own_sockets() -> list[str]:
        return [path.name for path in tmp_path.glob("diagnostic-*")]

    with LauncherProcess(
        tmp_path, odd_server("socket_named_after_process", port, file), QUICK
    ) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        upgrade(launcher)
        until("the old process ended", lambda: len(launcher.pids()) == 1)
        assert own_sockets() == [f"diagnostic-{launcher.pids()[0]}-socket"]
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}


@pytest.mark.parametrize("behaviour", ["removes_its_path", "random_paths"])
def test_temporary_path_is_not_required_of_the_next_version(behaviour: str, tmp_path: Path) -> None:
    port = free_port()
    command = odd_server(behaviour, port, tmp_path / "known")
    with LauncherProcess(tmp_path, command, QUICK) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        upgrade(launcher)
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}


@pytest.mark.parametrize("verb", ["rollback", "promote"])
def test_files_of_the_serving_process_are_kept(verb: str, tmp_path: Path) -> None:
    port, file = free_port(), tmp_path / "report"

    def reaches(version: str) -> bool:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as client:
            client.sendto(b"to ", str(tmp_path / "log.sock"))
        return bool(reported(file) == f"to {version}")

    with LauncherProcess(tmp_path, odd_server("keeps_files", port, file), QUICK) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        launcher.must("upgrade", "--hold", "--env", "VERSION=v2")
        assert reaches("v1")
        sockets = launcher.status()["generations"][0]["sockets"]
        named = [each["address"] for each in sockets if each.get("unixDatagram")]
        assert named == [f"unix:{tmp_path}/log.sock"]
        if verb == "promote":
            launcher.must("weight", "100")
        launcher.must(verb)
        until("one process is left", lambda: len(launcher.pids()) == 1)
        own = tmp_path / "server.pid"
        pid = str(launcher.pids()[0])
        until("the pid file names it", lambda: own.exists() and own.read_text() == pid)
        assert reaches("v2" if verb == "promote" else "v1")
        assert (tmp_path / "ready").exists()
    assert not {"log.sock", "ready"} & {path.name for path in tmp_path.iterdir()}


def test_debugger_port_opened_at_runtime_is_not_required_of_the_next_version(
    tmp_path: Path,
) -> None:
    port = free_port()
    answers = "require('http').createServer((_, answer) => answer.end(process.env.VERSION + '\\n'))"
    command = [installed("node"), "-e", f"{answers}.listen({port}, '127.0.0.1')"]
    with LauncherProcess(tmp_path, command, QUICK, env={"VERSION": "v1"}) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        launcher.kill_descendant(launcher.pids()[0], signal.SIGUSR1)
        until("the debugger's port", lambda: "listening on ws" in launcher.log.read_text())
        upgrade(launcher)
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}
