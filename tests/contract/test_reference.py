"""The generated pages say what the types say."""

import pytest

from tests.unit.kubectl.linted import of_text
from tools.reference_pages import SAMPLE, pages

PAGES = pages()


@pytest.mark.parametrize("path", PAGES, ids=lambda path: path.name)
def test_reference_page_equals_the_types(path) -> None:
    assert path.read_text() == PAGES[path], "run `make reference`"


def test_lint_finds_nothing_in_the_sample() -> None:
    assert of_text(SAMPLE) == []
