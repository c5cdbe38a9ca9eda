"""Judges samples of the new version by those of the stable one, without a threshold.

The test is the one-sided U test of Mann and Whitney, in its normal approximation with the
corrections for ties and continuity. It assumes independent samples. Those of a rate are not: their
ranges overlap, and load changes slowly. So the variance of U is multiplied by (1 + r) / (1 - r), as
for the mean of an AR(1) process, where r is the autocorrelation of the ranks at lag 1.

There are two baselines. Other pods at the same time may be on faster nodes, and the same pods
before the upgrade may have had less load. The new version must be worse than both.
"""

import math
import re
from collections import Counter
from collections.abc import Sequence
from itertools import pairwise
from statistics import NormalDist, fmean, median

from hotupgrade_api.analysis import Metric, RankTest
from hotupgrade_operator.features.analysis.evaluation import Evaluation, Outcome

SAMPLES = 20  # in one window
MIN_SAMPLES = 10
MIN_INDEPENDENT = 5  # so many samples count at least: with fewer, no difference is significant
RANGES_IN_WINDOW = 10  # at least
# By the number of baselines. One alone is more often off, so it needs stronger evidence.
SIGNIFICANCE = {1: 0.02, 2: 0.05}
RANGE = re.compile(r"\[\s*((?:\d{1,9}(?:ms|[smhdwy]))+)\s*[\]:]")
DURATION = re.compile(r"(\d+)(ms|[smhdwy])")
SECONDS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800, "y": 31536000}

Series = Sequence[float]  # in the order of time


def rank_test_of(metric: Metric) -> RankTest | None:
    """Returns None if conditions judge the metric."""
    return (metric.rank_test or RankTest()) if metric.compare_with and not metric.success else None


def longest_range(query: str) -> float:
    """Returns the seconds of the query's longest range, such as [5m], or 0 if it has none."""
    ranges = (DURATION.findall(text) for text in RANGE.findall(query))
    return max((sum(int(n) * SECONDS[unit] for n, unit in parts) for parts in ranges), default=0)


def judge(test: RankTest, new: Series, stable: Series, before: Series) -> Evaluation:
    """Compares `new` with the pods that have the `stable` version, and with its own pods `before`
    the upgrade. NaN (0/0, as without requests) counts as no sample."""
    new, stable, before = ([x for x in each if not math.isnan(x)] for each in (new, stable, before))
    if len(new) < MIN_SAMPLES:
        message = f"{len(new)} samples in {test.window_seconds} s: must be {MIN_SAMPLES} or more"
        return Evaluation(Outcome.INCONCLUSIVE, message=message)
    named = {"stable": stable, "before": before}
    baselines = {name: each for name, each in named.items() if len(each) >= MIN_SAMPLES}
    if not baselines:
        message = "too few samples of the stable revision to compare with"
        return Evaluation(Outcome.NOTHING_TO_COMPARE, f"{median(new):.4g}", message)
    p = max(_p_of_worse(test, new, each) for each in baselines.values())
    medians = ", ".join(f"{name}: {median(each):.4g}" for name, each in baselines.items())
    value = f"{median(new):.4g} ({medians})"
    if p >= SIGNIFICANCE[len(baselines)]:
        return Evaluation(Outcome.GOOD, value)
    worse = f"more than {test.tolerance_percent} % {test.worse.lower()} than the stable version"
    return Evaluation(Outcome.BAD, value, f"the median is {value}: {worse} (p = {p:.1g})")


def p_value(higher: Series, lower: Series, inflation: float = 1.0) -> float:
    """Returns the probability of a U this large if `higher` does not tend to be higher. The
    variance of U is multiplied by `inflation`."""
    m, n, both = len(higher), len(lower), [*higher, *lower]
    u = sum(_ranks(both)[:m]) - m * (m + 1) / 2
    ties = sum(count**3 - count for count in Counter(both).values())
    variance = m * n / 12 * (m + n + 1 - ties / ((m + n) * (m + n - 1)))
    if variance <= 0:
        return 1.0  # all samples are equal
    return NormalDist().cdf(-(u - m * n / 2 - 0.5) / math.sqrt(variance * inflation))


def variance_inflation(first: Series, second: Series) -> float:
    """Returns the factor for the variance of U, which is 1 for independent samples."""
    count = min(len(first), len(second))
    r = (_autocorrelation(first) + _autocorrelation(second)) / 2
    r += (1 + 4 * r) / count  # the estimate of a short series is too low by about this much
    most = count / MIN_INDEPENDENT
    return most if r >= 1 else min(max((1 + r) / (1 - r), 1.0), most)


def _p_of_worse(test: RankTest, new: Series, baseline: Series) -> float:
    sign, tolerance = 1 if test.worse == "Higher" else -1, test.tolerance_percent / 100
    signed = (sign * x for x in baseline)
    limits = [x + abs(x) * tolerance if math.isfinite(x) else x for x in signed]
    return p_value([sign * x for x in new], limits, variance_inflation(new, baseline))


def _ranks(samples: Series) -> list[float]:
    """Ranks the samples from 1. Equal samples get the mean of their ranks."""
    rank, below = {}, 0
    for value, count in sorted(Counter(samples).items()):
        rank[value], below = below + (count + 1) / 2, below + count
    return [rank[value] for value in samples]


def _autocorrelation(samples: Series) -> float:
    ranks = _ranks(samples)
    mean = fmean(ranks)
    squares = sum((rank - mean) ** 2 for rank in ranks)
    return sum((a - mean) * (b - mean) for a, b in pairwise(ranks)) / squares if squares else 0.0
