"""A login and one small request for each kind of server.

This runs in the client's pod, so it uses only the standard library.
"""

import base64
import hashlib
import hmac
import http.client
import json
import secrets
import socket
import ssl
import struct
import time
from collections.abc import Callable
from dataclasses import dataclass
from urllib.parse import unquote, urlsplit

TIMEOUT_SECONDS = 10.0


@dataclass(frozen=True)
class Target:
    protocol: str
    host: str
    port: int
    user: str
    password: str
    path: str  # with its query
    body: str  # of an HTTP request, which it makes a POST


def parse_target(url: str, body: str = "") -> Target:
    """Raises ValueError."""
    parts = urlsplit(url)
    if parts.scheme not in REQUESTS:
        raise ValueError(f"its scheme is {parts.scheme!r}: must be one of {', '.join(REQUESTS)}")
    if not (parts.hostname and parts.port):
        raise ValueError(f"it must name a Service and its port, as in {parts.scheme}://NAME:1234")
    user, password = unquote(parts.username or ""), unquote(parts.password or "")
    path = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
    return Target(parts.scheme, parts.hostname, parts.port, user, password, path, body)


class WrongAnswer(OSError):
    """The server answered, but did not serve the request."""


class Stream:
    """A connection whose reads share one deadline."""

    def __init__(self, target: Target) -> None:
        self._deadline = time.monotonic() + TIMEOUT_SECONDS
        self.socket = socket.create_connection((target.host, target.port), TIMEOUT_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def send(self, data: bytes) -> None:
        self.socket.sendall(data)

    def read(self, size: int) -> bytes:
        data = b""
        while len(data) < size:
            self.check_deadline()
            if not (part := self.socket.recv(size - len(data))):
                raise ConnectionError("the server closed the connection")
            data += part
        return data

    def line(self) -> bytes:
        data = b""
        while not data.endswith(b"\r\n"):
            data += self.read(1)
        return data[:-2]

    def check_deadline(self) -> None:
        if (left := self._deadline - time.monotonic()) <= 0:
            raise TimeoutError("timed out")
        self.socket.settimeout(left)

    def start_tls(self) -> None:
        """Does not verify the certificate, which a new server signs itself."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        self.socket = context.wrap_socket(self.socket)


def request(target: Target) -> socket.socket:
    """Returns the open connection after a good answer. Raises OSError or HTTPException."""
    stream = Stream(target)
    try:
        REQUESTS[target.protocol](stream, target)
        stream.check_deadline()
    except BaseException:
        stream.socket.close()
        raise
    return stream.socket


def _expect(is_right: bool, answer: object) -> None:
    if not is_right:
        raise WrongAnswer(str(answer)[:200])


def _xor(left: bytes, right: bytes) -> bytes:
    return bytes(a ^ b for a, b in zip(left, right, strict=True))


def _http(stream: Stream, target: Target) -> None:
    connection = http.client.HTTPConnection(target.host, target.port)
    connection.sock = stream.socket
    headers = {"Content-Type": "application/json"} if target.body else {}
    if target.user:
        login = base64.b64encode(f"{target.user}:{target.password}".encode()).decode()
        headers["Authorization"] = f"Basic {login}"
    method = "POST" if target.body else "GET"
    connection.request(method, target.path, target.body.encode() or None, headers)
    stream.check_deadline()
    with http.client.HTTPResponse(stream.socket) as answer:  # unlike getresponse(), keeps it open
        answer.begin()
        answer.read()
        _expect(200 <= answer.status < 300, f"status {answer.status}")


def _redis(stream: Stream, target: Target) -> None:
    """https://redis.io/docs/latest/develop/reference/protocol-spec/"""
    login = [["AUTH", *filter(None, [target.user]), target.password]] if target.password else []
    for command in [*login, ["INCR", "hotupgrade-bench"]]:
        words = (b"$%d\r\n%b\r\n" % (len(word), word) for word in map(str.encode, command))
        stream.send(b"*%d\r\n" % len(command) + b"".join(words))
        answer = stream.line()
        _expect(not answer.startswith(b"-"), answer)


def _nats(stream: Stream, target: Target) -> None:
    """https://docs.nats.io/reference/reference-protocols/nats-protocol"""
    login = {"user": target.user, "pass": target.password} if target.user else {}
    options = json.dumps({"verbose": False, **login}).encode()
    stream.line()
    stream.send(b"CONNECT %b\r\nPUB hotupgrade-bench 0\r\n\r\nPING\r\n" % options)
    while (answer := stream.line()) != b"PONG":
        _expect(not answer.startswith(b"-ERR"), answer)


def _amqp(stream: Stream, target: Target) -> None:
    """AMQP 0-9-1, sections 2.2.4 and 4.2.3: opens the connection and a channel."""

    def send(channel: int, method: tuple[int, int], arguments: bytes) -> None:
        head = struct.pack("!BHIHH", 1, channel, 4 + len(arguments), *method)
        stream.send(head + arguments + b"\xce")

    def receive(method: tuple[int, int]) -> bytes:
        frame = stream.read(int.from_bytes(stream.read(7)[3:]) + 1)
        _expect(frame[:4] == struct.pack("!HH", *method), frame)
        return frame[4:]

    login = f"\0{target.user}\0{target.password}".encode()
    host = (unquote(target.path[1:]) or "/").encode()
    stream.send(b"AMQP\0\0\x09\x01")
    receive((10, 10))  # start
    send(0, (10, 11), b"\0\0\0\0\x05PLAIN" + len(login).to_bytes(4) + login + b"\x05en_US")
    limits = receive((10, 30))[:6]  # tune
    send(0, (10, 31), limits + b"\0\0")  # without heartbeats, which an idle pool would miss
    send(0, (10, 40), len(host).to_bytes(1) + host + b"\0\0")
    receive((10, 41))  # open-ok
    send(1, (20, 10), b"\0")
    receive((20, 11))  # the channel's open-ok


def scram_final(password: str, first: str, challenge: str) -> str:
    """The client's second message of SCRAM-SHA-256 (RFC 7677). first: without its header."""
    fields = dict(each.split("=", 1) for each in challenge.split(","))
    salt, rounds = base64.b64decode(fields["s"]), int(fields["i"])
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, rounds)
    key, final = hmac.digest(salted, b"Client Key", "sha256"), f"c=biws,r={fields['r']}"
    signed = f"{first},{challenge},{final}".encode()
    proof = _xor(key, hmac.digest(hashlib.sha256(key).digest(), signed, "sha256"))
    return f"{final},p={base64.b64encode(proof).decode()}"


