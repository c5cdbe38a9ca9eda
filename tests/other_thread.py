"""Runs a coroutine in another thread's event loop, as the holder of the Lease does."""

import asyncio
import threading
from collections.abc import Callable, Coroutine
from typing import Any

import uvloop

from hotupgrade_operator.runtime.tasks import run_in_loop


async def run_in_thread(work: Callable[[], Coroutine[Any, Any, None]]) -> None:
    loop = uvloop.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, daemon=True)
    thread.start()
    try:
        await run_in_loop(loop, work)
    finally:
        loop.call_soon_threadsafe(loop.stop)
        await asyncio.to_thread(thread.join)
        loop.close()
