"""Limits the memory of the answers that agents are still sending.

Thousands of agents are watched at the same time. Hostile ones could each begin a large answer, and
never end it.
"""

from typing import Protocol

LARGE_BYTES = 16 << 10  # smaller answers do not count; a usual status has a tenth of that
MAX_TOTAL_BYTES = 64 << 20


class Receiver(Protocol):
    def fail(self, why: str) -> None: ...


class LargeAnswers:
    """The oldest ones make room for a new one: an agent that works needs only milliseconds."""

    def __init__(self) -> None:
        self._sizes: dict[Receiver, int] = {}  # the oldest first
        self._total = 0

    def put(self, receiver: Receiver, size: int) -> None:
        """size: the bytes of its answer so far."""
        self._total += size - self._sizes.get(receiver, 0)
        self._sizes[receiver] = size
        while self._total > MAX_TOTAL_BYTES:
            oldest = next(iter(self._sizes))
            self.discard(oldest)
            oldest.fail("its answer is large and incomplete, and later ones need the memory")

    def discard(self, receiver: Receiver) -> None:
        self._total -= self._sizes.pop(receiver, 0)