def _postgresql(stream: Stream, target: Target) -> None:
    """https://www.postgresql.org/docs/current/protocol-flow.html, with SCRAM or no password."""
    first = f"n=,r={secrets.token_hex(12)}"

    def send(kind: bytes, body: bytes) -> None:
        stream.send(kind + (4 + len(body)).to_bytes(4) + body)

    def log_in(step: int, data: bytes) -> None:
        if step == 10:
            send(b"p", b"SCRAM-SHA-256\0" + (3 + len(first)).to_bytes(4) + f"n,,{first}".encode())
        elif step == 11:
            send(b"p", scram_final(target.password, first, data.decode()).encode())
        else:
            _expect(step in (0, 12), f"the login method is {step}: must be scram-sha-256 or trust")

    def until_ready() -> None:
        while True:
            head = stream.read(5)
            kind, body = head[:1], stream.read(int.from_bytes(head[1:]) - 4)
            _expect(kind != b"E", body)
            if kind == b"Z":
                return
            if kind == b"R":
                log_in(int.from_bytes(body[:4]), body[4:])

    database = unquote(target.path[1:]) or target.user
    send(b"", f"\0\3\0\0user\0{target.user}\0database\0{database}\0\0".encode())
    until_ready()
    send(b"Q", b"SELECT 1\0")
    until_ready()


def _mysql(stream: Stream, target: Target) -> None:
    """The login of MySQL 8 and later: caching_sha2_password, under TLS. Then COM_PING."""

    def send(number: int, body: bytes) -> None:
        stream.send(len(body).to_bytes(3, "little") + bytes([number]) + body)

    def receive() -> bytes:
        body = stream.read(int.from_bytes(stream.read(4)[:3], "little"))
        _expect(body[0] != 0xFF, body)
        return body

    def sha256(data: bytes) -> bytes:
        return hashlib.sha256(data).digest()

    greeting = receive().partition(b"\0")[2]  # after the server's version
    nonce, password = greeting[4:12] + greeting[31:43], target.password.encode()
    proof = password and _xor(sha256(password), sha256(sha256(sha256(password)) + nonce))
    capabilities = 0x200 | 0x800 | 0x8000 | 0x80000  # 4.1, TLS, secure connection, plugins
    head = struct.pack("<IIB23x", capabilities, 1 << 24, 45)
    send(1, head)
    stream.start_tls()
    user = target.user.encode() + b"\0"
    send(2, head + user + bytes([len(proof)]) + proof + b"caching_sha2_password\0")
    while (answer := receive())[0] != 0:
        _expect(answer[0] == 1, "the account must use caching_sha2_password")
        if answer == b"\1\4":  # the first login after a start needs the password itself
            send(4, password + b"\0")
    send(0, b"\x0e")
    receive()


REQUESTS: dict[str, Callable[[Stream, Target], None]] = {
    "http": _http,
    "postgresql": _postgresql,
    "mysql": _mysql,
    "redis": _redis,
    "nats": _nats,
    "amqp": _amqp,
}
