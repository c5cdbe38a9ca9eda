"""What the operator remembers for a while only, and may lose when it restarts."""

import time
from typing import Generic, TypeVar

T = TypeVar("T")


class Expiring(Generic[T]):
    """By the pod's UID."""

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._values: dict[str, tuple[T, float]] = {}  # with their end by the monotonic clock

    def put(self, pod_uid: str, value: T, seconds: float = 0.0) -> None:
        """seconds: 0 for the usual time."""
        now = time.monotonic()
        self._values = {uid: each for uid, each in self._values.items() if now < each[1]}
        self._values[pod_uid] = (value, now + (seconds or self._seconds))

    def get(self, pod_uid: str) -> T | None:
        value, until = self._values.get(pod_uid, (None, 0.0))
        return value if time.monotonic() < until else None

    def forget(self, pod_uid: str) -> None:
        self._values.pop(pod_uid, None)
