"""The state in a nameless file, which outlives the process: the service manager keeps it.

It begins with the number of its format. There are two places for the state, and a word that says
which holds: a process that is killed while it writes leaves the other one whole. The lock on it
says who serves; the kernel takes it from a process that dies.
"""

import fcntl
import json
import os
import struct
from typing import Any

FORMAT = 1
PLACE = 4 << 20  # bytes of each
WHICH = struct.Struct("=II")  # place, length: eight bytes are written as one


class OtherFormat(Exception):
    """The state was written by a version that this one does not understand."""


class Snapshot:
    def __init__(self, descriptor: int | None) -> None:
        """None: there is no state yet."""
        if descriptor is None:
            descriptor = os.open("/dev/shm", os.O_TMPFILE | os.O_RDWR, 0o600)  # noqa: S108  (no name)
            os.pwrite(descriptor, FORMAT.to_bytes(8), 0)
        self.descriptor = descriptor
        found = int.from_bytes(os.pread(self.descriptor, 8, 0))
        if found != FORMAT:
            raise OtherFormat(f"cannot take the state over: it has format {found}, not {FORMAT}")

    def acquire(self) -> None:
        """Waits until no other process serves."""
        fcntl.lockf(self.descriptor, fcntl.LOCK_EX)

    def release(self) -> None:
        fcntl.lockf(self.descriptor, fcntl.LOCK_UN)

    def load(self) -> dict[str, Any]:
        """Empty where nothing was saved yet."""
        place, length = self._which()
        raw = os.pread(self.descriptor, length, self._at(place))
        state: dict[str, Any] = json.loads(raw) if raw else {}
        return state

    def save(self, state: dict[str, Any]) -> None:
        raw = json.dumps(state).encode()
        if len(raw) > PLACE:
            raise ValueError(f"cannot save the state: it has {len(raw)} of {PLACE} bytes")
        place = 1 - self._which()[0]
        os.pwrite(self.descriptor, raw, self._at(place))
        os.pwrite(self.descriptor, WHICH.pack(place, len(raw)), 8)

    def _which(self) -> tuple[int, int]:
        place, length = WHICH.unpack(os.pread(self.descriptor, 8, 8).ljust(8, b"\0"))
        return place, length

    def _at(self, place: int) -> int:
        return 4096 + place * PLACE
