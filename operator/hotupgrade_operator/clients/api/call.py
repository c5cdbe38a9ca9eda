"""One call to the API server: its time limit, and its raw answer. Whatever fails is an ApiError."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, TypeVar

from hotupgrade_api.body import read_body
from hotupgrade_api.json_input import TooDeep, decode, decode_shared
from hotupgrade_operator.clients.api.error import ApiError, api_errors, refusal

CALL_SECONDS = 30.0  # the client library's own limit is five minutes
MAX_ANSWER_BYTES = 64 << 20  # of the operator's 512 MiB

T = TypeVar("T")


class AnswerTooLarge(ApiError):
    """What one or several tenants have written does not fit into one answer."""


@asynccontextmanager
async def api_call(seconds: float | None = CALL_SECONDS) -> AsyncIterator[None]:
    """Limits the time of the calls within; also a decorator. Raises ApiError."""
    with api_errors():
        async with asyncio.timeout(seconds):
            yield


async def read_answer(response: Any) -> bytes:
    """The body. Raises ApiError if the server refused, and AnswerTooLarge."""
    async with response:
        raw = await read_body(response.content, MAX_ANSWER_BYTES + 1)
    if response.status >= 400:
        raise refusal(response.status, raw, response.headers)
    if len(raw) > MAX_ANSWER_BYTES:
        raise AnswerTooLarge(f"the API server's answer has more than {MAX_ANSWER_BYTES} bytes")
    return raw


async def decode_answer(raw: bytes, kind: type[T]) -> T:
    """For a list whose objects have several owners: if one is nested too deeply, a part of it is
    left out, and the others are read. The event loop does not wait. Raises ApiError."""
    with api_errors():
        try:
            return decode(raw, kind)
        except TooDeep:
            return await asyncio.to_thread(decode_shared, raw, kind)
