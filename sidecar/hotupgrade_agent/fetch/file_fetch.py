"""Fetches one file, with retries. Decompresses it if the server has sent it with a
Content-Encoding, although it must not."""

import asyncio
import gzip
import hashlib
import logging
import random
import zlib
from pathlib import Path

from hotupgrade_agent.fetch.download import CHUNK_BYTES, Download, DownloadError
from hotupgrade_agent.fetch.retry import RetryPolicy
from hotupgrade_agent.fetch.size_limit import SizeLimit
from hotupgrade_agent.upgrade.failure import Failed, reason_not_staged
from hotupgrade_api import clock
from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.http_url import without_secrets

log = logging.getLogger("hotupgrade.agent")

GZIP = ("gzip", "x-gzip")
NOT_ENCODED = ("", "identity")


async def fetch(download: Download, sha256: str | None, retries: RetryPolicy) -> None:
    """Retries until the file has this digest; None: any. Raises Failed with the last error."""
    began, tries, wrong_digests = clock.monotonic(), 0, set[str]()
    while True:
        tries += 1
        try:
            got = await download.resume(retries.total_seconds - (clock.monotonic() - began))
            if sha256 in (None, got) or await asyncio.to_thread(decompress, download, sha256):
                return
            if download.file.has_end or got in wrong_digests:
                why = f"{download.shown}: sha256 is {got}, the spec says {sha256}"
                raise Failed(FailureReason.DIGEST_MISMATCH, why)
            wrong_digests.add(got)
            download.restart()
            raise DownloadError("its sha256 is wrong after a transfer in parts", True)
        except DownloadError as error:
            why = without_secrets(str(error))
            elapsed, jitter = clock.monotonic() - began, random.random()  # noqa: S311  (no secret)
            pause = retries.pause(tries, elapsed, error.retry_after, jitter)
            if not error.is_temporary or pause is None:
                often = f", tried {tries} times" if tries > 1 else ""
                why = f"cannot fetch {download.shown}{often}: {why}"
                raise Failed(reason_not_staged(error.__cause__), why) from error
            log.warning("cannot fetch %s: %s; tries again in %.1f s", download.shown, why, pause)
        await asyncio.sleep(pause)


def decompress(download: Download, sha256: str) -> bool:
    """Whether the decompressed file has this digest; it then replaces the compressed one. Raises
    DownloadError for an unknown encoding, Failed if the file is too large, and OSError."""
    if download.encoding in NOT_ENCODED:
        return False
    if download.encoding not in GZIP:
        raise DownloadError(
            f"the server sends it with Content-Encoding {download.encoding:.50}", False
        )
    target = download.partial.with_name(f"decompressed-{download.partial.name}")
    try:
        if _decompress(download.partial, target, download.limit) != sha256:
            return False
        target.rename(download.partial)
        return True
    finally:
        target.unlink(missing_ok=True)


def _decompress(compressed: Path, to: Path, limit: SizeLimit) -> str:
    """The digest of the decompressed file; empty if the file is not compressed."""
    digest, size, compressed_bytes = hashlib.sha256(), 0, compressed.stat().st_size
    with gzip.open(compressed) as source, to.open("wb") as target:
        while True:
            try:
                data = source.read(CHUNK_BYTES)
            except (gzip.BadGzipFile, EOFError, zlib.error):
                return ""
            if not data:
                return digest.hexdigest()
            size += len(data)
            limit.check(size, compressed_bytes)
            digest.update(data)
            target.write(data)
