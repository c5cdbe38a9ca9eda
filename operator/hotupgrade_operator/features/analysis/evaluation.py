"""Evaluates one measurement by the metric's conditions `success` and `failure`.

In a condition, `result` is the number that the query returned, and `results` is the list of numbers
where it returned several series. With compareWith, `stable` and `stables` are the same values for
the stable revision.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum

from hotupgrade_api.analysis import Metric
from hotupgrade_operator.features.analysis import cel
from hotupgrade_operator.features.analysis.cel import EvaluationError, Kind

MAX_CHARACTERS = 60
UPDATE = {"result": Kind.NUMBER, "results": Kind.NUMBERS}
STABLE = {"stable": Kind.NUMBER, "stables": Kind.NUMBERS}


class Outcome(Enum):
    GOOD = "good"
    BAD = "bad"
    INCONCLUSIVE = "inconclusive"  # neither good nor bad, or no samples
    ERROR = "error"  # the query failed, or a condition cannot be evaluated
    NOTHING_TO_COMPARE = "nothing to compare"  # no samples of the stable revision
    PENDING = "pending"  # no verdict yet: it does not count


@dataclass(frozen=True)
class Evaluation:
    outcome: Outcome
    value: str = ""
    message: str = ""  # why it is not good
    is_suspect: bool = False  # PENDING, and it is bad if the next measurements agree


def variables(metric: Metric) -> dict[str, Kind]:
    """Returns the variables that the metric's conditions may use."""
    return UPDATE | STABLE if metric.compare_with else UPDATE


def evaluate(
    metric: Metric, samples: tuple[float, ...], stable: tuple[float, ...] | None = None
) -> Evaluation:
    """Judges one sample for each series. NaN (0/0, as without requests) counts as no sample. With
    compareWith, `stable` has the samples of the stable revision."""
    values: dict[str, object] = {}
    if not _add(values, "result", samples):
        return Evaluation(Outcome.INCONCLUSIVE, message="no samples")
    text = _text(samples)
    if metric.compare_with:
        if not _add(values, "stable", stable or ()):
            message = "no samples of the stable revision to compare with"
            return Evaluation(Outcome.NOTHING_TO_COMPARE, text, message)
        text = f"{text} (stable: {_text(stable or ())})"
    try:
        outcome = outcome_of(metric, variables(metric), values)
    except EvaluationError as error:
        several = len(samples) > 1 or len(stable or ()) > 1
        hint = "; the query returned several series: use the list `results`" if several else ""
        return Evaluation(Outcome.ERROR, text, f"{error}{hint}")
    if outcome is Outcome.GOOD:
        return Evaluation(outcome, text)
    return Evaluation(outcome, text, f"the result is {text}, {conditions(metric)}")


def outcome_of(metric: Metric, names: Mapping[str, Kind], values: Mapping[str, object]) -> Outcome:
    """`failure` comes first: a measurement that meets both conditions is bad. Raises
    EvaluationError."""
    if metric.failure and cel.compile(metric.failure, names).evaluate(values):
        return Outcome.BAD
    if cel.compile(metric.success, names).evaluate(values):
        return Outcome.GOOD
    return Outcome.INCONCLUSIVE if metric.failure else Outcome.BAD


def _add(values: dict[str, object], name: str, samples: tuple[float, ...]) -> bool:
    """Sets the variable and the list of it. Returns whether there are samples."""
    numbers = [sample for sample in samples if not math.isnan(sample)]
    values[f"{name}s"] = numbers
    if len(samples) == 1 and numbers:
        values[name] = numbers[0]
    return bool(numbers)


def _text(samples: tuple[float, ...]) -> str:
    text = ", ".join(f"{sample:g}" for sample in samples)
    return text if len(text) <= MAX_CHARACTERS else f"{text[: MAX_CHARACTERS - 3]}..."


def conditions(metric: Metric) -> str:
    text = f"success is `{metric.success}`"
    return f"{text}, failure is `{metric.failure}`" if metric.failure else text
