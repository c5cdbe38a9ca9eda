"""A coroutine in a thread of its own ends with its caller, and the caller gets its error."""

import asyncio
import threading
import time

import pytest

from tests.other_thread import run_in_thread


async def test_event_loop_goes_on_while_the_other_one_is_busy() -> None:
    threads = []

    async def work() -> None:
        threads.append(threading.current_thread())
        time.sleep(0.2)  # noqa: ASYNC251  (as a long computation)

    turns = 0
    task = asyncio.create_task(run_in_thread(work))
    while not task.done():
        await asyncio.sleep(0.001)
        turns += 1
    assert threads != [threading.current_thread()]
    assert turns > 2


async def test_error_of_the_work_is_raised() -> None:
    async def work() -> None:
        raise ValueError("no")

    with pytest.raises(ValueError, match="no"):
        await run_in_thread(work)


async def test_cancelled_caller_waits_until_the_work_has_cleaned_up() -> None:
    begun, cleaned = threading.Event(), []

    async def work() -> None:
        begun.set()
        try:
            await asyncio.sleep(60)
        finally:
            await asyncio.sleep(0.01)
            cleaned.append(True)

    task = asyncio.create_task(run_in_thread(work))
    await asyncio.to_thread(begun.wait)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert cleaned == [True]
