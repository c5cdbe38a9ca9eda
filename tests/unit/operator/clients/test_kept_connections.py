"""Which connections to agents stay open, and how many."""

import resource
import subprocess
import sys

import pytest

from hotupgrade_operator.clients.agent_connections import BUSY_SECONDS, KeptConnections


def test_large_fleet_keeps_only_those_of_an_upgrade() -> None:
    kept = KeptConnections(lambda: 10_000, most=10_000)
    assert not kept.keep("idle", 0.0, command=False)
    assert kept.keep("upgrading", 0.0, command=True)
    assert kept.keep("upgrading", BUSY_SECONDS, command=False)
    assert not kept.keep("upgrading", 3 * BUSY_SECONDS, command=False)


def test_few_open_files_are_left_to_an_upgrade() -> None:
    kept = KeptConnections(lambda: 100, most=2)
    assert not kept.keep("idle", 0.0, command=False)
    assert [kept.keep(name, 0.0, command=True) for name in "abca"] == [True, True, False, True]


@pytest.mark.parametrize("hard", [256, 1024])
def test_limit_of_open_files_is_raised_and_most_of_a_low_one_stays_free(hard: int) -> None:
    program = (
        f"import resource; resource.setrlimit({resource.RLIMIT_NOFILE}, (64, {hard}))\n"
        "from hotupgrade_operator.limits import open_files\n"
        "open_files.raise_limit(); print(open_files.spare())"
    )
    assert int(subprocess.check_output([sys.executable, "-c", program], timeout=60)) == hard // 4
