"""The rank test, against scipy and on simulated latency."""

import math
import random

import pytest

from bench.analysis import latency
from hotupgrade_api.analysis import RankTest
from hotupgrade_operator.features.analysis.evaluation import Outcome
from hotupgrade_operator.features.analysis.rank_test import (
    judge,
    longest_range,
    p_value,
    variance_inflation,
)

GOOD, BAD = Outcome.GOOD, Outcome.BAD


def test_p_value_is_that_of_scipy_also_with_ties() -> None:
    from scipy.stats import mannwhitneyu

    rng = random.Random(1)
    for digits in (0, 1, 6) * 30:
        a, b = (
            [round(rng.gauss(mean, 1), digits) for _ in range(rng.randint(10, 20))]
            for mean in (rng.uniform(-1, 3), 0)
        )
        wanted = mannwhitneyu(a, b, alternative="greater", method="asymptotic").pvalue
        assert p_value(a, b) == pytest.approx(wanted, rel=1e-6)


def test_correlated_samples_give_few_false_alarms_where_a_plain_test_gives_many() -> None:
    rng = random.Random(1)

    def rate():
        steps = [rng.gauss(10, 1) for _ in range(22)]
        return [sum(steps[n : n + 3]) for n in range(20)]

    pairs = [(rate(), rate()) for _ in range(1000)]
    plain = sum(p_value(a, b) < 0.01 for a, b in pairs)
    corrected = sum(p_value(a, b, variance_inflation(a, b)) < 0.01 for a, b in pairs)
    assert corrected <= 10
    assert plain > 50


@pytest.mark.parametrize(("factor", "least", "most"), [(1, 0, 2), (2, 170, 200)])
def test_share_of_simulated_upgrades_that_are_rolled_back(factor, least, most) -> None:
    rng = random.Random(2)
    drawn = (latency.windows(rng, factor) for _ in range(200))
    bad = sum(judge(RankTest(), w.new, w.stable, w.before).outcome is BAD for w in drawn)
    assert least <= bad <= most


RISING = [float(n) for n in range(1, 21)]


@pytest.mark.parametrize(
    ("worse", "new", "stable", "before", "outcome"),
    [
        ("Higher", [0.0] * 20, [0.0] * 20, [], GOOD),
        ("Higher", [1.09] * 20, [1.0] * 20, [], GOOD),
        ("Higher", [1.11] * 20, [1.0] * 20, [], BAD),
        ("Higher", [2.0] * 20, [1.0] * 20, [2.0] * 20, GOOD),  # a slow node
        ("Higher", [2.0] * 20, [2.0] * 20, [1.0] * 20, GOOD),  # more load
        ("Higher", [2.0] * 20, [], [1.0] * 20, BAD),
        ("Higher", [x + 30 for x in RISING[:10]], RISING[:10], [], BAD),  # all correlated
        ("Higher", [math.inf] * 20, RISING, [], BAD),
        ("Higher", [math.inf] * 20, [math.inf] * 20, [], GOOD),
        ("Lower", [0.91] * 20, [1.0] * 20, [], GOOD),
        ("Lower", [0.89] * 20, [1.0] * 20, [], BAD),
        ("Lower", [5.0] * 20, [1.0] * 20, [], GOOD),
        ("Higher", [1.0] * 9 + [math.nan] * 11, RISING, [], Outcome.INCONCLUSIVE),
        ("Higher", RISING, RISING[:9], [math.nan] * 20, Outcome.NOTHING_TO_COMPARE),
    ],
)
def test_verdict(worse, new, stable, before, outcome) -> None:
    assert judge(RankTest(worse=worse), new, stable, before).outcome is outcome


@pytest.mark.parametrize(
    ("query", "seconds"),
    [
        ('up{a=~"[0-9]"}', 0),
        ("rate(a[30s]) / rate(b[1m30s])", 90),
        ("max_over_time(a[2m:5s])", 120),
    ],
)
def test_longest_range(query, seconds) -> None:
    assert longest_range(query) == seconds
