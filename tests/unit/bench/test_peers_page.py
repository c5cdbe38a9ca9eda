"""The report of bench.peers shows what was measured, also for the worse way."""

import math
from dataclasses import replace
from pathlib import Path

from bench.peers import page
from bench.peers.comparison import Pair, Side
from bench.peers.load_result import NO_LOAD, LoadResult
from bench.peers.rounds import Round
from bench.peers.way import Way


def not_started(_: Path, __: int) -> Way:
    raise AssertionError("nothing is started for a page")


PAIR = Pair("nginx", "USR2, then QUIT", 3000, not_started, not_started)


def measured(failed: int, requests: int, slowest: float = 2.0, error: str = "") -> Round:
    tail = (math.inf,) * failed + (slowest,) * 2 + (1.0,) * (requests // 50)
    part = LoadResult(requests, failed, requests, requests, tail)
    memory = (1 << 20, 2 << 20)
    return Round(NO_LOAD, NO_LOAD, NO_LOAD, part, 1.0, memory, (0.1, 0.3, 0.2), 0.5, error)


def test_failures_are_shown_per_million_and_in_total() -> None:
    theirs, ours = Side((measured(2, 400), measured(0, 600))), Side((measured(0, 4000),))
    text = page.render([(PAIR, theirs, ours)], "today")
    assert "| nginx: USR2, then QUIT | 6, 0.5 s | 2 / 1000 | 2000 |" in text
    assert "| nginx: **hotupgrade** | 3, 0.5 s | 0 / 4000 | 0 |" in text
    assert "Failed in all: 0 of 4000 with hotupgrade, 2 of 1000 in the other ways." in text


def test_latency_is_that_of_the_median_round_beside_the_others_and_all_together() -> None:
    side = Side(
        (
            measured(0, 1000, 3.0),
            measured(0, 1000, 2.0),
            measured(0, 1000, 9.0),
            measured(0, 1000, 9.0),
        )
    )
    text = page.render([(PAIR, side, side)], "today")
    assert "| 6.0 (2.0 to 9.0), all 3.0 |" in text


def test_rounds_of_less_than_a_thousand_requests_count_only_together() -> None:
    side = Side((measured(0, 600, 3.0), measured(0, 600, 2.0)))
    assert "| all 3.0 |" in page.render([(PAIR, side, side)], "today")


def test_way_without_answers_has_no_latency() -> None:
    side = Side((replace(measured(0, 10), warmup=LoadResult(10, 0, 0, 0, ()), full=NO_LOAD),))
    assert "| - | - | - |" in page.render([(PAIR, side, side)], "today")


def test_request_that_failed_is_slower_than_any_other() -> None:
    assert Side((measured(1, 1000, 3.0),)).p999("full") == (3.0, (3.0,))
    assert Side((measured(2, 1000, 3.0),)).p999("full") == (math.inf, (math.inf,))


def test_failed_upgrade_is_explained_for_either_way() -> None:
    ours = Side((measured(0, 10), measured(0, 10, error="NotReady: it did not listen")))
    text = page.render([(PAIR, Side((measured(0, 10),)), ours)], "today")
    why = "nginx, hotupgrade: stopped at upgrade 4 of round 2: NotReady: it did not listen"
    assert why in text


def test_rounds_that_the_host_disturbed_have_a_table_of_their_own() -> None:
    side = Side((replace(measured(0, 10), during=LoadResult(9, 0, 9, 0, (), 7.0)),))
    assert "| nginx: **hotupgrade** | - | 7.0 (7.0 to 7.0) | - |" in page.render(
        [(PAIR, side, side)], "today"
    )
