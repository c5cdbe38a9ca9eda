"""What a kubelet makes of a container's command, by third_party/forked/golang/expansion."""

from typing import Any

import msgspec
import pytest

from hotupgrade_operator.objects.kube.env_expansion import Environment, ValueFrom, Variable

ENV: list[dict[str, Any]] = [
    {"name": "HOME", "value": "/app"},
    {"name": "SERVER", "value": "$(HOME)/server"},
    {"name": "EMPTY"},
    {"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}},
    {"name": "FILE", "value": "/$(NODE)"},
    {"name": "EARLY", "value": "$(LATE)"},
    {"name": "LATE", "value": "late"},
]


def word(text: str, *env_from: ValueFrom) -> str | None:
    variables = msgspec.convert(ENV, list[Variable])
    found = Environment.read(variables, env_from).words([text])
    return found[0] if found else None


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("$(HOME)/server", "/app/server"),
        ("$(SERVER)", "/app/server"),
        ("$(HOME)$(EMPTY)$(HOME)", "/app/app"),
        ("$(EARLY)", "$(LATE)"),
        ("$$(HOME)", "$(HOME)"),
        ("$$$(HOME)", "$/app"),
        ("$HOME ${HOME} 5$", "$HOME ${HOME} 5$"),
        ("date=$(date +%s)", "date=$(date +%s)"),
        ("$(HOME", "$(HOME"),
        ("", ""),
        ("$(NODE)", None),
        ("$(FILE)", None),
    ],
)
def test_word_is_what_a_kubelet_makes_of_it_or_not_known(text: str, expected: str | None) -> None:
    assert word(text) == expected


def test_name_that_may_come_from_elsewhere_is_not_known() -> None:
    assert word("$(OTHER)", ValueFrom()) is None
    assert word("$(HOME)", ValueFrom()) == "/app"
