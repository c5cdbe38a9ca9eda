"""Does the same work for many items, a few at a time. A task for each would take more memory."""

import asyncio
from collections.abc import Callable, Collection, Coroutine
from typing import Any, TypeVar

T = TypeVar("T")


async def for_each(
    items: Collection[T], work: Callable[[T], Coroutine[Any, Any, None]], max_concurrent: int
) -> None:
    """If one fails, the others are cancelled. Raises what that one raised."""
    remaining = iter(items)

    async def worker() -> None:
        for item in remaining:
            await work(item)

    workers: list[asyncio.Task[None]] = []
    try:
        for _ in range(min(max_concurrent, len(items))):
            workers.append(asyncio.create_task(worker()))
            await asyncio.sleep(0)  # the first item does not wait until all others have begun
        await asyncio.gather(*workers)
    finally:
        for each in workers:
            each.cancel()
