"""Agent <-> launcher: newline-delimited JSON over the launcher's Unix socket.

One request per line, one answer per line, in the same order; a line has at most MAX_LINE bytes. `v`
is the protocol's version. Commands are idempotent: the sender chooses the ID `upgrade`, and a
command that was already carried out gets the same answer again. Durations are in seconds.
"""

from enum import StrEnum

from hotupgrade_api.launcher_status import (
    VERSION,
    LauncherStatus,
)
from hotupgrade_api.wire import Wire

MAX_LINE = 1 << 20


class LauncherErrorCode(StrEnum):
    INVALID = "Invalid"  # the command itself is wrong
    BUSY = "Busy"  # another upgrade is under way
    NOT_FOUND = "NotFound"  # no upgrade of that id
    CONFLICT = "Conflict"  # not possible in that upgrade's state
    UNSUPPORTED = "Unsupported"  # the mode in force cannot do it
    REFUSED = "Refused"  # verification or memory headroom


class LauncherError(Wire, frozen=True, kw_only=True):
    code: LauncherErrorCode
    message: str


class LauncherAnswer(Wire, frozen=True, kw_only=True):
    """Exactly one of status and error."""

    status: LauncherStatus | None = None
    error: LauncherError | None = None
    v: int = VERSION
