"""The launcher as a systemd service."""

import os
import shlex
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from tests.functional.launcher.modes.activated_server import SERVER
from tests.functional.launcher_process import (
    FILTERED,
    LauncherProcess,
    Load,
    free_port,
    launcher_binary,
    listens,
    odd_server,
    until,
    versions,
)
from tests.third_party.installed import installed

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make namespaces")
UNIT = """\
[Service]
Type=notify
WatchdogSec=1s
ExecStart={launcher} run --socket {folder}/launcher.sock {options} -- {command}
StandardError=file:{folder}/app.log
ExecReload={launcher} upgrade --socket {folder}/launcher.sock
"""
UP = ("running", "degraded")  # a unit of the machine may fail
# systemctl requires this directory, which says that the machine was booted with systemd.
BOOT = """\
mount -t tmpfs none /run && mkdir -p /run/systemd/system
exec 3>&1
{systemd} --user --unit=basic.target --log-target=console &
echo started >&3
wait
"""


def leave_no_group() -> None:
    """Removes the control group of the systemd instance, which leaves it behind; cgroups(7)."""
    lines = Path("/proc/self/cgroup").read_text().splitlines()
    groups = {controller: path for _, controller, path in (line.split(":", 2) for line in lines)}
    path = groups.get("name=systemd", groups.get("", "/")).strip("/")
    mounts = Path("/sys/fs/cgroup")
    for mount in (mounts, *mounts.iterdir()):
        with suppress(OSError):
            (mount / path / "init.scope").rmdir()


