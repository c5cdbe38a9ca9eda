"""The shortest story of each fault that the simulation has found with an app that has data."""

import pytest

from tests.simulation.search import judged
from tests.stories.story import Story

pytestmark = pytest.mark.long
FOUND = (
    pytest.param(
        "StatefulSet 1 database Path: good set +0 kill-operator +5 evict / 1",
        id="pod-that-nobody-has-seen",
    ),
    pytest.param(
        "StatefulSet 1 database Path named: good done +0 restore",
        id="restore-of-a-named-version",
    ),
    pytest.param(
        "Deployment 1 database Path named: unconfigured / 1",
        id="fix-of-a-named-version",
    ),
)


@pytest.mark.parametrize("text", FOUND)
def test_fault_stays_mended(text):
    result = judged(Story.parse(text))
    assert not result.played.faults, str(result)
