import asyncio

import pytest

from hotupgrade_operator.runtime.tasks import for_each


async def test_works_on_a_few_items_at_a_time() -> None:
    running, most, done = 0, 0, []

    async def work(item: int) -> None:
        nonlocal running, most
        running += 1
        most = max(most, running)
        await asyncio.sleep(0)
        running -= 1
        done.append(item)

    await for_each(range(20), work, 3)
    assert (sorted(done), most) == (list(range(20)), 3)
    await for_each((), work, 3)


async def test_ends_with_the_first_failure() -> None:
    done = []

    async def work(item: int) -> None:
        await asyncio.sleep(0)
        if item == 4:
            raise ValueError(item)
        done.append(item)

    with pytest.raises(ValueError, match="4"):
        await for_each(range(100), work, 3)
    await asyncio.sleep(0.01)
    assert len(done) < 10
