"""Servers that run as another user than the launcher, which has no CAP_SYS_PTRACE."""

import json
import os
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from tests.functional.launcher.modes import signal_servers
from tests.functional.launcher.modes.signal_servers import alone, artifact, running
from tests.functional.launcher.odd import QUICK
from tests.functional.launcher.other_users import (
    AS_NOBODY,
    NOBODY,
    UNTRACED,
    launcher_of_nobody,
    privileged_port,
    user_of,
)
from tests.functional.launcher.sockets.unix_clients import connects, unix_load
from tests.functional.launcher.sockets.unix_clients import versions as versions_at
from tests.functional.launcher_process import (
    SERVERS,
    LauncherProcess,
    Load,
    free_pair,
    free_port,
    go_server,
    listens,
    odd_server_for_all,
    until,
    versions,
)

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can be another user")


@pytest.mark.parametrize(
    ("behaviour", "before"), [("becomes_nobody", []), ("double_fork", []), ("plain", AS_NOBODY)]
)
def test_server_of_another_user_is_upgraded(
    behaviour: str, before: list[str], folder: Path
) -> None:
    port = free_port()
    start = [*before, *odd_server_for_all(folder, behaviour, port)]
    with LauncherProcess(folder, start, QUICK, under=UNTRACED) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        until("its user", lambda: [user_of(pid) for pid in launcher.pids()] == [NOBODY])
        load = Load(f"http://127.0.0.1:{port}/")
        for version in ("v2", "v3"):
            launcher.must("upgrade", "--env", f"VERSION={version}")
            until("the old process ended", lambda: len(launcher.pids()) == 1)
        report = load.stop()
        assert report["failed"] == 0, report
        assert versions(f"http://127.0.0.1:{port}/") == {"v3"}
        status = launcher.status()
        assert (status["mode"], status.get("restarts", 0)) == ("transparent", 0)


def test_other_processes_can_write_to_the_containers_log_after_an_upgrade(folder: Path) -> None:
    """Cron jobs write to /proc/1/fd/1. The kernel forbids that once a thread of PID 1 has changed
    its user."""
    port = free_port()
    start = [*AS_NOBODY, *odd_server_for_all(folder, "plain", port)]
    with LauncherProcess(folder, start, QUICK, under=UNTRACED) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        for version in ("v2", "v3"):
            write = f"echo a line before {version} >> /proc/{launcher.process.pid}/fd/1"
            subprocess.run([*UNTRACED, "sh", "-c", write], check=True)
            launcher.must("upgrade", "--env", f"VERSION={version}")
            until("the old process ended", lambda: len(launcher.pids()) == 1)
        assert "a line before v3" in launcher.log.read_text()


def test_nginx_with_workers_of_another_user_is_upgraded_in_mode_signal(folder: Path) -> None:
    """nginx executes its new version through a descriptor of the launcher."""
    server, port = signal_servers.nginx(), free_port()
    launcher = replace(running(server, folder, port, "200ms"), under=UNTRACED)
    config = folder / "nginx.conf"
    config.write_text(config.read_text().replace("user root;", "user nobody nogroup;"))
    with launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        for version in ("v2", "v1"):
            launcher.must("upgrade", *artifact(server, folder, version))
            until("the old process ended", lambda: alone(launcher), 60)
        assert launcher.status()["mode"] == "signal"


def test_server_that_resolves_names_as_another_user_is_upgraded(folder: Path) -> None:
    """The resolver binds sockets that are no listeners, and that the launcher cannot inspect."""
    port, file = free_port(), folder / "report"
    start = odd_server_for_all(folder, "resolves_names_as_nobody", port)
    with LauncherProcess(folder, start, QUICK, under=UNTRACED) as launcher:
        until("the name", lambda: file.exists() and json.loads(file.read_text()) == "v1")
        for version in ("v2", "v3"):
            launcher.must("upgrade", "--env", f"VERSION={version}")
            until("the old process ended", lambda: len(launcher.pids()) == 1)
            assert versions(f"http://127.0.0.1:{port}/") == {version}
        assert launcher.status()["mode"] == "transparent"


