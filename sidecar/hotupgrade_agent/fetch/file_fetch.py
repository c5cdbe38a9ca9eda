"""Fetches one file, with retries."""

import asyncio
import logging
import random

from hotupgrade_agent.fetch.download import Download, DownloadError
from hotupgrade_agent.fetch.retry import RetryPolicy
from hotupgrade_agent.fetch.unpack import decompress
from hotupgrade_agent.upgrade.failure import Failed, reason_not_staged
from hotupgrade_api import clock
from hotupgrade_api.agent_messages import FailureReason
from hotupgrade_api.http_url import without_secrets

log = logging.getLogger("hotupgrade.agent")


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
