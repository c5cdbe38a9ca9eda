"""Downloads one file over http or https, resuming after errors; the digest is computed on the
way."""

import asyncio
import hashlib
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

from hotupgrade_agent.fetch.error_code import reason
from hotupgrade_agent.fetch.outbound import IDLE_SECONDS, Outbound, ProxyRefused
from hotupgrade_agent.fetch.partial_file import PartialFile
from hotupgrade_agent.fetch.size_limit import SizeLimit
from hotupgrade_agent.http.head import BadResponse, Head
from hotupgrade_agent.http.response import Response
from hotupgrade_api.http_url import HttpUrl, without_secrets

CHUNK_BYTES = 256 << 10
MOST_REDIRECTS = 10
REDIRECTS = {301, 302, 303, 307, 308}
TEMPORARY = {408, 429}  # Request Timeout, Too Many Requests; every 5xx is temporary, too


class DownloadError(Exception):
    """is_temporary: another request may return the file, or the rest of it. status: that of the
    response which refuses the file; 0: none does."""

    def __init__(
        self, why: str, is_temporary: bool, retry_after: float = 0.0, status: int = 0
    ) -> None:
        super().__init__(why)
        self.is_temporary = is_temporary
        self.retry_after = retry_after  # seconds; 0: the server sent none
        self.status = status


class Download:
    """After an error only the rest is requested, if the server supports ranges or an ETag
    identifies the file. Otherwise each request starts at byte 0."""

    def __init__(self, url: str, partial: Path, limit: SizeLimit, outbound: Outbound) -> None:
        self._url = url
        self._outbound = outbound
        self.shown = without_secrets(url, url)  # for messages
        self.partial = partial
        self.limit = limit
        self._digest = hashlib.sha256()
        self.file = PartialFile()
        self.encoding = ""  # the Content-Encoding

    async def resume(self, seconds: float) -> str:
        """Fetches the rest within so many seconds and returns the sha256 of the whole file. Raises
        DownloadError, and Failed if the file is too large."""
        try:
            async with asyncio.timeout(seconds):
                await self._next_part()
                while not self.file.is_whole():
                    await self._next_part()
        # ValueError: the URL's host is no host name.
        except (OSError, BadResponse, ProxyRefused, ValueError) as error:
            is_temporary = not isinstance(error, ssl.SSLError | ProxyRefused | ValueError)
            raise DownloadError(str(error) or type(error).__name__, is_temporary) from error
        return self._digest.hexdigest()

    def restart(self) -> None:
        self.file = PartialFile()

    async def _next_part(self) -> None:
        async with self._response() as response:
            if self.file.is_at_end(response.head):
                self.file = replace(self.file, total=self.file.size)
                return
            try:
                self._accept(response.head)
            except DownloadError as error:
                error.args = (await reason(response),)
                raise
            size = self.file.size
            self.limit.check(size + (response.head.length or 0))
            self._append(b"")  # creates the file, even if it stays empty
            while data := await _read(response):
                self.limit.check(self.file.size + len(data))
                self._append(data)
        if self.file.size == size and not self.file.is_whole():
            raise DownloadError("the server sends empty parts", True)

    @asynccontextmanager
    async def _response(self) -> AsyncIterator[Response]:
        """The response after redirects. Credentials are sent only to the URL's own server."""
        first = url = HttpUrl.parse(self._url)
        headers = {"Accept": "*/*", "Accept-Encoding": "identity", "User-Agent": "hotupgrade"}
        headers |= self.file.headers()
        for _ in range(MOST_REDIRECTS + 1):
            async with self._outbound.get(url, headers) as response:
                location = response.head.get("location")
                if response.head.status not in REDIRECTS or not location:
                    yield response
                    return
            url = url.redirected(location)
            if url.origin == first.origin and not url.user_info:
                url = replace(url, user_info=first.user_info)
        raise DownloadError(f"redirected {MOST_REDIRECTS + 1} times, last to {url}", False)

    def _accept(self, head: Head) -> None:
        """Raises DownloadError if the body is neither the file nor its rest."""
        if head.status >= 500 or head.status in TEMPORARY:
            retry_after = head.get("retry-after")  # a date is ignored: the back-off applies
            raise DownloadError(
                head.answer, True, float(retry_after) if retry_after.isdecimal() else 0.0
            )
        file = self.file.before(head)
        if file is None:
            # A request without a range may succeed.
            is_temporary = self.file.can_resume() or head.status == 206
            self.restart()
            raise DownloadError(head.answer, is_temporary, status=head.status)
        if file.size == 0:
            self._digest = hashlib.sha256()
        self.file = file
        self.encoding = head.get("content-encoding").lower()

    def _append(self, data: bytes) -> None:
        try:
            with self.partial.open("ab" if self.file.size else "wb") as file:
                file.write(data)
        except OSError as error:
            raise DownloadError(str(error), False) from error
        self._digest.update(data)
        self.file = replace(self.file, size=self.file.size + len(data))


async def _read(response: Response) -> bytes:
    async with asyncio.timeout(IDLE_SECONDS):
        return await response.read(CHUNK_BYTES)
