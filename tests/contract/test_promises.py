"""Each promise and each main feature has an end-to-end test that CI runs.

The tests are read and not collected, because some of their modules fetch programs."""

import ast
import re
from pathlib import Path

E2E = Path(__file__).parents[1] / "e2e"
PAGE = (E2E / "README.md").read_text()


def is_long(mark):
    """Also if every parameter is."""
    match mark:
        case ast.Call(func=ast.Attribute(attr="parametrize"), args=[_, ast.List(elts=cases)]):
            return all(map(is_long, cases))
    return "mark.long" in ast.unparse(mark)


def run_in_ci(file):
    body = ast.parse(file.read_text()).body
    assigned = (each for each in body if isinstance(each, ast.Assign))
    marks = [each.value for each in assigned if ast.unparse(each.targets[0]) == "pytestmark"]
    functions = (each for each in body if isinstance(each, ast.FunctionDef))
    return {each.name for each in functions if not any(map(is_long, marks + each.decorator_list))}


def test_each_promise_names_a_test():
    assert re.findall(r"^\| (\d)\. .* \| `test_", PAGE, re.MULTILINE) == list("12345678")


def test_each_named_test_exists_and_is_not_long():
    in_ci = {name for file in E2E.glob("test_*.py") for name in run_in_ci(file)}
    assert set(re.findall(r"`(test_\w+)`", PAGE)) - in_ci == set()
