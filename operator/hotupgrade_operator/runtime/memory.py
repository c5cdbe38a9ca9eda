"""Keeps the process small with thousands of pods and their TLS connections."""

import asyncio
import ctypes
import gc
from asyncio import sslproto

# One TLS record. asyncio makes a buffer of 256 KiB for each connection.
BUFFER_BYTES = 16 << 10
# With thousands of pods, Python's 700 would take a third of the CPU time.
GC_THRESHOLD = 200_000
M_MMAP_THRESHOLD = -3  # mallopt(3)
TRIM_SECONDS = 30.0
DEFAULT_LIMIT_BYTES = 512 << 20  # the chart's
# Measured with `make bench-fleet`, at the peak of a rollback. The first has a reserve for the
# webhook and for large answers; the last includes a watch, a command and the kernel's socket.
BASE_BYTES, POD_BYTES, CONNECTION_BYTES = 185 << 20, 16 << 10, 72 << 10
LEAST_CONNECTIONS = 1000

_libc = ctypes.CDLL(None)


def most_connections(limit_bytes: int, pods: int) -> int:
    """Pure: how many connections to agents fit into the memory limit."""
    return max((limit_bytes - BASE_BYTES - pods * POD_BYTES) // CONNECTION_BYTES, LEAST_CONNECTIONS)


def configure() -> None:
    """Call it before the first connection."""
    gc.set_threshold(GC_THRESHOLD)
    gc.freeze()  # what is imported stays, so no collection has to visit it
    sslproto.SSLProtocol.max_size = BUFFER_BYTES
    if hasattr(_libc, "mallopt"):  # glibc returns each buffer to the system when it is freed
        _libc.mallopt(M_MMAP_THRESHOLD, BUFFER_BYTES)


async def run() -> None:
    """Returns what connections have left free to the system, until cancelled. glibc itself does
    that only for the end of its heap."""
    while hasattr(_libc, "malloc_trim"):
        await asyncio.sleep(TRIM_SECONDS)
        await asyncio.to_thread(_libc.malloc_trim, 0)
    await asyncio.Event().wait()
