"""The server that has the programs which a HotUpgrade names by URL. It speaks HTTP/1.1 without TLS,
and ignores ranges."""

import asyncio
import hashlib
from http import HTTPStatus

from tests.simulation.loop import later
from tests.simulation.pod.ledger import program_text
from tests.simulation.timing import Delay
from tests.stories.stage import File
from tests.stories.story import Event, Flaw

HOST, PORT = "releases.example.com", 80
OTHER_FILE = program_text(999, Flaw.GOOD).encode()  # it would serve, if a pod started it


class ReleaseServer:
    """A tests.stories.stage.Source. Files that move or change are kept in a new folder."""

    def __init__(self, world):
        self._world, self._files, self._folder, self._is_down = world, {}, 1, False
        world.loop.servers[HOST, PORT] = lambda protocol: Connection(self, world.timing, protocol)

    def publish(self, version, flaw):
        path, content = f"/{self._folder}/{version}-{flaw}/ledger", program_text(version, flaw)
        self._files[path] = content.encode()
        return File(f"http://{HOST}{path}", hashlib.sha256(content.encode()).hexdigest())

    def fail(self, event):
        if event is Event.SOURCE_DOWN:
            self._is_down = True
        else:
            self._folder += 1
            changes = event is Event.SOURCE_CHANGES
            self._files = dict.fromkeys(self._files, OTHER_FILE) if changes else {}

    def recover(self):
        self._is_down = False

    def answer(self, path):
        status = HTTPStatus.OK if path in self._files else HTTPStatus.NOT_FOUND
        status = HTTPStatus.SERVICE_UNAVAILABLE if self._is_down else status
        self._world.note(f"release server: GET {path}: {status.value}")
        body = self._files[path] if status is HTTPStatus.OK else b""
        head = f"HTTP/1.1 {status.value} {status.phrase}\r\nContent-Length: {len(body)}\r\n\r\n"
        return head.encode() + body


class Connection(asyncio.Transport):
    """The transport of an agent's protocol. It answers one request."""

    def __init__(self, server, timing, protocol):
        super().__init__()
        self._server, self._timing, self._protocol = server, timing, protocol
        self._is_closed = False
        protocol.connection_made(self)

    def write(self, data):
        later(self._timing.seconds(Delay.PULL), self._answer, data.split()[1].decode())

    def is_closing(self):
        return self._is_closed

    def close(self):
        if not self._is_closed:
            self._is_closed = True
            later(0, self._protocol.connection_lost, None)

    abort = close

    def _answer(self, path):
        if not self._is_closed:
            self._protocol.data_received(self._server.answer(path))
            self.close()
