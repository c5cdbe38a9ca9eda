"""The agent's client of two launchers, with fakes at their sockets."""

import asyncio
import json
import socket
import socketserver
import threading

import msgspec
import pytest

from hotupgrade_agent.launcher.client import LauncherClient, LauncherRefused, LauncherUnreachable
from hotupgrade_agent.launcher.pair_client import BothLaunchers, UpgradeLauncher
from hotupgrade_agent.upgrade.journal import with_progress
from hotupgrade_api.launcher_commands import StartCommand, WeightCommand
from hotupgrade_api.launcher_messages import LauncherAnswer
from hotupgrade_api.pod_state import PodState
from hotupgrade_api.twin import Part, Role
from tests.unit.agent.paired_launchers import FETCHING, NEW, app, launcher


class Fake(socketserver.UnixStreamServer):
    """Answers each command with its status, and keeps what was attached."""

    def __init__(self, path, status):
        super().__init__(str(path), socketserver.BaseRequestHandler)
        self.path, self.status, self.links = path, status, {}
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def finish_request(self, request, _):
        line, attached, _, _ = socket.recv_fds(request, 1 << 16, 1)
        for fd in attached:
            self.links[json.loads(line)["command"]] = socket.socket(fileno=fd)
        request.sendall(msgspec.json.encode(LauncherAnswer(status=self.status)) + b"\n")


@pytest.fixture
def fakes(tmp_path):
    statuses = {"app": app(Part.ALONE), "twin": launcher(Role.TWIN, Part.IDLE, NEW)}
    found = [Fake(tmp_path / name, status) for name, status in statuses.items()]
    yield found
    for fake in found:
        fake.shutdown()
        fake.server_close()
        for link in fake.links.values():
            link.close()


def client(fakes, state):
    journal = msgspec.structs.replace(with_progress(FETCHING, state=state), launcher=Role.TWIN)
    both = BothLaunchers(*(LauncherClient(fake.path) for fake in fakes))
    return UpgradeLauncher(both, lambda: journal)


def test_start_links_the_launchers_and_the_agent_keeps_no_end(fakes):
    asyncio.run(client(fakes, PodState.STARTING).call(StartCommand(upgrade="u", revision="new-3")))
    giving, taking = fakes[0].links["give"], fakes[1].links["start"]
    giving.settimeout(10)
    assert taking.type == socket.SOCK_SEQPACKET
    taking.send(b"hello")
    taking.close()
    assert (giving.recv(9), giving.recv(9)) == (b"hello", b"")


def test_container_with_another_image_gets_no_start(fakes):
    with pytest.raises(LauncherRefused, match="the twin container has the image of new"):
        asyncio.run(client(fakes, PodState.STARTING).call(StartCommand(upgrade="u", revision="x")))
    assert not fakes[0].links


def test_other_launcher_answers_for_a_dead_one_only_when_the_link_has_ended(fakes):
    holding = client(fakes, PodState.HOLDING)
    assert asyncio.run(holding.status()).pairing.role is Role.TWIN
    fakes[1].path.unlink()
    assert asyncio.run(holding.status()).pairing.role is Role.APP
    with pytest.raises(LauncherUnreachable):
        asyncio.run(holding.call(WeightCommand(upgrade="u", weight=5)))
    fakes[0].status = app(Part.GIVING)
    with pytest.raises(LauncherUnreachable):
        asyncio.run(holding.status())
