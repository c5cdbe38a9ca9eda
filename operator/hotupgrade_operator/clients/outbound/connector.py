"""Connections to servers that are not trusted: only to allowed addresses, and with a limit for what
a server sends."""

import asyncio
import socket
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from ipaddress import ip_address

import aiohttp
from aiohttp.abc import AbstractResolver, ResolveResult
from aiohttp.client_proto import ResponseHandler

from hotupgrade_operator.runtime.allowed_requests import AllowedHosts

MAX_BYTES = 1 << 20  # of an answer's body
MAX_RECEIVED_BYTES = 2 * MAX_BYTES  # with its head, interim responses (1xx) and chunk extensions
MAX_LINES = 10_000  # aiohttp needs time for each header, interim response and chunk


def connector(allowed: AllowedHosts) -> aiohttp.TCPConnector:
    """Without a limit for the number: callers limit the connections of each namespace."""
    made = aiohttp.TCPConnector(resolver=_CheckedResolver(allowed), limit=0, force_close=True)
    # aiohttp has no option for this. A server that sends interim responses without end would take
    # most of the operator's CPU time until the timeout.
    protocol: type[ResponseHandler] = _BoundedAnswer
    made._factory = partial(protocol, loop=asyncio.get_running_loop())
    return made


class _BoundedAnswer(ResponseHandler):
    """Of a connection with one request."""

    _received = _lines = 0

    def data_received(self, data: bytes) -> None:
        self._received += len(data)
        self._lines += data.count(b"\n")
        if self._received <= MAX_RECEIVED_BYTES and self._lines <= MAX_LINES:
            super().data_received(data)
        elif self.transport is not None:
            self.transport.abort()


class _CheckedResolver(AbstractResolver):
    """Resolves only to allowed addresses. Each look-up runs in a thread of its own: a slow name
    server would block the few threads of the event loop for a minute."""

    def __init__(self, allowed: AllowedHosts) -> None:
        self._allowed = allowed

    async def resolve(
        self, host: str, port: int = 0, family: socket.AddressFamily = socket.AF_UNSPEC
    ) -> list[ResolveResult]:
        """Refuses the name if one of its addresses is refused: the next connection may use it."""
        thread = ThreadPoolExecutor(1, "look-up")
        look_up = partial(
            socket.getaddrinfo, host, port, family, socket.SOCK_STREAM, flags=socket.AI_ADDRCONFIG
        )
        try:
            found = await asyncio.get_running_loop().run_in_executor(thread, look_up)
        finally:
            thread.shutdown(wait=False)
        results: list[ResolveResult] = []
        for of_family, _, protocol, _, (address, of_port, *_) in found:
            self._allowed.check_address(
                host.rstrip(".").lower(), ip_address(str(address).partition("%")[0])
            )
            results.append(
                ResolveResult(
                    hostname=host,
                    host=str(address),
                    port=int(of_port),
                    family=of_family,
                    proto=protocol,
                    flags=socket.AI_NUMERICHOST,
                )
            )
        return results

    async def close(self) -> None:
        """Nothing to close."""
