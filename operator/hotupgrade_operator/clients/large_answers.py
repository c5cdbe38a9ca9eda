"""Limits the memory of the answers that agents are still sending.

Thousands of agents are watched at the same time. Hostile ones could each begin a large answer, and
never end it.
"""

from typing import Protocol

LARGE_BYTES = 16 << 10  # a usual status has a tenth of that
MAX_LARGE = 64  # at the same time; more than a reconcile calls


class Receiver(Protocol):
    def fail(self, why: str) -> None: ...


class LargeAnswers:
    """The oldest one makes room for a new one: an agent that works needs only milliseconds."""

    def __init__(self) -> None:
        self._receivers: dict[Receiver, None] = {}  # the oldest first

    def add(self, receiver: Receiver) -> None:
        self._receivers[receiver] = None
        if len(self._receivers) > MAX_LARGE:
            oldest = next(iter(self._receivers))
            self.discard(oldest)
            oldest.fail(f"its answer is large, and {MAX_LARGE} later ones began before it ended")

    def discard(self, receiver: Receiver) -> None:
        self._receivers.pop(receiver, None)
