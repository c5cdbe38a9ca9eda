"""The reconciles' thread pauses for a busy webhook, but not forever."""

import asyncio
import sys
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass

import pytest

from hotupgrade_operator.runtime.precedence import MIN_SHARE, Precedence, turn_seconds
from tests.functional.operator.operator_parts import until
from tests.other_thread import run_in_thread

MAX_REQUESTS = 20_000


@dataclass
class Reconciles:
    count: int = 0


@asynccontextmanager
async def reconciling(precedence: Precedence) -> AsyncIterator[Reconciles]:
    done = Reconciles()

    async def work() -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(precedence.give_way())
            while True:
                done.count += 1
                await asyncio.sleep(0.001)

    thread = asyncio.create_task(run_in_thread(work))
    try:
        await until(lambda: done.count > 0)
        yield done
    finally:
        thread.cancel()
        await asyncio.gather(thread, return_exceptions=True)


async def answer(requests: int, precedence: Precedence, seconds: float = 0.001) -> None:
    """Each takes so much CPU time, and lets other threads run."""
    for _ in range(requests):
        precedence.claim()
        end = time.thread_time() + seconds
        while time.thread_time() < end:
            pass
        await asyncio.sleep(0)


async def test_reconciles_pause_until_the_webhook_is_idle() -> None:
    precedence = Precedence(max_pause_seconds=120, idle_seconds=0.0009)
    async with reconciling(precedence) as done:
        for _ in range(MAX_REQUESTS // 500):
            before = done.count
            await answer(500, precedence)
            if done.count == before:
                break
        assert done.count == before
        await until(lambda: done.count > before)


async def test_webhook_that_is_never_idle_does_not_stop_the_reconciles() -> None:
    precedence = Precedence(max_pause_seconds=0.01)
    async with reconciling(precedence) as done:
        wanted = done.count + 100
        for _ in range(MAX_REQUESTS // 10):
            # Only a request this long forces a handover of the interpreter's lock. After a shorter
            # one, a busy machine wakes the other thread too late to get it.
            await answer(1, precedence, 2 * sys.getswitchinterval())
            if done.count >= wanted:
                break
        assert done.count >= wanted


@pytest.mark.parametrize("paused", [0.0, 0.001, 0.3, 1.0])
def test_reconciles_keep_their_share_of_the_time(paused: float) -> None:
    turn = turn_seconds(paused)
    assert round(turn / (turn + paused), 6) >= MIN_SHARE
