"""CEL conditions: what is allowed, and that their cost is bounded."""

import pytest

from hotupgrade_operator.features.analysis import cel
from hotupgrade_operator.features.analysis.cel import (
    MAX_CHARACTERS,
    EvaluationError,
    InvalidCondition,
    Kind,
    Program,
)

NUMBERS = {"result": Kind.NUMBER, "results": Kind.NUMBERS}
VALUES = {"result": 0.5, "results": [0.5, 2.0]}
INFINITY, NAN = float("inf"), float("nan")


def numeric(text: str) -> Program:
    return cel.compile(text, NUMBERS)


@pytest.mark.parametrize(
    ("text", "answer"),
    [
        ("result < 1", True),
        ("result < 1.0", True),
        ("1 <= result", False),
        ("result == 0", False),
        ("result != 0 && result < 1", True),
        ("result * 100.0 > 49", True),
        ("(result - 1.0) / 2.0 < 0", True),
        ("-result < 0", True),
        ("result > 1 ? false : true", True),
        ("results.all(r, r > 0)", True),
        ("results.exists(r, r > 1)", True),
        ("results.exists_one(r, r > 1)", True),
        ("size(results) == 2 && results[1] > 1", True),
        ("results.size() == 2", True),
        ("result in results", True),
        ("double(results.size()) * result >= 1", True),
    ],
)
def test_numbers_are_compared_and_counted(text: str, answer: bool) -> None:
    assert numeric(text).evaluate(VALUES) is answer


@pytest.mark.parametrize(
    ("text", "value", "answer"),
    [
        ("result > 1e308", INFINITY, True),
        ("result < 1", -INFINITY, True),
        ("result < 1", NAN, False),
        ("result >= 1", NAN, False),
    ],
)
def test_infinity_and_nan_are_compared_as_in_ieee_754(
    text: str, value: float, answer: bool
) -> None:
    assert numeric(text).evaluate({"result": value, "results": []}) is answer


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("result <", "line 1, column 9: Syntax error: mismatched input '<EOF>'"),
        ("\n  result <", "line 2, column 11: Syntax error"),
        ("reslt < 1", "column 1: undeclared reference to 'reslt'; the variables are result"),
        ("result * 100 > 5", "column 8: found no matching overload for '_*_'"),
        ("result * 100 > 5", "with a decimal point, such as 100.0"),
        ("result < 'a'", "no matching overload for '_<_' applied to '(double, string)'"),
        ("result", "it is DOUBLE: must be true or false"),
        ("", "Syntax error"),
        ("result < 1; result", "column 11: Syntax error"),
        ("now() > 1", "undeclared reference to 'now'"),
        ("'a'.matches('(a+)+')", "undeclared reference to 'matches'"),
        ("results + results == results", "+ of anything but numbers"),
        ("'a' + 'b' == 'ab'", "+ of anything but numbers"),
        ("results.map(r, r).size() > 1", "map, filter, and +"),
        ("dyn(results) == results", "undeclared reference to 'dyn'"),
        ("!(" * 40 + "result < 1" + ")" * 40, "recursion limit"),
        ("results.all(a, results.all(b, results.all(c, a < 1)))", "2 of all, exists"),
        (f"result < {'1' * MAX_CHARACTERS}", f"{MAX_CHARACTERS} at most"),
    ],
)
def test_invalid_condition_is_refused_with_its_position(text: str, why: str) -> None:
    with pytest.raises(InvalidCondition, match=r"^cannot read ") as caught:
        numeric(text)
    assert why in str(caught.value)


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("results[7] > 1", "cannot evaluate `results[7] > 1`: Index error: index=7 size=2"),
        ("1 / 0 == 1", "divide by zero"),
    ],
)
def test_evaluation_error_says_why(text: str, why: str) -> None:
    with pytest.raises(EvaluationError) as caught:
        numeric(text).evaluate(VALUES)
    assert why in str(caught.value)


def test_variable_without_a_value_is_an_error() -> None:
    with pytest.raises(EvaluationError, match='No value with name "result"'):
        numeric("result < 1").evaluate({"results": [1.0, 2.0]})
    assert numeric("results.all(r, r < 3)").evaluate({"results": [1.0, 2.0]})


def test_longest_condition_ends_by_its_iteration_budget() -> None:
    body = ",".join(["1.0"] * 50)
    long = f"[{body}].all(a, [{body}].all(b, a + b < 3))"
    assert len(long) <= MAX_CHARACTERS
    assert numeric(long).evaluate(VALUES)
    many = {"result": 0.5, "results": [1.0] * 1000}
    with pytest.raises(EvaluationError, match="Iteration budget exceeded"):
        numeric("results.all(a, results.all(b, a == b))").evaluate(many)


@pytest.mark.parametrize(
    ("text", "values", "answer"),
    [
        ("has(self.cidr) != has(self.podLabels)", {"self": {"cidr": "10.0.0.0/8"}}, True),
        ("(has(self.http) ? 1 : 0) + (has(self.oci) ? 1 : 0) == 1", {"self": {}}, False),
        ("self.metadata.name.size() <= 63", {"self": {"metadata": {"name": "web"}}}, True),
        ("self == oldSelf", {"self": {"a": [1]}, "oldSelf": {"a": [1]}}, True),
    ],
)
def test_the_crds_rules_can_be_evaluated_offline(
    text: str, values: dict[str, object], answer: bool
) -> None:
    variables = dict.fromkeys(values, Kind.ANY)
    assert cel.compile(text, variables).evaluate(values) is answer


def test_condition_is_compiled_once() -> None:
    assert numeric("result < 0.25") is numeric("result < 0.25")
