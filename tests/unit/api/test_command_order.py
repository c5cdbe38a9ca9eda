"""Which of two commands is the older one."""

import pytest

from hotupgrade_api.command_order import attempt_of, command_id, is_older


def at(attempt: int, tries: int = 0, revision: str = "r2", owner: str = "a-b-c") -> str:
    return command_id(revision, owner, attempt, tries)


@pytest.mark.parametrize(
    ("one", "other", "older"),
    [
        (at(1), at(2), True),
        (at(9), at(10, revision="r3"), True),
        (at(2), at(1), False),
        (at(2, 0), at(2, 1), True),
        (at(2, 1), at(2, 1), False),
        (at(2, 0), at(2, 1, revision="image"), False),
        (at(1), at(2, owner="another-uid"), False),
        ("u-1", at(2), False),
        ("u-1", "u-2", False),
    ],
)
def test_attempts_are_counted(one: str, other: str, older: bool) -> None:
    assert is_older(one, other) is older


def test_attempt_is_known_to_its_own_hot_upgrade() -> None:
    assert attempt_of(at(7), "a-b-c") == 7
    assert attempt_of(at(7), "another") is None
    assert attempt_of("r2.a-b-c.9999999999.0", "a-b-c") is None
