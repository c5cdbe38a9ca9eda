"""Both ports of a real agent follow RFC 9110 and 9112, and limit what a request may contain."""

import json
import re
import socket
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from email.utils import parsedate_to_datetime

import pytest

from tests.functional.agent.agent_process import HOT_UPGRADE_UID, POD_UID, Pod
from tests.functional.launcher_process import free_port, go_server

HOST = b"Host: test\r\n"
CLOSE = b"Connection: close\r\n\r\n"
CHUNKED = b"Transfer-Encoding: chunked\r\n"
GET = b"GET /PATH HTTP/1.1\r\n" + HOST
LAST = GET + CLOSE
PUT = b"PUT /v1/owner HTTP/1.1\r\n" + HOST
OWNER = json.dumps({"podUid": POD_UID, "hotUpgradeUid": HOT_UPGRADE_UID, "replaces": ""}).encode()


@dataclass(frozen=True)
class Port:
    pod: Pod
    is_plain: bool = False

    def send(self, request: bytes) -> socket.socket:
        """/PATH stands for a path that the port has."""
        number = self.pod.metrics_port if self.is_plain else self.pod.port
        connection = socket.create_connection(("127.0.0.1", number), 60)
        if not self.is_plain:
            connection = self.pod.as_operator().wrap_socket(connection)
        path = b"/healthz" if self.is_plain else b"/v1/status"
        connection.sendall(request.replace(b"/PATH", path))
        return connection

    def exchange(self, request: bytes) -> bytes:
        """All that the agent sends until it closes the connection."""
        received = b""
        with self.send(request) as connection, suppress(ConnectionResetError):
            while data := connection.recv(1 << 16):
                received += data
        return received


@pytest.fixture(scope="module")
def agent(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pod]:
    command = [str(go_server("v1")), f"127.0.0.1:{free_port()}"]
    with Pod(tmp_path_factory.mktemp("pod"), command) as pod:
        yield pod


@pytest.fixture(params=["plain", "TLS"])
def port(agent: Pod, request: pytest.FixtureRequest) -> Port:
    return Port(agent, request.param == "plain")


def statuses(received: bytes) -> list[int]:
    return [int(each) for each in re.findall(rb"HTTP/1\.[01] (\d+) ", received)]


def chunks(*parts: bytes) -> bytes:
    return b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in (*parts, b""))


REQUESTS = {
    "three at once": ((GET + b"\r\n") * 2 + LAST, [200, 200, 200]),
    "HTTP/1.0": (b"GET /PATH HTTP/1.0\r\n\r\n", [200]),
    "HEAD": (LAST.replace(b"GET", b"HEAD"), [200]),
    "a body that is not read": (GET + b"Content-Length: 3\r\n\r\nGET" + LAST, [200, 200]),
    "another path": (GET.replace(b"PATH", b"other") + b"\r\n" + LAST, [404, 200]),
    "no HTTP": (b"\x16\x03\x01\r\n\r\n" + LAST, [400]),
    "an invalid target": (LAST.replace(b"/PATH", b"http://["), [400]),
    "no Host": (LAST.replace(HOST, b""), [400]),
    "two Hosts": (GET + b"Host: other\r\n" + CLOSE, [400]),
    "a space before a colon": (GET + b"A : b\r\n" + CLOSE, [400]),
    "two lengths": (GET + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\n" + LAST, [400]),
    "a negative length": (GET + b"Content-Length: -1\r\n\r\n" + LAST, [400]),
    "a length and chunks": (GET + CHUNKED + b"Content-Length: 5\r\n\r\n" + chunks(), [400]),
    "too many headers": (GET + b"A: b\r\n" * 200 + b"\r\n" + LAST, [400]),
    "too long a header": (GET + b"A: " + b"b" * 10_000 + b"\r\n\r\n" + LAST, [400]),
    "too long a target": (LAST.replace(b"PATH", b"a" * 10_000), [400]),
}


@pytest.mark.parametrize("case", REQUESTS)
def test_requests_are_answered_until_one_is_the_last_or_is_wrong(port: Port, case: str) -> None:
    sent, expected = REQUESTS[case]
    assert statuses(port.exchange(sent)) == expected
    assert "Traceback" not in (port.pod.directory / "agent.log").read_text()


def test_answer_has_a_date(port: Port) -> None:
    (date,) = re.findall(rb"\r\nDate: (.*)\r\n", port.exchange(LAST))
    assert parsedate_to_datetime(date.decode()).tzname() == "UTC"


def test_refusal_of_a_method_names_the_allowed_ones(port: Port) -> None:
    received = port.exchange(LAST.replace(b"GET", b"PUT"))
    assert statuses(received) == [405]
    assert b"\r\nAllow: GET,HEAD\r\n" in received


def test_client_that_expects_100_continue_gets_it(agent: Pod) -> None:
    head = PUT + b"Expect: 100-continue\r\nContent-Length: %d\r\n\r\n" % len(OWNER)
    with Port(agent).send(head) as connection:
        assert statuses(connection.recv(4096)) == [100]
        connection.sendall(OWNER)
        assert statuses(connection.recv(4096)) == [200]


@pytest.mark.parametrize(("padding", "status"), [(1, 200), (1 << 20, 413)])
def test_command_may_come_in_chunks_up_to_the_limit(agent: Pod, padding: int, status: int) -> None:
    body = chunks(OWNER[:9], OWNER[9:], b" " * padding)
    assert statuses(Port(agent).exchange(PUT + CHUNKED + CLOSE + body)) == [status]


def test_large_body_is_refused_before_it_is_sent(port: Port) -> None:
    most = 1 << 10 if port.is_plain else 1 << 20
    with port.send(GET + b"Content-Length: %d\r\n\r\n" % (most + 1)) as connection:
        assert statuses(connection.recv(4096)) == [413]
