"""Which process serves after the app crashes or exits, and when the launcher exits."""

import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from tests.functional.launcher.odd import answer_of, state_of
from tests.functional.launcher_process import (
    LauncherProcess,
    Load,
    free_port,
    launcher_binary,
    listens,
    odd_server,
    until,
    versions,
)


def test_new_connections_wait_until_a_killed_app_is_restarted(tmp_path: Path) -> None:
    port = free_port()
    with LauncherProcess(tmp_path, odd_server("plain", port)) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        pid = launcher.pids()[0]
        launcher.kill_descendant(pid)
        # A process may accept a connection while it is killed; that one is lost.
        until("its end", lambda: not Path(f"/proc/{pid}").exists())
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
        assert launcher.status()["restarts"] == 1


def crash_again(launcher: LauncherProcess) -> None:
    """Kills the app twice. The launcher then waits ten seconds before the next start."""

    def serving() -> list[int]:
        return [g["pid"] for g in launcher.generations() if g["state"] == "serving"]

    for _ in range(2):
        (pid,) = until("it serves", serving)
        launcher.kill_descendant(pid)
        until("its end", lambda pid=pid: pid not in launcher.pids())


def test_connections_are_refused_while_a_twice_crashed_app_waits_for_its_restart(
    tmp_path: Path,
) -> None:
    port = free_port()
    with LauncherProcess(tmp_path, odd_server("plain", port)) as launcher:
        crash_again(launcher)
        until("connections are refused", lambda: not listens("127.0.0.1", port))
        assert launcher.pids() == []
        assert launcher.process.poll() is None


@pytest.mark.parametrize("held", ["before", "after"])
def test_connections_end_when_the_app_crashed_twice_and_a_new_version_has_no_weight(
    held: str, tmp_path: Path
) -> None:
    port = free_port()
    with LauncherProcess(tmp_path, odd_server("plain", port)) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        if held == "after":
            crash_again(launcher)
        launcher.must("upgrade", "--env", "VERSION=v2", "--hold")
        if held == "before":
            crash_again(launcher)
        assert gets_no_answer(port)
        launcher.must("weight", "100")
        assert versions(f"http://127.0.0.1:{port}/") == {"v2"}


def gets_no_answer(port: int) -> bool:
    """The connection is closed at once, instead of waiting for the next process."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=8) as client:
            client.sendall(b"GET / HTTP/1.0\r\n\r\n")
            return client.recv(1024) == b""
    except ConnectionError:
        return True


def test_launcher_exits_at_the_second_crash_with_on_exit_restart_once(tmp_path: Path) -> None:
    """A kubelet then counts the restart, backs off, and stops a rollout."""
    port = free_port()
    options = ["--on-exit", "restart-once"]
    with LauncherProcess(tmp_path, odd_server("plain", port), options) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        launcher.kill_descendant(launcher.pids()[0])
        until("the restart", lambda: launcher.states() == ["exited", "serving"])
        launcher.kill_descendant(launcher.pids()[0])
        assert launcher.process.wait(15) == 128 + signal.SIGKILL


@pytest.mark.parametrize("moment", ["at first", "after an upgrade", "in an upgrade"])
def test_first_crash_in_a_pod_ends_the_launcher_unless_an_upgrade_is_under_way(moment, tmp_path):
    port = free_port()
    options = ["--on-exit", "restart-in-upgrade", "--rollback-window", "0s"]
    with LauncherProcess(tmp_path, odd_server("plain", port), options) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        if moment == "after an upgrade":
            launcher.must("upgrade", "--env", "VERSION=v2")
            until("the drain", lambda: launcher.states() == ["exited", "serving"])
        elif moment == "in an upgrade":
            launcher.must("upgrade", "--env", "VERSION=v2", "--hold")
        launcher.kill_descendant(launcher.pids()[0])
        if moment == "in an upgrade":
            until("the restart", lambda: launcher.states() == ["exited", "listening", "serving"])
            assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
        else:
            assert launcher.process.wait(15) == 128 + signal.SIGKILL


def test_helper_with_the_apps_socket_does_not_keep_the_container_of_a_pod_running(tmp_path):
    app = f"""import os, socket, time
