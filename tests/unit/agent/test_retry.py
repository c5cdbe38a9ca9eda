"""When a failed fetch is tried again."""

import heapq
import random

import pytest

from hotupgrade_agent.fetch.retry import AGENT_RETRIES, BOOT_RETRIES, RetryPolicy, Tries

SIX = RetryPolicy(tries=6, total_seconds=100, busy_seconds=50)


@pytest.mark.parametrize(
    ("tries", "elapsed", "asked", "jitter", "pause"),
    [
        (Tries(1), 0, 0, 0, 0.5),
        (Tries(1), 0, 0, 1, 1),
        (Tries(2), 0, 0, 1, 2),
        (Tries(5), 0, 0, 1, 16),
        (Tries(5), 0, 0, 0, 8),
        (Tries(6), 0, 0, 0, None),
        (Tries(), 0, 0, 1, 0.1),  # the last try has brought a further part
        (Tries(1), 98, 0, 1, 1),
        (Tries(1), 99, 0, 1, None),  # the next try would start after the end
        (Tries(busy=1), 0, 7, 1, 8),  # Retry-After, and the back-off
        (Tries(busy=1), 0, 51, 1, None),  # an earlier request would be refused again
        (Tries(busy=2000, seconds=49), 49, 0, 1, 8),
        (Tries(busy=6, seconds=50), 50, 0, 1, None),
    ],
)
def test_pauses_double_with_jitter_until_the_last_try(
    tries: Tries, elapsed: float, asked: float, jitter: float, pause: float | None
) -> None:
    assert SIX.pause(tries, elapsed, asked, jitter) == pause


def test_agent_retries_for_more_than_half_a_minute() -> None:
    pauses = [AGENT_RETRIES.pause(Tries(n), 0, 0, 0) or 0 for n in range(1, AGENT_RETRIES.tries)]
    assert sum(pauses) >= 30


@pytest.mark.parametrize("retries", [AGENT_RETRIES, BOOT_RETRIES])
@pytest.mark.parametrize("pods", [30, 60])
def test_all_pods_get_their_turn_at_a_server_with_five_slots(
    retries: RetryPolicy, pods: int
) -> None:
    for seed in range(50):
        jitter = random.Random(seed)
        free_at, requests = [0.0] * 5, [(0.0, 0)] * pods
        while requests:
            now, refused = heapq.heappop(requests)
            if free_at[0] <= now:
                heapq.heapreplace(free_at, now + 8)
                continue
            pause = retries.pause(Tries(busy=refused + 1, seconds=now), now, 0, jitter.random())
            assert pause is not None, f"seed {seed}: a pod gives up after {now:.0f} s"
            heapq.heappush(requests, (now + pause, refused + 1))
