"""Whether a container's memory limit leaves room for a second process.

The estimate for the new process is what the old one uses. The launcher kills the new process when
both together reach KILL_PERCENT of the limit. With `resources: Resize`, the container is enlarged
until there is room.
"""

import msgspec

from hotupgrade_api.launcher_messages import LauncherStatus, ProcessGeneration, ProcessState
from hotupgrade_operator.kube.enlargement import MEBIBYTE

KILL_PERCENT = 95  # the launcher uses the same value


class Headroom(msgspec.Struct, frozen=True, gc=False):
    """In bytes. used: by the whole container; process: by the one that serves. A struct, because a
    plan makes one for each pod."""

    limit: int
    used: int
    process: int

    @property
    def room(self) -> int:
        return max(0, self.limit * KILL_PERCENT // 100 - self.used)

    @property
    def lacks(self) -> bool:
        return self.room < self.process

    @property
    def tight(self) -> bool:
        """There is room, but not for a process that uses 50 % more."""
        return not self.lacks and self.room < self._wanted

    @property
    def enough(self) -> int:
        """The limit with room for a process that uses 50 % more, in whole MiB; the present one if
        it has that."""
        if self.room >= self._wanted:
            return self.limit
        least = (self.used + self._wanted) * 100 // KILL_PERCENT + 1
        return (least // MEBIBYTE + 1) * MEBIBYTE

    @property
    def _wanted(self) -> int:
        return self.process * 3 // 2

    def __str__(self) -> str:
        return (
            f"below {KILL_PERCENT} % of the memory limit, {mebibytes(self.limit)}, there are "
            f"{mebibytes(self.room)} for a second process, and the first takes "
            f"{mebibytes(self.process)}"
        )


def headroom_of(launcher: LauncherStatus) -> Headroom | None:
    """None: there is no limit, or no estimate, as while two processes run."""
    if launcher.memory_limit_bytes <= 0:
        return None
    alive = live_processes(launcher)
    used = launcher.memory_bytes
    # Forked workers share pages, and each counts them: their sum may exceed the container's use.
    process = min(alive[0].rss_bytes, used) if len(alive) == 1 else 0
    return Headroom(launcher.memory_limit_bytes, used, process) if process > 0 else None


def live_processes(launcher: LauncherStatus) -> list[ProcessGeneration]:
    return [each for each in launcher.generations if each.state is not ProcessState.EXITED]


def mebibytes(count: int) -> str:
    return f"{count / MEBIBYTE:.0f} MiB"