listener = socket.create_server(("127.0.0.1", {free_port()}))
time.sleep(2 if os.fork() else 60)"""
    run = [launcher_binary(), "run", "--socket", tmp_path / "socket", "--ready-timeout", "1s"]
    run += ["--on-exit", "restart-in-upgrade", "--", sys.executable, "-c", app]
    env = os.environ | {"HOTUPGRADE_IMAGE": "web:1"}
    done = subprocess.run(run, env=env, capture_output=True, text=True, timeout=120, check=False)
    assert (done.returncode, "went to the background" in done.stderr) == (0, False)


@pytest.mark.parametrize("alone", [True, False])
def test_exit_status_0_ends_the_container_unless_a_new_version_is_held(
    alone: bool, tmp_path: Path
) -> None:
    """A preStop hook or the container's STOPSIGNAL may have stopped the app: the kubelet decides
    what happens next."""
    port = free_port()
    command = odd_server("finishes_requests", port, tmp_path / "report")
    with LauncherProcess(tmp_path, command, ["--on-exit", "restart-once"]) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        if not alone:
            launcher.must("upgrade", "--env", "VERSION=v2", "--hold")
        (first, *others) = launcher.pids()
        launcher.kill_descendant(first, signal.SIGTERM)
        if alone:
            assert launcher.process.wait(15) == 0
        else:
            until("it serves again", lambda: len({*launcher.pids()} - {first, *others}) == 1)
            assert versions(f"http://127.0.0.1:{port}/") == {"v1"}


def test_launcher_exits_at_the_second_crash_after_the_drain(tmp_path: Path) -> None:
    port = free_port()
    options = ["--on-exit", "restart-once", "--rollback-window", "0s", "--lame-duck", "5m"]
    with LauncherProcess(tmp_path, odd_server("plain", port), options) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        slow = socket.create_connection(("127.0.0.1", port), timeout=60)  # keeps v1 draining
        until("it is accepted", lambda: launcher.queued() == 0)
        launcher.must("upgrade", "--env", "VERSION=v2")
        until("the drain", lambda: launcher.states() == ["draining", "serving"])
        launcher.kill_descendant(launcher.pids()[1])
        until("the restart", lambda: launcher.states() == ["draining", "exited", "serving"])
        launcher.kill_descendant(launcher.pids()[-1])
        until("the second crash", lambda: launcher.status().get("restarts") == 2)
        slow.sendall(b"GET / HTTP/1.0\r\n\r\n")
        assert answer_of(slow) == "v1"
        assert launcher.process.wait(15) == 128 + signal.SIGKILL


@pytest.mark.parametrize(
    "behind", [[], ["sh", "-c", '"$@"; exit 3', "sh"]], ids=["alone", "script"]
)
def test_old_version_serves_while_the_crashed_new_one_writes_its_core_file(
    behind: list[str], tmp_path: Path
) -> None:
    port = free_port()
    command = [*behind, *odd_server("aborts_as_v2", port)]
    there = ["sh", "-c", f'ulimit -Sc unlimited; cd {tmp_path}; exec "$@"', "sh"]
    with LauncherProcess(tmp_path, command, under=there) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        launcher.must("upgrade", "--env", "VERSION=v2")
        with socket.create_connection(("127.0.0.1", port)) as last:
            last.sendall(b"x")
            assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
            upgrade = launcher.status()["upgrade"]
            assert (upgrade["state"], upgrade["reason"]) == ("rolledBack", "ProcessExited")
        until("its end", lambda: launcher.states() == ["serving", "exited"])


@pytest.mark.parametrize("weight", [0, 50])
def test_crash_with_on_exit_exit_leaves_the_users_to_a_new_version_with_weight(
    weight: int, tmp_path: Path
) -> None:
    """A held version without weight gets no users: it ends with the launcher."""
    port = free_port()
    options = ["--on-exit", "exit"]
    with LauncherProcess(tmp_path, odd_server("plain", port), options) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        launcher.must("upgrade", "--env", "VERSION=v2", "--hold")
        launcher.must("weight", str(weight))
        launcher.kill_descendant(launcher.pids()[0])
        if weight == 0:
            assert launcher.process.wait(15) == 128 + signal.SIGKILL
        else:
            until("it has all users", lambda: launcher.states() == ["exited", "serving"])
            assert launcher.status()["upgrade"]["state"] == "flipped"
            assert versions(f"http://127.0.0.1:{port}/") == {"v2"}


def test_crash_of_a_new_version_with_weight_gives_all_users_to_the_old_one(tmp_path: Path) -> None:
    port = free_port()
    with LauncherProcess(tmp_path, odd_server("plain", port)) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        launcher.must("upgrade", "--env", "VERSION=v2", "--hold")
        launcher.must("weight", "50")
        load = Load(f"http://127.0.0.1:{port}/")
        until("both serve", lambda: launcher.states() == ["serving", "serving"])
        launcher.kill_descendant(launcher.pids()[1])
        until("the rollback", lambda: launcher.status()["upgrade"]["state"] == "rolledBack")
        assert launcher.status()["upgrade"]["reason"] == "ProcessExited"
        assert versions(f"http://127.0.0.1:{port}/", 50) == {"v1"}
        report = load.stop()
        # The requests that the killed process had accepted are lost: one for each client at most.
        assert report["failed"] <= 4, report


def test_connections_queued_for_a_killed_new_version_are_served_by_the_old_one(
    tmp_path: Path,
) -> None:
    port = free_port()
    with LauncherProcess(tmp_path, odd_server("plain", port)) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        launcher.must("upgrade", "--env", "VERSION=v2", "--hold")
        launcher.must("weight", "50")
        new = launcher.pids()[1]
        launcher.kill_descendant(new, signal.SIGSTOP)
        until("it accepts no more", lambda: state_of(new) == "T")
        waiting = []
        for _ in range(40):
            waiting.append(socket.create_connection(("127.0.0.1", port), timeout=20))
            waiting[-1].sendall(b"GET / HTTP/1.0\r\n\r\n")
        until("some wait for it", lambda: launcher.queued() > 0)
        launcher.kill_descendant(new)
        assert [answer_of(connection) for connection in waiting] == ["v1"] * 40
        assert launcher.status()["upgrade"]["reason"] == "ProcessExited"


def test_app_that_exits_with_status_0_is_restarted(tmp_path: Path) -> None:
    marks = tmp_path / "marks"
    command = ["sh", "-c", f"echo started >> {marks}; test $(wc -l < {marks}) = 1 || sleep 60"]
    with LauncherProcess(tmp_path, command) as launcher:
        until(
            "the second start",
            lambda: len(launcher.pids()) == 1 and launcher.states()[0] == "exited",
        )
        status = launcher.status()
        assert status["restarts"] == 1
        assert status["generations"][0]["exit"] == "exit status 0"


def test_launcher_does_not_start_while_the_app_of_a_killed_launcher_listens(tmp_path: Path) -> None:
    """The old app still listens, and would get some of the connections."""
    port = free_port()
    with LauncherProcess(tmp_path, odd_server("plain", port)) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        left = launcher.pids()[0]
        launcher.process.kill()
        launcher.process.wait()
        options = ["--on-exit", "exit", "--socket", str(launcher.socket)]
        run = [str(launcher_binary()), "run", *options, "--", *odd_server("plain", port)]
        try:
            second = subprocess.run(run, capture_output=True, text=True, timeout=20, check=False)
        finally:
            os.kill(left, signal.SIGKILL)
        assert second.returncode == 1
        assert f"cannot listen on 127.0.0.1:{port}: another process does" in second.stderr
        assert "Address already in use" in second.stderr
        until("its end", lambda: not listens("127.0.0.1", port))
        launcher.__enter__()
        until("it listens", lambda: listens("127.0.0.1", port))
