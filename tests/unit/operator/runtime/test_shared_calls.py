"""Callers that need the same answer at the same time share one call."""

import asyncio
from functools import partial

import pytest

from hotupgrade_operator.runtime.tasks import SharedCalls


async def test_calls_under_way_are_shared_by_key_and_later_ones_are_new() -> None:
    calls, made = SharedCalls(), list[str]()

    async def read(key: str) -> str:
        made.append(key)
        await asyncio.sleep(0)
        return key.upper()

    for _ in range(2):
        answers = await asyncio.gather(*(calls.get(key, partial(read, key)) for key in "aab"))
        assert answers == ["A", "A", "B"]
    assert sorted(made) == ["a", "a", "b", "b"]


async def test_callers_share_the_error_and_a_cancelled_one_does_not_end_the_call() -> None:
    calls, begun = SharedCalls(), asyncio.Event()

    async def fail() -> None:
        begun.set()
        await asyncio.sleep(0.01)
        raise ValueError("no")

    first = asyncio.create_task(calls.get("x", fail))
    await begun.wait()
    second = asyncio.create_task(calls.get("x", fail))
    await asyncio.sleep(0)
    first.cancel()
    with pytest.raises(ValueError, match="no"):
        await second
    with pytest.raises(asyncio.CancelledError):
        await first
