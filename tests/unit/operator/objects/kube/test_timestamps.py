"""Timestamps in annotations and a status, which others can write."""

import pytest

from hotupgrade_operator.objects.kube.timestamps import format_time, seconds_since
from tests.worlds.examples import NOW


@pytest.mark.parametrize("text", ["", "soon", "2025-01-01", "2025-01-01T00:00:00"])
def test_nothing_has_passed_since_what_is_no_timestamp(text: str) -> None:
    assert seconds_since(text, NOW) == 0.0


def test_timestamp_is_read_as_it_was_written() -> None:
    assert seconds_since(format_time(NOW), NOW) == 0.0
    assert seconds_since("2025-12-31T23:59:00Z", NOW) == 60.0
