"""The list of servers, unavailable servers, and the rows of the page."""

from collections import Counter
from pathlib import Path

import pytest

from tests.conformance import page
from tests.conformance.catalogue import CATALOGUE
from tests.conformance.pins import Gcc, OnPath, Unavailable
from tests.conformance.results import Result
from tests.conformance.server import Kind


def test_names_of_servers_are_unique() -> None:
    assert not [name for name, n in Counter(s.name for s in CATALOGUE).items() if n > 1]


def test_every_server_takes_new_connections_and_long_requests() -> None:
    assert not [s.name for s in CATALOGUE if not {Kind.NEW, Kind.WAIT} <= set(s.kinds)]


def test_missing_program_is_named() -> None:
    with pytest.raises(Unavailable, match="cannot find no-such-server: it is not on PATH"):
        OnPath("No such", "no-such-server").get()


def test_failed_build_names_the_missing_program(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(Unavailable, match="cannot run gcc: it is not installed"):
        Gcc("C", "poll_line")._build(tmp_path)


def test_unavailable_server_has_a_row() -> None:
    result = Result("x", "X 1", "SIGTERM", None, None, ("cannot find x: it is not on PATH",))
    text = page.render([result])
    assert "| `x` (X 1) | - | - | - | - | - | **no**: cannot find x: it is not on PATH |" in text
