"""The shortest story of each fault that the simulation has found with an app that has data."""

import pytest

from tests.simulated.test_found_faults import found
from tests.simulated.test_sample import assert_passes
from tests.stories.story import Story

FOUND = (
    found(
        "pod-that-nobody-has-seen",
        "StatefulSet 1 database Path: good set +0 kill-operator +5 evict / 1",
    ),
    found(
        "restore-of-a-named-version",
        "StatefulSet 1 database Path named: good done +0 restore",
    ),
    found(
        "fix-of-a-named-version",
        "Deployment 1 database Path named: unconfigured / 1",
    ),
)


@pytest.mark.parametrize("text", FOUND)
def test_fault_stays_mended(text):
    assert_passes(Story.parse(text))
