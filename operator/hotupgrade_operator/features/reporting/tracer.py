"""Sends one trace to the collector, in a thread of its own."""

import asyncio
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import cached_property
from typing import TYPE_CHECKING

from hotupgrade_api.http_secret import HEADERS, headers_of
from hotupgrade_operator.features.reporting.attempts import NotSent
from hotupgrade_operator.features.reporting.spans import Span
from hotupgrade_operator.runtime.allowed_requests import OWN_HEADERS

if TYPE_CHECKING:
    from hotupgrade_operator.features.reporting.otlp import Exporter


class Tracer:
    def __init__(self, endpoint: str, headers: str = "") -> None:
        """`headers` has one `NAME: VALUE` in each line."""
        self._headers = headers
        self._endpoint = endpoint
        # A collector that hangs must not take the threads that others need.
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="traces")

    async def send(self, trace_id: str, spans: Sequence[Span]) -> None:
        """Tries once. Raises NotSent."""
        loop = asyncio.get_running_loop()
        await loop.run_in_executor(self._thread, lambda: self._exporter.export(trace_id, spans))

    def close(self) -> None:
        self._thread.shutdown(wait=False, cancel_futures=True)

    @cached_property
    def _exporter(self) -> Exporter:
        from hotupgrade_operator.features.reporting.otlp import Exporter  # noqa: PLC0415  (see there)

        try:
            headers = headers_of({HEADERS: self._headers.encode()}, OWN_HEADERS)
        except ValueError as error:
            raise NotSent(f"cannot use tracing.headersSecret: {error}", final=True) from None
        return Exporter(self._endpoint, headers)
