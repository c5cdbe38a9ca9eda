"""Latencies count only while the host takes no CPU time; failed requests always count."""

import math
from typing import Any

from bench.peers.load_result import NO_LOAD, load_result, p999


def report(*answers: tuple[int, int], failed: int = 0, taken: int = 0) -> dict[str, Any]:
    """Each answer: when it was due, Unix milliseconds, and the microseconds that it took."""
    return {
        "requests": len(answers) + failed,
        "failed": failed,
        "answers": [list(answer) for answer in answers] or None,
        "taken": [taken] if taken else None,
    }


def test_upgrade_that_the_host_disturbed_does_not_count() -> None:
    answers = ((1100, 1000), (2100, 2000), (3100, 90_000), (4100, 3000), (5100, 4000))
    part = load_result(report(*answers, taken=3500), [1.0, 2.0, 3.0, 4.0, 5.0, 6.0])
    assert (part.requests, part.due, part.counted, part.slowest) == (5, 5, 4, (4.0,))


def test_upgrade_next_to_a_disturbance_does_not_count() -> None:
    answers = ((1100, 1000), (2100, 2000), (3100, 3000))
    part = load_result(report(*answers, taken=2900), [1.0, 2.0, 3.0, 4.0])
    assert part.slowest == (1.0,)


def test_requests_outside_the_upgrades_do_not_count() -> None:
    part = load_result(report((999, 70_000), (1000, 5000), (2000, 60_000)), [1.0, 2.0])
    assert (part.requests, part.due, part.slowest) == (3, 1, (5.0,))


def test_failed_request_always_counts_and_is_slower_than_all_others() -> None:
    part = load_result(report((1100, 1000), failed=1, taken=1100), [1.0, 2.0])
    assert (part.failed, part.counted, part.slowest) == (1, 1, (math.inf,))


def test_slowest_thousandth_is_that_of_all_parts_together() -> None:
    fast = load_result(report(*((1000 + at, 1000) for at in range(999))), [1.0, 2.0])
    slow = load_result(report((1000, 9000), *((1000 + at, 2000) for at in range(1000))), [1.0, 2.1])
    assert p999([fast]) == 1.0
    assert p999([fast, slow]) == 2.0
    assert math.isnan(p999([NO_LOAD]))