def test_server_that_opens_a_port_as_another_user_runs_in_mode_plain(folder: Path) -> None:
    port, file = free_pair(), folder / "report"
    start = odd_server_for_all(folder, "listens_as_nobody", port)
    with LauncherProcess(folder, start, QUICK, under=UNTRACED) as launcher:
        until("its second port", file.exists)
        status = launcher.status()
        assert (status["mode"], status["hotCapable"]) == ("plain", False)
        assert "may not be looked into" in status["reason"]
        for own in (port, port + 1):
            assert versions(f"http://127.0.0.1:{own}/") == {"v1"}


def test_server_with_file_capabilities_runs_in_mode_plain(privileged: Path, folder: Path) -> None:
    """To trap its calls requires no_new_privs, which would remove the capabilities."""
    port = privileged_port()
    command = [str(privileged), f"127.0.0.1:{port}"]
    with launcher_of_nobody(folder, command) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        status = launcher.status()
        assert (status["mode"], status["hotCapable"]) == ("plain", False)
        assert f"{privileged} has capabilities" in status["reason"]
        assert "cannot upgrade hot" in launcher.call("upgrade").stderr


def test_new_version_with_file_capabilities_is_refused(privileged: Path, folder: Path) -> None:
    port = free_port()
    server = str(shutil.copy(go_server("v1"), folder / "plain"))
    with launcher_of_nobody(folder, [server, f"127.0.0.1:{port}"]) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        assert "has capabilities" in launcher.call("upgrade", "--exec", str(privileged)).stderr
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}


def test_listener_of_another_user_has_its_socket_options(folder: Path) -> None:
    """The launcher may not trace the server, but records the options when they are set."""
    port = free_port()
    start = [*AS_NOBODY, *odd_server_for_all(folder, "sets_options", port)]
    with LauncherProcess(folder, start, QUICK, under=UNTRACED):
        file = folder / "report"
        found = json.loads(until("the options", lambda: file.exists() and file.read_text()))
        assert found["SOL_SOCKET 8"] == (100000).to_bytes(4, "little").hex()


@pytest.mark.parametrize("start", [[], AS_NOBODY], ids=["root", "nobody"])
def test_unix_socket_keeps_its_owner_during_upgrades(start: list[str], folder: Path) -> None:
    path = folder / "app.sock"
    server = str(shutil.copy(SERVERS / "python/local.py", folder / "local.py"))
    command = [*start, "/usr/bin/python3", server, str(path)]
    with LauncherProcess(folder, command, QUICK, under=UNTRACED) as launcher:
        until("it listens", lambda: path.exists() and connects(path))
        load = unix_load(path)
        for version in ("v2", "v3"):
            launcher.must("upgrade", "--env", f"VERSION={version}")
            until("the old process ended", lambda: len(launcher.pids()) == 1)
            assert path.stat().st_uid == (NOBODY if start else 0)
        report = load.stop()
        assert report["failed"] == 0, report
        assert launcher.status()["mode"] == "transparent"
    assert not path.exists()


def test_path_removed_by_the_old_process_leads_to_the_new_one(folder: Path) -> None:
    """The launcher cannot see which file the old process removes, and restores the path."""
    path = folder / "report.sock"
    start = odd_server_for_all(folder, "removes_path_as_nobody", free_port())
    with LauncherProcess(folder, start, QUICK, under=UNTRACED) as launcher:
        until("it listens", lambda: path.exists() and connects(path))
        for version in ("v2", "v3"):
            launcher.must("upgrade", "--env", f"VERSION={version}")
            until("the old process ended", lambda: len(launcher.pids()) == 1)
            assert versions_at(path) == {version}
    assert not path.exists()


def test_path_that_the_servers_user_may_not_bind_is_refused(folder: Path) -> None:
    folder.chmod(0o755)
    server = str(shutil.copy(SERVERS / "python/local.py", folder / "local.py"))
    command = [*AS_NOBODY, "/usr/bin/python3", server, str(folder / "app.sock")]
    with LauncherProcess(folder, command, ["--on-exit", "exit"], under=UNTRACED) as launcher:
        until("its end", lambda: launcher.process.poll() is not None)
        assert "PermissionError" in launcher.log.read_text()