class Systemd:
    """A user's instance of systemd, in namespaces of its own."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.env = folder, {**os.environ, "XDG_RUNTIME_DIR": str(folder)}
        self.units = folder / "systemd/user"
        self.units.mkdir(parents=True)

    def __enter__(self) -> Systemd:
        systemd = installed("/usr/lib/systemd/systemd")
        apart = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        script = BOOT.format(systemd=systemd)
        with (self.folder / "log").open("wb") as log:
            self.process = subprocess.Popen(
                [*apart, "sh", "-c", script], env=self.env, stdout=log, stderr=log
            )
        try:
            until("systemd runs", lambda: self.call("is-system-running").stdout.strip() in UP)
        except BaseException:
            self.process.kill()  # also ends all processes inside
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.call("exit")
        self.process.wait(20)
        leave_no_group()

    def call(self, *args: str) -> subprocess.CompletedProcess[str]:
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        first = until("the first process inside", lambda: children.read_text().split())[0]
        inside = ["nsenter", "--mount", "--pid", f"--target={first}"]
        return subprocess.run(
            [*inside, "systemctl", "--user", *args],
            env=self.env,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )

    def must(self, *args: str) -> str:
        answer = self.call(*args)
        log = (self.folder / "log").read_text()
        assert answer.returncode == 0, f"{args}: {answer.stderr}\n{log}"
        return answer.stdout.strip()


@pytest.fixture
def systemd(tmp_path: Path) -> Iterator[Systemd]:
    with Systemd(tmp_path / "runtime") as manager:
        yield manager


@needs_root
def test_systemd_starts_watches_reloads_and_stops_a_unit_of_type_notify(
    systemd: Systemd, tmp_path: Path
) -> None:
    """Its program does not use systemd. A reload starts the current file."""
    port, script = free_port(), tmp_path / "server.sh"

    def install(version: str) -> None:
        command = shlex.join(odd_server("plain", port))
        (tmp_path / "next").write_text(f"VERSION={version} exec {command}\n")
        (tmp_path / "next").rename(script)

    install("v1")
    unit = UNIT.format(
        launcher=launcher_binary(),
        folder=tmp_path,
        options="--rollback-window 0s",
        command=f"/bin/sh {script}",
    )
    (systemd.units / "app.service").write_text(unit)
    systemd.must("daemon-reload")
    systemd.must("start", "app")
    assert listens("127.0.0.1", port)  # it is not ready before
    main = systemd.must("show", "app", "--property=MainPID", "--value")
    load = Load(f"http://127.0.0.1:{port}/", seconds=3)  # three times what the watchdog allows
    install("v2")
    systemd.must("reload", "app")
    assert versions(f"http://127.0.0.1:{port}/") == {"v2"}
    report = load.finish()
    assert report["failed"] == 0, report
    status = systemd.must("show", "app", "--property=StatusText", "--value")
    assert status.startswith("process generation 2 serves")
    assert systemd.must("show", "app", "--property=MainPID", "--value") == main
    assert systemd.must("show", "app", "--property=NRestarts", "--value") == "0"
    systemd.must("stop", "app")
    assert systemd.must("show", "app", "--property=Result", "--value") == "success"
    assert not listens("127.0.0.1", port)


class Manager:
    """A service manager: it listens at NOTIFY_SOCKET."""

    def __init__(self, path: Path) -> None:
        # The tests may run in a service, which sets SYSTEMD_EXEC_PID.
        self.env = {"NOTIFY_SOCKET": str(path), "SYSTEMD_EXEC_PID": ""}
        self.received: list[str] = []
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(str(path))
        self.socket.settimeout(20)

    def receives(self, line: str) -> bool:
        while line not in self.received:
            self.received.extend(self.socket.recv(4096).decode().splitlines())
        return True


@pytest.fixture
def manager(tmp_path: Path) -> Iterator[Manager]:
    listening = Manager(tmp_path / "manager")
    with listening.socket:
        yield listening


def test_launcher_passes_the_apps_status_on_and_sends_ready_1_once(
    manager: Manager, tmp_path: Path
) -> None:
    """A second version causes no second READY=1."""
    listen = f"http=tcp://127.0.0.1:{free_port()}"
    options = ["--mode", "activation", "--listen", listen, "--rollback-window", "0s"]
    command = [sys.executable, SERVER]
    with LauncherProcess(tmp_path, command, options, manager.env) as launcher:
        assert manager.receives("READY=1")
        assert manager.receives("STATUS=process generation 1 serves, revision image; v1 serves")
        launcher.must("upgrade", "--env", "VERSION=v2")
        assert manager.receives("STATUS=process generation 2 serves, revision image; v2 serves")
        assert manager.received.count("READY=1") == 1
        launcher.process.terminate()
        assert manager.receives("STOPPING=1")


def test_ready_1_of_the_app_is_passed_on_in_mode_plain(manager: Manager, tmp_path: Path) -> None:
    """The launcher cannot see the app listen here. The app reports it after three seconds."""
    listen = f"http=tcp://127.0.0.1:{free_port()}"
    options = ["--mode", "activation", "--listen", listen]
    env = {**manager.env, "HOTUPGRADE_IMAGE": "app:1", "BEHAVIOUR": "late"}
    under = [*FILTERED, "--steering", "0"]
    with LauncherProcess(tmp_path, [sys.executable, SERVER], options, env, under) as launcher:
        assert launcher.status()["mode"] == "plain"
        assert manager.receives("READY=1")
        assert any(line.startswith("EXTEND_TIMEOUT_USEC=") for line in manager.received)


def test_message_to_a_busy_service_manager_is_sent_later(manager: Manager, tmp_path: Path) -> None:
    port = free_port()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as other:
        other.setblocking(False)
        other.connect(manager.env["NOTIFY_SOCKET"])
        with pytest.raises(BlockingIOError):
            while True:
                other.send(b"STATUS=another one")
    with LauncherProcess(tmp_path, odd_server("plain", port), env=manager.env) as launcher:
        until("it serves", lambda: launcher.states() == ["serving"])
        assert manager.receives("READY=1")


@needs_root
def test_launcher_as_pid_1_exits_with_the_apps_status(manager: Manager) -> None:
    """PID 1 cannot end by a signal that it sends to itself."""
    apart = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
    run = [str(launcher_binary()), "run", "--on-exit", "exit", "--", "sh", "-c", "kill -TERM $$"]
    answer = subprocess.run([*apart, *run], env=os.environ | manager.env, timeout=20, check=False)
    assert answer.returncode == 143


def test_service_manager_of_another_process_gets_no_message(
    manager: Manager, tmp_path: Path
) -> None:
    """A shell inherits the variables of the service that started its terminal."""
    port, env = free_port(), {**manager.env, "SYSTEMD_EXEC_PID": "1"}
    with LauncherProcess(tmp_path, odd_server("plain", port), env=env):
        until("it listens", lambda: listens("127.0.0.1", port))
    manager.socket.setblocking(False)
    with pytest.raises(BlockingIOError):
        manager.socket.recv(1)
