"""Answers the HTTP/1 requests of one connection, one after the other (RFC 9112).

A library for that would keep 7 MB of memory in every pod. The clients are the operator, kubelets
and Prometheus, so a body needs a Content-Length. Any client may reach a port: the memory of a
connection is limited, and its errors are not logged.
"""

import asyncio
import logging
import re
import socket
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from hotupgrade_agent.http.head import BadResponse, length_of, parse_fields

log = logging.getLogger("hotupgrade.agent")

MOST_HEAD_BYTES = 32 << 10
MOST_FIELDS = 128  # of the head, and of the query
REST_SECONDS = 10.0  # after the answer, for what the client has not sent yet
REQUEST_LINE = re.compile(rb"([A-Z]+) ([!-~]+) HTTP/1\.([01])")


@dataclass(frozen=True)
class RequestHead:
    method: str
    path: str
    query: Mapping[str, str]
    length: int  # of the body
    is_last: bool  # of its connection


@dataclass(frozen=True)
class Request:
    """A handler is called when the head has arrived."""

    head: RequestHead
    body: asyncio.Future[bytes | None]  # None: the connection ended before the body
    certificate: Mapping[str, Any]  # the client's, as SSLSocket.getpeercert returns it


@dataclass(frozen=True)
class Answer:
    status: HTTPStatus
    body: bytes = b""
    content_type: str = "text/plain; charset=utf-8"


Handler = Callable[[Request], Awaitable[Answer]]


@dataclass(frozen=True)
class Service:
    """What one port does. cancels: a handler ends with its connection."""

    handle: Handler
    most_body_bytes: int
    idle_seconds: float  # until the head of the next request is complete
    cancels: bool


class BadRequest(Exception):
    """It is the last one of its connection."""

    def __init__(self, status: HTTPStatus, why: str) -> None:
        super().__init__(why)
        self.answer = Answer(status, f"{why}\n".encode())


def parse_request(raw: bytes, most_body_bytes: int) -> RequestHead:
    """Pure. raw: the head with its empty line. Raises BadRequest."""
    first, *lines = raw.strip(b"\r\n").split(b"\r\n", MOST_FIELDS)
    line = REQUEST_LINE.fullmatch(first)
    if line is None:
        raise BadRequest(HTTPStatus.BAD_REQUEST, "the first line must be METHOD PATH HTTP/1.1")
    try:
        fields = parse_fields(lines)
        length = length_of(fields) or 0
        target = urlsplit(line[2].decode())
        query = parse_qsl(target.query, keep_blank_values=True, max_num_fields=MOST_FIELDS)
    except (BadResponse, ValueError) as error:
        why = f"target and headers must be valid, with at most {MOST_FIELDS} fields each"
        raise BadRequest(HTTPStatus.BAD_REQUEST, why) from error
    if any(name == "transfer-encoding" for name, _ in fields):
        raise BadRequest(HTTPStatus.LENGTH_REQUIRED, "a body must have a Content-Length")
    if length > most_body_bytes:
        why = f"the body has {length} bytes: must be at most {most_body_bytes}"
        raise BadRequest(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, why)
    closes = any(name == "connection" and "close" in value.lower() for name, value in fields)
    return RequestHead(
        line[1].decode(), target.path, dict(query), length, closes or line[3] == b"0"
    )


def encoded(answer: Answer, is_last: bool, with_body: bool = True) -> bytes:
    """Pure."""
    head = f"HTTP/1.1 {answer.status.value} {answer.status.phrase}\r\n"
    if answer.status is not HTTPStatus.NO_CONTENT:
        head += f"Content-Type: {answer.content_type}\r\nContent-Length: {len(answer.body)}\r\n"
    if is_last:
        head += "Connection: close\r\n"
    return f"{head}\r\n".encode() + (answer.body if with_body else b"")


def routed(routes: Mapping[str, Handler]) -> Handler:
    """routes: by method and path, such as "GET /healthz". GET also takes HEAD."""

    async def handle(request: Request) -> Answer:
        method, path = request.head.method, request.head.path
        if handler := routes.get(f"{'GET' if method == 'HEAD' else method} {path}"):
            return await handler(request)
        is_known = any(route.partition(" ")[2] == path for route in routes)
        status = HTTPStatus.METHOD_NOT_ALLOWED if is_known else HTTPStatus.NOT_FOUND
        return Answer(status, f"the request must be one of: {', '.join(routes)}\n".encode())

    return handle


class Connection(asyncio.StreamReaderProtocol):
    def __init__(self, service: Service) -> None:
        super().__init__(asyncio.StreamReader(MOST_HEAD_BYTES), self._begin)
        self._service = service
        self._serving: asyncio.Task[None] | None = None

    def _begin(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._serving = asyncio.create_task(_serve(self._service, reader, writer))
        _SERVING.add(self._serving)
        self._serving.add_done_callback(_SERVING.discard)

    def connection_lost(self, exc: Exception | None) -> None:
        super().connection_lost(None)  # nobody would retrieve the error, which asyncio logs
        if self._serving is not None and self._service.cancels:
            self._serving.cancel()


_SERVING: set[asyncio.Task[None]] = set()  # the loop has only weak references to tasks


async def _serve(
    service: Service, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    try:
        with suppress(OSError, EOFError):  # also TimeoutError
            if own := writer.get_extra_info("socket"):
                own.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                own.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            try:
                while await _answer_one(service, reader, writer):
                    pass
            except BadRequest as error:
                writer.write(encoded(error.answer, is_last=True))
                # With unread data, the kernel would reset the connection before the client reads.
                async with asyncio.timeout(1):
                    while await reader.read(MOST_HEAD_BYTES):
                        pass
    finally:
        writer.close()


async def _answer_one(
    service: Service, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> bool:
    """Returns whether another request may follow. Raises BadRequest, EOFError or OSError."""
    try:
        async with asyncio.timeout(service.idle_seconds):
            head = parse_request(await reader.readuntil(b"\r\n\r\n"), service.most_body_bytes)
    except asyncio.LimitOverrunError as error:
        why = f"the head must have at most {MOST_HEAD_BYTES} bytes"
        raise BadRequest(HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE, why) from error
    body = asyncio.create_task(_body(reader, head.length))
    try:
        request = Request(head, body, writer.get_extra_info("peercert") or {})
        answer = await _handled(service.handle, request)
        if writer.is_closing():
            return False
        writer.write(encoded(answer, head.is_last, with_body=head.method != "HEAD"))
        async with asyncio.timeout(service.idle_seconds):
            await writer.drain()
        # Other tasks run meanwhile, even if many requests have arrived.
        async with asyncio.timeout(REST_SECONDS):
            return await body is not None and not head.is_last
    finally:
        body.cancel()


async def _body(reader: asyncio.StreamReader, length: int) -> bytes | None:
    try:
        return await reader.readexactly(length)
    except EOFError:
        return None


async def _handled(handle: Handler, request: Request) -> Answer:
    try:
        return await handle(request)
    except Exception:
        log.exception("cannot answer %s %s", request.head.method, request.head.path)
        return Answer(HTTPStatus.INTERNAL_SERVER_ERROR, b"the agent's log has the reason\n")
