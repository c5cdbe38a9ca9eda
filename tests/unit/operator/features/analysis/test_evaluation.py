"""The evaluation of one measurement."""

import pytest

from hotupgrade_api.analysis import Metric
from hotupgrade_operator.features.analysis.evaluation import Outcome, evaluate

INFINITY, NAN = float("inf"), float("nan")
PLAIN = Metric(name="errors", query="q", success="result < 0.05")
BOTH = Metric(name="errors", query="q", success="result < 0.05", failure="result > 0.5")
EACH = Metric(name="errors", query="q", success="results.all(r, r < 0.05)")
COMPARED = Metric(name="p99", query="q", success="result <= stable * 1.1", compare_with="stable")


@pytest.mark.parametrize(
    ("metric", "samples", "outcome"),
    [
        (PLAIN, (0.01,), Outcome.GOOD),
        (PLAIN, (0.05,), Outcome.BAD),
        (PLAIN, (INFINITY,), Outcome.BAD),
        (PLAIN, (-INFINITY,), Outcome.GOOD),
        (PLAIN, (), Outcome.INCONCLUSIVE),
        (PLAIN, (NAN,), Outcome.INCONCLUSIVE),
        (PLAIN, (NAN, NAN), Outcome.INCONCLUSIVE),
        (PLAIN, (0.01, 0.02), Outcome.ERROR),
        (BOTH, (0.01,), Outcome.GOOD),
        (BOTH, (0.1,), Outcome.INCONCLUSIVE),
        (BOTH, (0.6,), Outcome.BAD),
        (EACH, (0.01,), Outcome.GOOD),
        (EACH, (0.01, 0.02), Outcome.GOOD),
        (EACH, (0.01, NAN), Outcome.GOOD),
        (EACH, (0.01, 0.2), Outcome.BAD),
    ],
)
def test_samples_are_good_bad_or_inconclusive(
    metric: Metric, samples: tuple[float, ...], outcome: Outcome
) -> None:
    assert evaluate(metric, samples).outcome is outcome


def test_failure_wins_over_success() -> None:
    both = Metric(name="m", query="q", success="result > 0", failure="result > 1")
    assert evaluate(both, (2.0,)).outcome is Outcome.BAD


@pytest.mark.parametrize(
    ("samples", "stable", "outcome"),
    [
        ((0.2,), (0.2,), Outcome.GOOD),
        ((0.3,), (0.2,), Outcome.BAD),
        ((0.3,), (), Outcome.NOTHING_TO_COMPARE),
        ((0.3,), (NAN,), Outcome.NOTHING_TO_COMPARE),
        ((), (0.2,), Outcome.INCONCLUSIVE),
        ((0.2,), (0.2, 0.3), Outcome.ERROR),
    ],
)
def test_metric_is_compared_with_the_stable_revision(
    samples: tuple[float, ...], stable: tuple[float, ...], outcome: Outcome
) -> None:
    assert evaluate(COMPARED, samples, stable).outcome is outcome


def test_message_has_the_value_and_the_condition() -> None:
    found = evaluate(PLAIN, (0.12,))
    assert found.value == "0.12"
    assert found.message == "the result is 0.12, success is `result < 0.05`"
    assert evaluate(COMPARED, (0.3,), (0.2,)).value == "0.3 (stable: 0.2)"
    assert "use the list `results`" in evaluate(PLAIN, (1.0, 2.0)).message


def test_value_of_many_series_is_shortened() -> None:
    assert len(evaluate(EACH, tuple(float(n) for n in range(50))).value) == 60
