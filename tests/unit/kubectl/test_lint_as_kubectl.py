"""`kubectl hotupgrade lint` accepts and refuses the texts that kubectl does."""

import pytest

from hotupgrade_kubectl.lint.finding import Severity
from tests.bad_input.manifest_texts import ACCEPTED, REFUSED, WHOLE, Refused
from tests.unit.kubectl.linted import of_text


@pytest.mark.parametrize("text", [WHOLE, *ACCEPTED])
def test_what_kubectl_accepts_has_no_error(text: str) -> None:
    assert [f for f in of_text(text) if f.severity is Severity.ERROR] == []


@pytest.mark.parametrize("wrong", REFUSED, ids=lambda wrong: wrong.line[:100])
def test_what_kubectl_refuses_is_an_error_on_its_line(wrong: Refused) -> None:
    found = next(f for f in of_text(wrong.text) if f.severity is Severity.ERROR)
    assert wrong.says in f"{found.message}; {found.remedy}"
    expected = wrong.text.splitlines().index(wrong.line) + 1
    assert found.line == expected or "is missing" in found.message
