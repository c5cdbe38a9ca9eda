"""The launcher in a container without privileges, and with stricter seccomp profiles."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.functional.launcher.container import restricted, without
from tests.functional.launcher.launcher_commands import Commands
from tests.functional.launcher_process import (
    SERVERS,
    Load,
    free_port,
    go_server,
    listens,
    until,
    versions,
)

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make a container")

SOURCE = SERVERS / "c/epoll_first.c"


@pytest.fixture(scope="module")
def epoll_first(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A server that registers its socket with epoll before bind: the launcher must trace it."""
    server = tmp_path_factory.mktemp("server") / "epoll_first"
    command = ["cc", "-O", "-static", "-pthread", "-o", str(server), str(SOURCE)]
    subprocess.run(command, check=True)
    return server


def test_restricted_container_is_upgraded(epoll_first: Path) -> None:
    port = free_port()
    with restricted(epoll_first, [str(port)]) as container:
        until("it listens", lambda: listens("127.0.0.1", port))
        load = Load(f"http://127.0.0.1:{port}/")
        for number in range(3):
            container.must("upgrade", "--env", f"VERSION=v{number + 2}")
            until("promotion", lambda: container.status()["upgrade"]["state"] == "promoted")
        report = load.stop()
        assert report["failed"] == 0, report
        assert versions(f"http://127.0.0.1:{port}/") == {"v4"}
        status = container.status()
        assert (status["mode"], status["reason"]) == (
            "transparent",
            "the kernel and the runtime allow it",
        )


def test_exec_probe_reaches_the_new_process_in_a_restricted_container() -> None:
    port = free_port()
    with restricted(go_server("v1"), [f":{port}"]) as container:
        until("it listens", lambda: listens("127.0.0.1", port))
        commands = Commands(container.socket)
        commands.start("v2")
        check = ["/server", "check", f"http://127.0.0.1:{port}/ready"]
        assert commands.say("probe", upgrade="v2", exec=check)["probed"] == {"reached": True}
        commands.close()


def test_app_that_needs_tracing_runs_in_mode_plain_where_ptrace_is_forbidden(
    epoll_first: Path,
) -> None:
    port = free_port()
    with restricted(epoll_first, [str(port)], without("ptrace")) as container:
        until("it listens", lambda: listens("127.0.0.1", port))
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
        status = container.status()
        assert (status["mode"], status["hotCapable"]) == ("plain", False)
        assert "registers its socket with epoll before bind" in status["reason"]
        assert "cannot trace the app: operation not permitted" in status["reason"]


def test_app_runs_in_mode_plain_where_seccomp_is_forbidden(epoll_first: Path) -> None:
    port = free_port()
    with restricted(epoll_first, [str(port)], without("seccomp")) as container:
        until("it listens", lambda: listens("127.0.0.1", port))
        assert versions(f"http://127.0.0.1:{port}/") == {"v1"}
        status = container.status()
        assert (status["mode"], status["hotCapable"]) == ("plain", False)
        assert "cannot install a seccomp filter with a listener: operation" in status["reason"]
