"""The launcher's tables of UDP flows, seen from outside."""

import contextlib
import re
from pathlib import Path

from tests.functional.launcher.sockets.datagrams import Flow
from tests.functional.launcher_process import until

FULL_TABLE_BYTES = 2 << 20  # at least
MORE_THAN_A_SMALL_TABLE = 600  # flows


def bpf_bytes(pid: int) -> int:
    """The kernel memory of the BPF tables and programs that a process holds."""
    total = 0
    for info in Path(f"/proc/{pid}/fdinfo").iterdir():
        with contextlib.suppress(FileNotFoundError):  # it was closed meanwhile
            total += sum(map(int, re.findall(r"^memlock:\s*(\d+)", info.read_text(), re.MULTILINE)))
    return total


def grown_table(port: int, host: str, launcher: int) -> list[Flow]:
    """Begins flows until the launcher with this process ID has a larger table, and then more."""

    def begin(count: int) -> list[Flow]:
        flows = [Flow(port, host=host) for _ in range(count)]
        assert all(flow.ask() for flow in flows)
        return flows

    before = bpf_bytes(launcher)
    first = begin(20)
    until("the table's growth", lambda: bpf_bytes(launcher) > before + FULL_TABLE_BYTES)
    return first + begin(MORE_THAN_A_SMALL_TABLE)
