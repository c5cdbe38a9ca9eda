"""Sends a request to a server that a user named.

The host is checked before and after it is resolved, and the connection goes to the address that was
checked. Redirects are not followed. The size of an answer is limited. An error contains nothing of
the URL but its host and port, and no text of a header or an answer.
"""

import os
import ssl
from collections.abc import Mapping
from dataclasses import dataclass, field

import aiohttp
from yarl import URL

from hotupgrade_operator.clients.outbound.connector import MAX_BYTES, connector
from hotupgrade_operator.runtime.allowed_requests import AllowedHosts, HostRefused

SECONDS = 10.0


class SendError(Exception):
    """There is no answer; the message says why. refused: by the checks of the address. silent: the
    time ran out, as it does if a NetworkPolicy drops the packets."""

    def __init__(self, message: str, refused: bool = False, silent: bool = False) -> None:
        super().__init__(message)
        self.refused = refused
        self.silent = silent

    def with_advice(self, values: str) -> str:
        """values: the part of the chart's values that allows this server."""
        key = "allowedHosts" if self.refused else "ports" if self.silent else ""
        return f"{self}; see {values}.{key} in the chart's values" if key else str(self)


@dataclass(frozen=True)
class Access:
    """What a server needs besides its URL. tls: None for the CAs of the operator's system."""

    headers: Mapping[str, str] = field(default_factory=dict, repr=False)
    tls: ssl.SSLContext | None = None


ANONYMOUS = Access()


@dataclass(frozen=True)
class Reply:
    status: int
    headers: Mapping[str, str]
    body: bytes


class Sender:
    """One client for all servers. Create it inside the running event loop."""

    def __init__(self, allowed: AllowedHosts) -> None:
        self.allowed = allowed
        self._session = aiohttp.ClientSession(
            connector=connector(allowed),
            headers={"Accept-Encoding": "identity"},
            auto_decompress=False,  # a small body must not become a large one
            cookie_jar=aiohttp.DummyCookieJar(),
        )

    async def close(self) -> None:
        await self._session.close()

    async def post(
        self,
        url: str,
        body: bytes,
        content_type: str,
        access: Access = ANONYMOUS,
        seconds: float = SECONDS,
    ) -> Reply:
        """The answer, whatever its status is. Raises SendError."""
        try:
            self.allowed.check_server(url)
            async with self._session.post(
                _as_written(url),
                data=body,
                headers={**access.headers, "Content-Type": content_type},
                ssl=access.tls or True,
                allow_redirects=False,
                timeout=aiohttp.ClientTimeout(total=seconds),
            ) as response:
                return Reply(response.status, response.headers, await _body(response))
        except (aiohttp.ClientError, TimeoutError, OSError, ValueError) as error:
            raise _send_error(error, seconds) from None  # the cause may quote the URL


def _as_written(url: str) -> URL:
    """aiohttp would decode %2F in a query, which may be signed, as that of Teams is."""
    return URL(url, encoded=all("!" <= each <= "~" for each in url))


async def _body(response: aiohttp.ClientResponse) -> bytes:
    raw = bytearray()
    async for chunk in response.content.iter_chunked(1 << 16):
        raw += chunk
        if len(raw) > MAX_BYTES:
            raise SendError(f"the answer has more than {MAX_BYTES} bytes")
    return bytes(raw)


def _send_error(error: Exception, seconds: float) -> SendError:
    cause: BaseException | None = error
    while cause is not None:
        if isinstance(cause, HostRefused):
            return SendError(str(cause), refused=True)
        if isinstance(cause, ssl.SSLCertVerificationError) and hasattr(cause, "verify_message"):
            return SendError(f"its certificate is not accepted: {cause.verify_message}")
        cause = cause.__cause__
    if isinstance(error, TimeoutError):
        return SendError(f"no answer within {seconds:.0f} s", silent=True)
    if isinstance(error, aiohttp.ClientSSLError):
        return SendError("the TLS handshake failed")
    if isinstance(error, aiohttp.ClientConnectorDNSError):
        return SendError("its name cannot be resolved")
    if isinstance(error, aiohttp.ClientConnectorError) and error.os_error.errno:
        return SendError(os.strerror(error.os_error.errno))
    return SendError(type(error).__name__)  # the text of some errors quotes the URL or the answer
