"""When a failed fetch is tried again."""

import pytest

from hotupgrade_agent.fetch.retry import AGENT_RETRIES, RetryPolicy

SIX = RetryPolicy(tries=6, total_seconds=100)


@pytest.mark.parametrize(
    ("tries", "elapsed", "retry_after", "jitter", "pause"),
    [
        (1, 0, 0, 0, 0.5),
        (1, 0, 0, 1, 1),
        (2, 0, 0, 1, 2),
        (5, 0, 0, 1, 16),
        (5, 0, 0, 0, 8),
        (6, 0, 0, 0, None),
        (1, 0, 7, 1, 8),  # Retry-After, and the back-off
        (1, 0, 86400, 1, 61),
        (1, 98, 0, 1, 1),
        (1, 99, 0, 1, None),  # the next try would start after the end
    ],
)
def test_pauses_double_with_jitter_until_the_last_try(
    tries: int, elapsed: float, retry_after: float, jitter: float, pause: float | None
) -> None:
    assert SIX.pause(tries, elapsed, retry_after, jitter) == pause


def test_agent_retries_for_more_than_half_a_minute() -> None:
    pauses = [AGENT_RETRIES.pause(tries, 0, 0, 0) or 0 for tries in range(1, AGENT_RETRIES.tries)]
    assert sum(pauses) >= 30
