"""`scan` predicts what the real operator does with each shape of the stories."""

import pytest

from tests.e2e.ledger import hot_upgrade, workload
from tests.simulation.play import simulate
from tests.stories.story import Story
from tests.unit.kubectl.linted import scanned

CHEAP = ("Deployment 1 stateless Path", "StatefulSet 1 migration Path")
OTHERS = (
    "Deployment 2 stateless Image",
    "Deployment 2 stateless Path stop-first",
    "Deployment 1 database Path",
    "Deployment 1 migration Image",
    "StatefulSet 2 database Image steps",
    "StatefulSet 1 stateless Path named",
    "DaemonSet 2 stateless Path",
    "DaemonSet 1 database Image",
)


@pytest.mark.parametrize(
    "shape", [*CHEAP, *(pytest.param(each, marks=pytest.mark.long) for each in OTHERS)]
)
def test_pods_stay_exactly_if_scan_says_so(shape):
    story = Story.parse(f"{shape}: good / 1")
    row = scanned(
        workload(story.shape, "registry.example.com/app:1", True), hot_upgrade(story.shape)
    )
    played = simulate(story).played
    assert not played.faults
    assert (row.way != "rolling") == (played.kept == story.shape.pods), row
    assert row.way in ("rolling", "stop first" if story.shape.stops_first else "side by side")
