"""Decides whether a container's memory limit leaves room for a second process.

The new process is estimated to need as much memory as the old process did at its peak. Together
they must leave a margin below the limit, or the launcher kills the new process; the launcher's
guard/memory.go has the same rule. A process can grow faster than the launcher reacts, and cgroup v2
then kills both processes. So there should be room for a process that is 50 % larger. Otherwise the
container is enlarged, if the spec allows that.
"""

import msgspec

from hotupgrade_api.launcher_status import LauncherStatus, ProcessGeneration, ProcessState
from hotupgrade_operator.objects.records.enlargement import MEBIBYTE

KILL_PERCENT = 95
START_MARGIN = 32 * MEBIBYTE  # or an eighth of the limit, if that is less


class Headroom(msgspec.Struct, frozen=True, gc=False):
    """All figures are bytes. `used` covers the whole container; `process` and `peak` cover the
    process that serves. This is a struct for speed, because a plan makes one for each pod."""

    limit: int
    used: int
    process: int
    peak: int

    @property
    def room(self) -> int:
        return max(0, self._usable_bytes - self.used)

    @property
    def is_insufficient(self) -> bool:
        return self.room < self.peak

    @property
    def fits_twice(self) -> bool:
        """Returns whether a second process would fit if only the serving process used memory,
        without probes and exited processes."""
        return self.process + self._wanted_bytes <= self._usable_bytes

    @property
    def is_tight(self) -> bool:
        """Returns whether there is no room for a second process that uses 50 % more than the
        first."""
        return self.room < self._wanted_bytes

    @property
    def is_nearly_tight(self) -> bool:
        """Returns whether the limit would be tight if the container used another tenth of it."""
        return self.room - self.limit // 10 < self._wanted_bytes

    @property
    def needed_limit(self) -> int:
        """Returns a limit, in whole MiB, that leaves the second process as much memory as a new pod
        would have. A limit that is not tight is returned unchanged."""
        if not self.is_tight:
            return self.limit
        both = max(self.used, self.peak) + self.limit
        minimum = max(both * 100 // KILL_PERCENT, both + min(START_MARGIN, both // 7)) + 1
        return (minimum // MEBIBYTE + 1) * MEBIBYTE

    @property
    def _usable_bytes(self) -> int:
        margin = min(START_MARGIN, self.limit // 8)
        return min(self.limit * KILL_PERCENT // 100, self.limit - margin)

    @property
    def _wanted_bytes(self) -> int:
        return self.peak * 3 // 2

    def __str__(self) -> str:
        return (
            f"the memory limit, {mebibytes(self.limit)}, leaves {mebibytes(self.room)} for a "
            f"second process, and the first took {mebibytes(self.peak)} at its peak"
        )


def headroom_of(launcher: LauncherStatus | None, declared_limit: int = 0) -> Headroom | None:
    """Returns None without a limit or an estimate, as while two processes run. The limit in the
    pod's spec counts if the launcher cannot read its cgroup. The spec's limit also counts if it is
    the lower one, because the kubelet may take a minute to lower a limit that the last release has
    raised."""
    if launcher is None or len(alive := live_processes(launcher)) != 1:
        return None
    limit = min(filter(None, (launcher.memory_limit_bytes, declared_limit)), default=0)
    # A figure of 0 means unknown. If both figures are unknown, the launcher refuses the start.
    used = launcher.memory_bytes or alive[0].rss_bytes
    resident = alive[0].rss_bytes or used
    # Forked workers share pages, and each counts them: their sum may exceed the container's use.
    process = min(resident, used)
    peak = min(process + max(0, alive[0].peak_bytes - resident), limit)
    return Headroom(limit, used, process, peak) if used and limit > 0 else None


def live_processes(launcher: LauncherStatus) -> list[ProcessGeneration]:
    return [each for each in launcher.generations if each.state is not ProcessState.EXITED]


def mebibytes(count: int) -> str:
    return f"{count / MEBIBYTE:.0f} MiB"
