"""The app gets no rights of the launcher, which makes some system calls for it."""

import os
import stat
import sys
from pathlib import Path

import pytest

from tests.functional.launcher.odd import QUICK, read, upgrade
from tests.functional.launcher.other_users import privileged_port
from tests.functional.launcher_process import (
    LauncherProcess,
    free_pair,
    free_port,
    go_server,
    launcher_binary,
    listens,
    odd_server,
    odd_server_for_all,
    started_bare,
    until,
)

GOSU = """\
import os, sys
os.setgroups([]), os.setgid(65534), os.setuid(65534)
os.execv(sys.argv[1], sys.argv[1:])
"""  # setpriv would keep capabilities until it executes the server

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root has rights to lend")


def test_worker_of_another_user_gets_no_rights_of_the_launcher(folder: Path) -> None:
    """It tries a privileged port, privileged socket options, and the address of its master."""
    command = odd_server_for_all(folder, "tries_forbidden_calls", free_pair())
    with started_bare(command):
        alone = read(folder / "report")
    (folder / "report").unlink()
    with LauncherProcess(folder, command) as launcher:
        assert read(folder / "report") == alone
        assert launcher.status()["mode"] == "transparent"
    assert alone[:4] == [
        "Permission denied",
        "Operation not permitted",
        "Operation not permitted",
        "Address already in use",
    ]


def test_server_with_file_capabilities_binds_a_low_port_behind_gosu(
    folder: Path, privileged: Path
) -> None:
    """The launcher removes the capability to trap the server's calls, and binds the port for it."""
    port = privileged_port()
    command = [sys.executable, "-c", GOSU, str(privileged), f"127.0.0.1:{port}"]
    container = ["setpriv", "--bounding-set", "-sys_admin", "--inh-caps", "-sys_admin"]
    with LauncherProcess(folder, command, under=container) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        assert launcher.status()["mode"] == "transparent"


def test_address_in_another_network_namespace_is_bound_there(tmp_path: Path) -> None:
    port, file = free_port(), tmp_path / "report"
    with LauncherProcess(
        tmp_path, odd_server("listens_in_another_network", port, file)
    ) as launcher:
        assert read(file) == 0
        until("it listens", lambda: listens("127.0.0.1", port))
        assert launcher.status()["mode"] == "transparent"


def test_symlink_in_place_of_a_socket_does_not_change_its_targets_mode(tmp_path: Path) -> None:
    """Another user may own the directory, and replace the socket by a link to a file of root."""
    secret, path = tmp_path / "secret", tmp_path / "app.sock"
    secret.touch(0o600)
    command = [str(go_server("v1")), f"unix:{path}"]
    with LauncherProcess(tmp_path, command, QUICK) as launcher:
        until("it listens", path.is_socket)
        launcher.must("upgrade", "--hold")
        path.chmod(0o755)  # the flip copies the mode
        (hidden,) = tmp_path.glob(".app.sock.hotupgrade-1")
        hidden.unlink()
        hidden.symlink_to(secret)
        launcher.call("promote")
        assert stat.S_IMODE(secret.stat().st_mode) == 0o600


def test_launcher_refuses_a_program_folder_that_others_may_change(tmp_path: Path) -> None:
    """In mode signal the app executes a file in this folder."""
    (tmp_path / "launcher.sock.program").mkdir()
    (tmp_path / "launcher.sock.program").chmod(0o777)
    with pytest.raises(AssertionError, match="the launcher's user alone may change"):
        with LauncherProcess(tmp_path, ["sleep", "9"], ["--mode", "signal", "--profile", "nginx"]):
            pass


def test_next_launcher_answers_helpers_of_an_ended_process(tmp_path: Path) -> None:
    port, file = free_port(), tmp_path / "report"
    with LauncherProcess(tmp_path, odd_server("leaves_helper", port, file), QUICK) as launcher:
        until("it listens", lambda: listens("127.0.0.1", port))
        for _ in range(2):
            for _ in range(8):  # more than the launcher remembers
                upgrade(launcher)
            file.unlink()
            launcher.must("reexec", str(launcher_binary()))
            (tmp_path / "report.ask").touch()
            *outcomes, helper = read(file)
            assert outcomes == ["done", "done"]
        launcher.kill_descendant(helper)


def test_unresponsive_file_system_does_not_block_other_threads(tmp_path: Path) -> None:
    port, file = free_port(), tmp_path / "report"
    with LauncherProcess(tmp_path, odd_server("unresponsive_disk", port, file)):
        assert read(file) == ["own", "dead"]
