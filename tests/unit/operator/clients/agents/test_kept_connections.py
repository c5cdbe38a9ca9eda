"""Which connections to agents stay open, and how many."""

import resource
import subprocess
import sys

import pytest

from hotupgrade_operator.clients.agents.pool import BUSY_SECONDS, KeptConnections
from hotupgrade_operator.runtime.memory import DEFAULT_LIMIT_BYTES, LEAST_CONNECTIONS


def test_large_fleet_keeps_only_those_of_an_upgrade() -> None:
    kept = KeptConnections(lambda: 10_000, DEFAULT_LIMIT_BYTES)
    assert not kept.keep("idle", 0.0, command=False)
    assert kept.keep("upgrading", 0.0, command=True)
    assert kept.keep("upgrading", BUSY_SECONDS, command=False)
    assert not kept.keep("upgrading", 3 * BUSY_SECONDS, command=False)


def test_fleet_that_fits_into_the_memory_keeps_idle_connections() -> None:
    assert KeptConnections(lambda: 200, DEFAULT_LIMIT_BYTES).keep("idle", 0.0, command=False)


def test_full_table_keeps_those_that_it_has() -> None:
    kept = KeptConnections(lambda: 10_000, memory_limit_bytes=1)
    found = [kept.keep(str(number), 0.0, command=True) for number in range(2 * LEAST_CONNECTIONS)]
    assert 0 < sum(found) <= LEAST_CONNECTIONS
    assert kept.keep("0", 1.0, command=True)


@pytest.mark.parametrize("hard", [256, 1024])
def test_limit_of_open_files_is_raised_and_most_of_a_low_one_stays_free(hard: int) -> None:
    program = (
        f"import resource; resource.setrlimit({resource.RLIMIT_NOFILE}, (64, {hard}))\n"
        "from hotupgrade_operator.runtime import open_files\n"
        "open_files.raise_limit(); print(open_files.spare())"
    )
    assert int(subprocess.check_output([sys.executable, "-c", program], timeout=60)) == hard // 4
