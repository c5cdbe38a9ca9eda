"""People read versions; a revision stands where it tells two of them apart."""

import pytest

from hotupgrade_api.resource_status import HistoryEntry, HotUpgradeStatus
from hotupgrade_api.revision import revision_of
from hotupgrade_operator.release.model.revisions import version_name
from tests.worlds.world import BAD, spec, world

STATUS = HotUpgradeStatus(
    stable_revision="a1",
    stable_version="1.8.1",
    update_revision="b2",
    update_version="latest",
    history=[
        HistoryEntry(revision="a1", version="1.8.1"),
        HistoryEntry(revision="c3", version="latest"),
        HistoryEntry(revision="d4"),
    ],
)


@pytest.mark.parametrize(
    ("revision", "version", "name"),
    [
        ("a1", "1.8.1", "1.8.1"),
        ("b2", "latest", "latest (b2)"),
        ("c3", "latest", "latest (c3)"),
        ("e5", "1.8.1", "1.8.1 (e5)"),  # another build with the same name
        ("a1", "", "1.8.1"),
        ("d4", "", "d4"),
        ("image", "", "image"),
        ("", "", "unknown"),
    ],
)
def test_name(revision: str, version: str, name: str) -> None:
    assert version_name(revision, version, STATUS) == name


def test_no_message_of_an_upgrade_names_a_revision_that_has_a_version() -> None:
    w = world(None)
    w.apply(spec(BAD))
    w.settle()
    told = [condition.message for condition in w.seen.status.conditions]
    assert any(message.startswith("version 3 was rolled back: ") for message in told)
    assert not [message for message in told if revision_of(BAD) in message]
