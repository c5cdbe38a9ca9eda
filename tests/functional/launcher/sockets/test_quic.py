"""QUIC connections stay with the process that accepted them."""

import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from tests.functional.launcher.launcher_commands import Commands
from tests.functional.launcher.other_users import NO_RIGHTS
from tests.functional.launcher_process import LauncherProcess, go_build, server_port, until


def quic(version: str = "v1") -> str:
    return str(go_build("tests/functional/servers/quic", "quic", version=version))


class Connection:
    """A QUIC connection, and its client process."""

    def __init__(self, port: int) -> None:
        self.client = subprocess.Popen(
            [quic(), "hold", f"127.0.0.1:{port}"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            bufsize=1,
        )

    def ask(self) -> str:
        """The version that answers on a new stream; empty once the connection is lost."""
        assert self.client.stdin
        assert self.client.stdout
        self.client.stdin.write("\n")
        return self.client.stdout.readline().strip()

    def close(self) -> int:
        self.client.communicate(timeout=10)
        return self.client.returncode


def test_open_quic_connections_stay_with_their_process_during_an_upgrade(tmp_path: Path) -> None:
    port = server_port()
    options = ["--rollback-window", "60s", "--lame-duck", "30s"]
    command = [quic(), "serve", f"127.0.0.1:{port}"]
    with LauncherProcess(tmp_path, command, options) as launcher:
        until("it serves", launcher.sockets)
        begun = [Connection(port) for _ in range(3)]
        assert [c.ask() for c in begun] == ["v1"] * 3
        launcher.must("upgrade", "--exec", quic("v2"))
        after = [Connection(port) for _ in range(3)]
        assert [c.ask() for c in after] == ["v2"] * 3
        assert [c.ask() for c in begun] == ["v1"] * 3
        assert [c.close() for c in after] == [0] * 3  # a rejected version gets no lame duck time
        launcher.must("rollback")
        after_rollback = Connection(port)
        assert after_rollback.ask() == "v1"
        assert [c.ask() for c in begun] == ["v1"] * 3
        assert [c.close() for c in [*begun, after_rollback]] == [0] * 4


@pytest.mark.parametrize("under", [[], NO_RIGHTS], ids=["flows", "sources"])
def test_old_process_gets_only_its_own_quic_connections_after_its_stop_signal(
    under: list[str], tmp_path: Path
) -> None:
    port = server_port()
    command = [quic(), "serve", f"127.0.0.1:{port}"]
    with LauncherProcess(tmp_path, command, under=under) as launcher:
        until("it serves", launcher.sockets)
        begun = Connection(port)
        assert begun.ask() == "v1"
        launcher.must("upgrade", "--hold", "--exec", quic("v2"))
        launcher.must("weight", "100")

        def is_seen() -> bool:
            assert begun.ask() == "v1"
            with closing(Commands(launcher.socket)) as commands:
                return bool(commands.say("status", measure=True)["upgrade"].get("oldServes"))

        until("the launcher sees the user", is_seen, 30)
        launcher.must("promote")
        until("it is told", lambda: begun.ask() == "v1 stops")
        after = Connection(port)  # the old process accepts no connection by now
        assert after.ask() == "v2"
        until("its end", lambda: launcher.states()[0] == "exited")
        begun.close()
        assert after.close() == 0
